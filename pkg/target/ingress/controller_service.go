package ingress

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// controllerPods returns the pods that serve a route. Several installations of a controller share its name, so the
// Service that has the route's address decides between them.
func (f *finder) controllerPods(ctx context.Context, w routeAccess) ([]corev1.Pod, error) {
	for _, address := range w.addresses {
		if s := f.serviceWithClusterIP(address); s != nil {
			return f.readyPodsOf(ctx, s)
		}
	}
	all := f.serving(w.controller)
	var behind []corev1.Pod
	for _, pod := range all {
		if slices.ContainsFunc(f.services, func(s corev1.Service) bool { return publishes(&s, w.addresses) && selects(&s, &pod) }) {
			behind = append(behind, pod)
		}
	}
	if len(behind) == 0 {
		return all, nil
	}
	return behind, nil
}

func (f *finder) serviceWithClusterIP(address string) *corev1.Service {
	i := slices.IndexFunc(f.services, func(s corev1.Service) bool { return slices.Contains(s.Spec.ClusterIPs, address) })
	if i < 0 {
		return nil
	}
	return &f.services[i]
}

// publishes reports whether a Service's load balancer has one of the addresses.
func publishes(s *corev1.Service, addresses []string) bool {
	return slices.ContainsFunc(s.Status.LoadBalancer.Ingress, func(lb corev1.LoadBalancerIngress) bool {
		return slices.Contains(addresses, lb.IP) || slices.Contains(addresses, lb.Hostname)
	})
}

func selects(s *corev1.Service, pod *corev1.Pod) bool {
	return s.Namespace == pod.Namespace && kube.ServiceSelects(s, pod.Labels)
}

// readyPodsOf returns no pods if the user may not list them.
func (f *finder) readyPodsOf(ctx context.Context, s *corev1.Service) ([]corev1.Pod, error) {
	if len(s.Spec.Selector) == 0 { // an empty label selector would list every pod
		return nil, nil
	}
	pods, err := kube.ListPaged(ctx, f.client.CoreV1().Pods(s.Namespace).List, metav1.ListOptions{LabelSelector: labels.Set(s.Spec.Selector).String()})
	if apierrors.IsForbidden(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("listing the ingress controller pods of Service %s/%s: %w", s.Namespace, s.Name, err)
	}
	return slices.DeleteFunc(pods.Items, func(p corev1.Pod) bool { return !selects(s, &p) || !target.PodReady(&p) }), nil
}
