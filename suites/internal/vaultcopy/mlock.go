package vaultcopy

import (
	"regexp"
	"slices"
	"strconv"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
	"github.com/vaultproof/vaultproof/suites/internal/vaultcopy/standalone"
	"github.com/vaultproof/vaultproof/suites/internal/vaultversion"
)

const (
	// mlockVariable overrides disable_mlock in Vault's configuration.
	mlockVariable = "VAULT_DISABLE_MLOCK"
	ipcLock       = corev1.Capability("IPC_LOCK")
)

// The first release of each line that has a change.
var (
	// mlockRequired: with Raft storage, Vault does not start unless disable_mlock is set.
	mlockRequired = []string{"1.20.0"}
	// capabilityRemoved: the binary in the official image has no file capability, so IPC_LOCK has no effect on it.
	capabilityRemoved = []string{"1.19.18", "1.20.12", "1.21.7", "2.0.2"}
)

var unlimitedMemlock = regexp.MustCompile(`(?m)^Max locked memory\s+unlimited\s`)

// mlock is how the original locks its memory. Copies never do, because that would pin all their data in the memory
// of Vault's nodes. The rehearsal must therefore evaluate the setting separately.
type mlock struct {
	enabled, explicit bool
	// privileged means that the container runs as root with IPC_LOCK.
	privileged bool
}

// mlockOf reads the setting from a pod whose security context is still the original's.
func mlockOf(pod *standalone.Pod) mlock {
	m, vault := mlock{enabled: true}, pod.Spec.Containers[0]
	for _, text := range pod.Files {
		for _, value := range vaulthcl.TopSettings(text, "disable_mlock") {
			disabled, _ := strconv.ParseBool(value)
			m.enabled, m.explicit = m.enabled && !disabled, true
		}
	}
	if disabled, err := strconv.ParseBool(podspec.LiteralVariable(vault, mlockVariable)); err == nil {
		m.enabled, m.explicit = !disabled, true
	}
	user := podspec.RunAsUser(pod.Spec, vault)
	m.privileged = user != nil && *user == 0 && addsIPCLock(pod.Spec, vault.Name)
	return m
}

func addsIPCLock(spec corev1.PodSpec, container string) bool {
	own := kube.Container(spec, container).SecurityContext
	return own != nil && own.Capabilities != nil &&
		(slices.Contains(own.Capabilities.Add, ipcLock) || slices.Contains(own.Capabilities.Add, "CAP_"+ipcLock))
}

// evaluate reports what disabling mlock in the copies hides: either a finding or a part that was not checked.
// limits is /proc/self/limits of a copy, which runs on the same kind of node as the original.
func (m mlock) evaluate(from, to, limits string) ([]Hit, []Unread) {
	if !m.enabled {
		return nil, nil
	}
	const part, fix = "memory locking", "Set disable_mlock = true in Vault's configuration, and disable swap on the nodes"
	fails := vaultversion.Crosses(from, to, capabilityRemoved...) && !unlimitedMemlock.MatchString(limits)
	switch {
	case !m.explicit && vaultversion.Crosses(from, to, mlockRequired...):
		return []Hit{{Where: part, What: "Vault " + to + " does not start with Raft storage unless disable_mlock is set. " + fix}}, nil
	case fails && !m.privileged:
		return []Hit{{Where: part, What: "mlock is enabled, the node limits locked memory, and the image of Vault " + to +
			` cannot use IPC_LOCK, so Vault would exit with "Failed to lock memory". ` + fix}}, nil
	case fails:
		return nil, []Unread{{Part: part, Blocks: true, Why: "mlock is enabled, and Vault " + to + " can use IPC_LOCK only if its process stays root, which a copy cannot test. " + fix}}
	}
	return nil, []Unread{{Part: part, Why: "this Vault uses mlock, but the copies ran with " + mlockVariable + "=true; the gate's test pod has the real setting"}}
}
