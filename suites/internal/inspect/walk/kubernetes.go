package walk

import (
	"cmp"
	"context"
	"fmt"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/vaultproof/vaultproof/pkg/report"
)

const (
	// MaxObjects is the number of objects after which [List] requests no further page.
	MaxObjects = 20_000
	// pageSize is the default number of objects in memory at a time.
	pageSize = 250
)

// List calls visit for each object of a Kubernetes list, one page at a time, up to [MaxObjects]. It accepts the List
// method of a typed, dynamic or metadata client, and visit takes a pointer to that client's item type:
//
//	walk.List(ctx, "pods", client.CoreV1().Pods("").List, metav1.ListOptions{}, func(pod *corev1.Pod) error { ... })
//
// Set options.Limit to a smaller page size for large objects, such as Secrets. An error from visit ends the walk.
func List[T, L runtime.Object](ctx context.Context, what string, list func(context.Context, metav1.ListOptions) (L, error), options metav1.ListOptions, visit func(T) error) (report.Coverage, error) {
	options.Limit = cmp.Or(options.Limit, pageSize)
	coverage := report.Coverage{What: what}
	for {
		page, err := list(ctx, options)
		if err != nil {
			return coverage, fmt.Errorf("listing %s: %w", what, err)
		}
		// Each item is a copy, so that a caller who keeps one does not keep its page in memory.
		err = meta.EachListItemWithAlloc(page, func(object runtime.Object) error {
			item, ok := object.(T)
			if !ok {
				return fmt.Errorf("listing %s: got an item of type %T, want %T", what, object, item)
			}
			coverage.Checked++
			coverage.Total++
			return visit(item)
		})
		if err != nil {
			return coverage, err
		}
		position, err := meta.ListAccessor(page)
		if err != nil {
			return coverage, fmt.Errorf("listing %s: %w", what, err)
		}
		options.Continue = position.GetContinue()
		if options.Continue == "" {
			return coverage, nil
		}
		if coverage.Checked >= MaxObjects {
			return withRemaining(coverage, position.GetRemainingItemCount()), nil
		}
	}
}

// withRemaining adds the objects that were not listed. The API server does not count them if the list has a selector.
func withRemaining(c report.Coverage, remaining *int64) report.Coverage {
	if remaining == nil {
		return report.Coverage{What: "or more " + c.What, Checked: c.Checked, Total: c.Checked + 1}
	}
	c.Total += int(*remaining)
	return c
}
