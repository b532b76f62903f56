// Package readiness has what the checks share about the readiness probes of Vault's pods.
package readiness

import (
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
)

// ErrUnclear means that a probe's result for a sealed Vault cannot be determined.
var ErrUnclear = podspec.ErrUnclearProbe

// OfSealed is [podspec.ReadyWhileSealed].
func OfSealed(spec corev1.PodSpec, container, unsealer string) (why string, err error) {
	return podspec.ReadyWhileSealed(spec, container, unsealer)
}
