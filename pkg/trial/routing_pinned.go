package trial

import (
	"context"
	"fmt"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// pinnedServices describes the Services named *-active that can select other Vault pods, but not the leader. Discovery
// ignores a Service that selects a particular pod, so the load does not use it, but clients choose it by its name.
func (w routingWait) pinnedServices(ctx context.Context, states []target.PodState, leader string) ([]string, error) {
	if w.services == nil {
		return nil, nil
	}
	list, err := w.services(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, fmt.Errorf("listing Services in namespace %s: %w", w.r.Target.Namespace, err)
	}
	var pinned []string
	for _, service := range list.Items {
		var eligible []string
		for _, s := range states {
			if kube.ServiceSelects(&service, labels.Merge(s.Pod.Labels, labels.Set{w.r.Target.ActiveLabel: "true"})) {
				eligible = append(eligible, s.Pod.Name)
			}
		}
		if strings.HasSuffix(service.Name, "-active") && len(eligible) > 0 && !slices.Contains(eligible, leader) {
			pinned = append(pinned, fmt.Sprintf("Service %s can select only %s (selector %s)",
				service.Name, podList(eligible), labels.Set(service.Spec.Selector)))
		}
	}
	return pinned, nil
}
