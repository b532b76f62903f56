package target

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
)

// ErrDataUnseen means that no readable configuration specifies where Vault's pods store their data.
var ErrDataUnseen = errors.New("cannot determine where Vault stores its data")

// DataInPods reports whether the pods store the data themselves, or the storage is unknown.
func (t Traits) DataInPods() bool { return t.DataInFolder() || t.DataInMemory() }

// DataInMemory reports whether Vault loses all data when it restarts, as in dev mode.
func (t Traits) DataInMemory() bool { return strings.HasPrefix(t.Storage, "inmem") }

// DataInFolder reports whether each pod stores the data in a directory, as with Raft. An unknown backend counts as
// one that does, because the opposite mistake would let a fault delete the only copy.
func (t Traits) DataInFolder() bool { return podspec.UsesDirectory(t.Storage) }

// HasStorageLock reports whether a lock is known to keep a second Vault process from writing to the same storage: the
// file lock of Raft's database, or the HA lock.
func (t Traits) HasStorageLock() bool {
	return t.Storage == raftStorage || t.Storage != "" && !t.Standalone && t.Unknown[TraitHA] == ""
}

// DataLossReason explains why deleting these pods would lose Vault's data. It returns an empty string if the data is on
// persistent volumes or in external storage. traits must be those of this Vault.
func (t *Target) DataLossReason(ctx context.Context, traits Traits, pods []corev1.Pod) (why string, err error) {
	if !traits.DataInPods() {
		return "", nil
	}
	next, err := t.nextPod(ctx)
	if err != nil {
		return "", err
	}
	const consequence = "which is deleted with the pod: Vault loses all data once every pod has restarted; " +
		"use a PVC (volumeClaimTemplates, or server.dataStorage.enabled=true in HashiCorp's chart)"
	for _, p := range pods {
		at, err := dataDirectory(next, kube.Container(p.Spec, t.Container), t.templates)
		switch volume := VolumeAt(p.Spec, t.Container, at); {
		case traits.DataInMemory():
			return fmt.Sprintf("pod %s keeps Vault's data in memory (storage %q), so Vault loses all data when it restarts: "+
				"use Raft storage on a PVC", p.Name, traits.Storage), nil
		case err != nil:
			return "", fmt.Errorf("pod %s: %w", p.Name, err)
		case volume == nil:
			return fmt.Sprintf("pod %s keeps Vault's data in %s of its container, %s", p.Name, at, consequence), nil
		case volume.EmptyDir != nil:
			return fmt.Sprintf("pod %s keeps Vault's data in %s, an emptyDir, %s", p.Name, at, consequence), nil
		case volume.Ephemeral != nil:
			return fmt.Sprintf("pod %s keeps Vault's data in %s, an ephemeral volume, %s", p.Name, at, consequence), nil
		}
	}
	return "", nil
}

// TrustTemplates lets DataLossReason take the data path from a ConfigMap of an init container, which writes Vault's
// configuration from it. That permits faults which are refused otherwise, so it is opt-in. Call it before the Target is
// shared between goroutines.
func (t *Target) TrustTemplates() { t.templates = true }

// DataDirectory returns the directory in which the pods of the current template store Vault's data, or [ErrDataUnseen].
func (t *Target) DataDirectory(ctx context.Context) (string, error) {
	pod, err := t.nextPod(ctx)
	if err != nil {
		return "", err
	}
	return dataDirectory(pod, pod.Vault(), true)
}

// dataDirectory returns the directory on which all files that Vault may load agree. A script, or a template that is
// not trusted, can contradict the other files but is no evidence by itself.
func dataDirectory(pod *podspec.Pod, vault corev1.Container, trustTemplates bool) (string, error) {
	files, templates := configTexts(pod)
	if trustTemplates {
		maps.Copy(files, templates)
	}
	possible := pod.PossibleStorage()
	if len(vaulthcl.Load(files).Storage) == 0 {
		possible = vaulthcl.Blocks{{}} // a variable may set the path
	}
	at := pod.StoragePath(vault, possible[0])
	for _, other := range possible[1:] {
		if pod.StoragePath(vault, other) != at {
			return "", fmt.Errorf("%w: it may load %s or %s, whose storage differs; "+
				"remove the unused file, or name the other one with -config",
				ErrDataUnseen, possible[0].File.Name, other.File.Name)
		}
	}
	if at == "" {
		return "", fmt.Errorf("%w: allow the kubeconfig user to read the ConfigMap or Secret with Vault's configuration", ErrDataUnseen)
	}
	return at, nil
}

// VolumeAt returns the volume that contains a path of a container, or nil if there is none.
func VolumeAt(spec corev1.PodSpec, container, at string) *corev1.Volume {
	mount, _ := podspec.MountOf(kube.Container(spec, container), at)
	i := slices.IndexFunc(spec.Volumes, func(v corev1.Volume) bool { return mount != nil && v.Name == mount.Name })
	if i < 0 {
		return nil
	}
	return &spec.Volumes[i]
}
