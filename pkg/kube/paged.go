package kube

import (
	"context"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
)

const itemsPerPage = 250

// ListPaged calls the ListPaged method of a client for every page, and returns all items as one list. It drops their
// managedFields, which are about half of an object's size.
func ListPaged[L runtime.Object](ctx context.Context, list func(context.Context, metav1.ListOptions) (L, error), options metav1.ListOptions) (L, error) {
	options.Limit = itemsPerPage
	var all []runtime.Object
	for {
		page, err := list(ctx, options)
		if err != nil {
			return page, err
		}
		items, err := meta.ExtractList(page)
		if err != nil {
			return page, err
		}
		for _, item := range items {
			if object, ok := item.(metav1.Object); ok {
				object.SetManagedFields(nil)
			}
		}
		all = append(all, items...)
		position, err := meta.ListAccessor(page)
		if err != nil {
			return page, err
		}
		options.Continue = position.GetContinue()
		if options.Continue == "" {
			return page, meta.SetList(page, all)
		}
	}
}
