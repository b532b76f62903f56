package readiness

import (
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
)

// Disruptions returns how many pods a budget allows to be evicted at once, if all of them are Ready.
func Disruptions(b policyv1.PodDisruptionBudget, replicas int) int {
	scaled := func(v *intstr.IntOrString) int {
		n, err := intstr.GetScaledValueFromIntOrPercent(v, replicas, true) // Kubernetes rounds up
		if err != nil {
			return 0 // the API server rejects such a value
		}
		return n
	}
	switch {
	case b.Spec.MaxUnavailable != nil:
		return min(scaled(b.Spec.MaxUnavailable), replicas)
	case b.Spec.MinAvailable != nil:
		return max(replicas-scaled(b.Spec.MinAvailable), 0)
	}
	return replicas
}
