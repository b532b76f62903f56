package catalog

import (
	"testing"
	"time"

	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/faulttest"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// Stored seeds select the steps of a walk by their position. A plus marks a fault that is held.
func TestTheWalkKeepsItsOrder(t *testing.T) {
	var walk []Name
	for _, f := range All {
		if f.Lasts {
			f.Name += "+"
		}
		if f.InWalk {
			walk = append(walk, f.Name)
		}
	}
	NewWithT(t).Expect(walk).To(Equal([]Name{
		"pod-delete", "pod-delete-forced", "process-kill", "process-stop+", "container-kill", "node-drain", "node-power-off+",
		"zone-partition+", "zone-loss+", "api-partition+", "quorum-loss+", "all-pods-delete", "one-way-partition+",
		"client-partition+", "dns-outage+", "crash-loop+", "disk-full+", "slow-disk+", "bandwidth-limit+",
		"partition-in-failover+", "kill-in-unseal",
	}))
}

func TestDegradationsKeepTheirOrder(t *testing.T) {
	NewWithT(t).Expect(Of("RES-17")).To(HaveExactElements(StalledDisk, SlowDisk, BlockedPort, PacketLoss, StarvedCPU))
}

func TestEverySelectableFaultReportsItsName(t *testing.T) {
	g := NewWithT(t)
	now := faulttest.State{Faults: &fault.Env{}, Vault: &target.Target{Container: "vault"}}
	for _, zone := range []string{"a", "b", "c"} {
		pod := corev1.Pod{Name: "vault-" + zone}
		pod.Spec.Volumes = []corev1.Volume{{Name: "data", PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{}}}
		pod.Spec.Containers = []corev1.Container{{Name: "vault", VolumeMounts: []corev1.VolumeMount{{Name: "data", MountPath: "/data"}}}}
		now.Pods = append(now.Pods, target.PodState{Pod: pod, Zone: zone})
	}
	g.Expect(Selectable()).To(HaveLen(13))
	for name, row := range Selectable() {
		f, err := row.Name.On(now, now.Pods[0], time.Minute)
		g.Expect(err).NotTo(HaveOccurred(), name)
		g.Expect(f.Kind()).To(Equal(name))
		g.Expect(fault.DurationOf(f) == time.Minute).To(Equal(row.Lasts), "%s lasts", name)
	}
	g.Expect(Name("flood").On(now, now.Pods[0], 0)).Error().To(MatchError(`unknown fault "flood"`))
}
