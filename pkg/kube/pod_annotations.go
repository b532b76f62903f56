package kube

import "time"

// untilAnnotation records the time until which a pod's creator may need it.
const untilAnnotation = "vaultproof.dev/until"

// NeededFor returns annotations that protect a pod from cleanup for the given duration. Use it if the pod's creator
// holds no claim on a Vault, because a new run would otherwise treat the pod as abandoned.
func NeededFor(lifetime time.Duration) map[string]string {
	return map[string]string{untilAnnotation: time.Now().Add(lifetime).UTC().Format(time.RFC3339)}
}

// Needed reports whether a pod with these annotations may still be needed.
func Needed(annotations map[string]string) bool {
	until, err := time.Parse(time.RFC3339, annotations[untilAnnotation])
	return err == nil && time.Now().Before(until)
}

// MustStay returns the annotations that keep the cluster autoscaler and Karpenter from evicting a pod. A pod that
// monitors Vault loses its observations if it is moved.
func MustStay() map[string]string {
	return map[string]string{"cluster-autoscaler.kubernetes.io/safe-to-evict": "false", "karpenter.sh/do-not-disrupt": "true"}
}
