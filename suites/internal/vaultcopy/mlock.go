package vaultcopy

import (
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

const (
	// mlockVariable overrides disable_mlock. A copy never locks memory, which would pin all its data in the memory of
	// Vault's nodes. The gate's check evaluates the real setting, and runs the test pod with it.
	mlockVariable = "VAULT_DISABLE_MLOCK"
	ipcLock       = corev1.Capability("IPC_LOCK")
)

func addsIPCLock(spec corev1.PodSpec, container string) bool {
	own := kube.Container(spec, container).SecurityContext
	return own != nil && own.Capabilities != nil &&
		(slices.Contains(own.Capabilities.Add, ipcLock) || slices.Contains(own.Capabilities.Add, "CAP_"+ipcLock))
}
