package kube

// MustStay returns the annotations that keep the cluster autoscaler and Karpenter from evicting a pod. A pod that
// monitors Vault loses its observations if it is moved.
func MustStay() map[string]string {
	return map[string]string{"cluster-autoscaler.kubernetes.io/safe-to-evict": "false", "karpenter.sh/do-not-disrupt": "true"}
}
