// Package degraded defines the faults that degrade a Vault pod without stopping it. RES-17, the random walk, the Go
// library and the README's figures share them.
package degraded

import (
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// Kind is the kind of such a fault, as the report shows it.
type Kind string

// The kinds.
const (
	StalledDisk Kind = "stalled-disk"
	SlowDisk    Kind = "slow-disk"
	BlockedPort Kind = "blocked-port"
	PacketLoss  Kind = "packet-loss"
	StarvedCPU  Kind = "starved-cpu"
)

// Kinds lists all kinds.
var Kinds = []Kind{StalledDisk, SlowDisk, BlockedPort, PacketLoss, StarvedCPU}

const (
	// slowDiskWrites is the number of writes per second on a slow disk. It is less than the load requires of the active
	// pod, and of a standby, which stores the same data.
	slowDiskWrites = 10
	// lostPercent makes requests time out, while enough of Raft's heartbeats arrive to keep the leader.
	lostPercent = 30
	// dataVolume is the name that charts give to Vault's data volume.
	dataVolume = "data"
)

// Of returns the fault for a pod of Vault. It expires after lifetime.
func (k Kind) Of(env *fault.Env, vault *target.Target, pod corev1.Pod, lifetime time.Duration) (fault.Fault, error) {
	switch k {
	case BlockedPort:
		return &fault.PacketDrop{Env: env, Pod: pod.Name, Port: vault.Port(), Duration: lifetime}, nil
	case PacketLoss:
		return &fault.PacketDrop{Env: env, Pod: pod.Name, Percent: lostPercent, Duration: lifetime}, nil
	case StarvedCPU:
		return &fault.StarvedCPU{Env: env, Pod: pod.Name, Duration: lifetime}, nil
	}
	folder := dataFolder(pod, vault.Container)
	if folder == "" {
		return nil, fmt.Errorf("%w: cannot locate Vault's data directory: container %s of pod %s mounts no PVC volume named %s",
			fault.ErrUnavailable, vault.Container, pod.Name, dataVolume)
	}
	disk := &fault.SlowDisk{Env: env, Pod: pod.Name, Folder: folder, Writes: slowDiskWrites, Duration: lifetime}
	if k == StalledDisk {
		disk.Writes = 1
	}
	return disk, nil
}

// dataFolder returns the mount path of a container's data volume, or "" if it has none.
func dataFolder(pod corev1.Pod, container string) string {
	if podspec.VolumeNamed(pod.Spec, dataVolume).PersistentVolumeClaim == nil {
		return ""
	}
	for _, mount := range kube.Container(pod.Spec, container).VolumeMounts {
		if mount.Name == dataVolume && mount.SubPath == "" {
			return mount.MountPath
		}
	}
	return ""
}
