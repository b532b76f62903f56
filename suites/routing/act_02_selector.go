package routing

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// checkSelectors reports a Service that is meant for Vault's clients, but selects a label that no Vault pod has.
func checkSelectors(ctx context.Context, r *conformance.Case) error {
	t := r.Target
	pods, services := conformance.Observe(r.Pods(ctx)), conformance.Observe(t.Services(ctx))
	workload := t.StatefulSet + t.Deployment
	var errs []error
	for _, s := range services {
		key := unmatchedLabel(s.Spec.Selector, pods, t.ActiveLabel)
		if key == "" || len(pods) == 0 || s.Spec.ClusterIP == corev1.ClusterIPNone {
			continue
		}
		problem := fmt.Sprintf("the selector of Service %s has %s=%s, but the Vault pods have the labels %s, so it has no endpoints",
			s.Name, key, s.Spec.Selector[key], labels.Set(conformance.Observe(t.Template(ctx)).Labels))
		// A Service without the active label may select one that a sidecar sets instead.
		followsActive := s.Spec.Selector[t.ActiveLabel] != ""
		_, otherValue := pods[0].Labels[key] // ACT-03 reports that if there is another Service
		switch {
		case t.ActiveService == "" && (followsActive || s.Name == workload || s.Name == workload+activeSuffix):
			cause := serviceMissing
			cause.Fix = "Change the Service's selector to labels of the pod template."
			errs = append(errs, cause.Errorf("", "%s", problem))
		case s.Name == workload+activeSuffix && followsActive && !otherValue:
			errs = append(errs, selectsNoPod.Errorf("Service "+s.Name, "%s", problem))
		}
	}
	if len(errs) == 0 && t.ActiveService == "" {
		return noService(t)
	}
	return errors.Join(errs...)
}

// unmatchedLabel returns the first key of a selector that no pod has, or can get, with that value.
func unmatchedLabel(selector map[string]string, pods []corev1.Pod, activeLabel string) string {
	for _, key := range slices.Sorted(maps.Keys(selector)) {
		has := func(pod corev1.Pod) bool { return pod.Labels[key] == selector[key] }
		if key != activeLabel && !target.IsRuntimeLabel(key) && !slices.ContainsFunc(pods, has) {
			return key
		}
	}
	return ""
}
