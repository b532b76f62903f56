package resilience

import (
	"errors"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/fault/schedule"
	"github.com/vaultproof/vaultproof/pkg/target"
)

func newStepState() stepState {
	client := fake.NewClientset(&corev1.Node{Name: "node-b"})
	m := stepState{lifetime: time.Minute, r: &conformance.Case{
		ID: "run-1", Rand: rand.New(rand.NewPCG(1, 2)),
		Target: &target.Target{Client: client, Container: "vault", SidecarContainer: "bootstrap", ClusterName: "gke"},
		Faults: &fault.Env{Client: client, Namespace: "vault", Container: "vault"},
	}}
	for name, zone := range map[string]string{"vault-0": "a", "vault-1": "b", "vault-2": "c"} {
		m.states = append(m.states, target.PodState{Zone: zone, Pod: corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: corev1.PodSpec{
			NodeName: "node-" + zone,
			Volumes: []corev1.Volume{
				{Name: "audit", PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{}},
				{Name: "data", PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{}},
			},
			Containers: []corev1.Container{
				{Name: "bootstrap", VolumeMounts: []corev1.VolumeMount{{Name: "data", MountPath: "/elsewhere"}}},
				{Name: "vault", VolumeMounts: []corev1.VolumeMount{{Name: "audit", MountPath: "/vault/audit"}, {Name: "data", MountPath: "/vault/data"}}},
			},
		}}})
	}
	for _, s := range m.states {
		if s.Pod.Name == "vault-0" {
			m.active = s
		}
	}
	return m
}

// Every kind that a walk can plan must produce a fault that reports the same kind.
func TestEveryWalkFaultCanBeCreated(t *testing.T) {
	for _, c := range walkFaults {
		m := newStepState()
		m.r.Power = powers{}
		f, err := faultForStep(t.Context(), schedule.Step{Kind: c.kind, Target: "vault-1"}, m)
		if err != nil {
			t.Errorf("%s: %v", c.kind, err)
			continue
		}
		if f.Kind() != c.kind {
			t.Errorf("%s calls itself %s", c.kind, f.Kind())
		}
		if !strings.Contains(f.Target(), "vault-1") && f.Target() != "node-b" && f.Target() != "b" {
			t.Errorf("%s hits %s, want vault-1, which was drawn", c.kind, f.Target())
		}
	}
}

// powers is a NodePower that is never used.
type powers struct{ fault.NodePower }

func TestPartitionInFailoverTakesASurvivor(t *testing.T) {
	f, err := faultForStep(t.Context(), schedule.Step{Kind: "partition-in-failover", Target: "vault-0"}, newStepState())
	if err != nil {
		t.Fatal(err)
	}
	first, second, _ := strings.Cut(f.Target(), ", then ")
	if !strings.HasPrefix(first, "vault-0 ") || strings.Contains(second, "vault-0") {
		t.Errorf("it hits %s, want the active killed and another one cut off", f.Target())
	}
}

func TestWalkSkipsUnavailableFaults(t *testing.T) {
	if _, err := faultForStep(t.Context(), schedule.Step{Kind: "node-power-off", Target: "vault-1"}, newStepState()); !errors.Is(err, fault.ErrUnavailable) || !strings.Contains(err.Error(), "--kind-cluster") {
		t.Errorf("without node power control: %v, want ErrUnavailable", err)
	}
	for name, s := range map[string]schedule.Step{
		"a pod that is gone": {Kind: "pod-delete", Target: "vault-9"}, "an unknown kind": {Kind: "flood", Target: "vault-1"},
	} {
		if _, err := faultForStep(t.Context(), s, newStepState()); err == nil || errors.Is(err, fault.ErrUnavailable) {
			t.Errorf("%s: %v, want the walk to end", name, err)
		}
	}
}

func TestSlowDiskTargetsTheDataVolume(t *testing.T) {
	m := newStepState()
	f, err := faultForStep(t.Context(), schedule.Step{Kind: "slow-disk", Target: "vault-1"}, m)
	if err != nil || f.Target() != "vault-1 (/vault/data)" {
		t.Errorf("slow is %v (%v), want the disk of /vault/data", f, err)
	}
	for i := range m.states {
		m.states[i].Pod.Spec.Volumes = nil // in memory, or on the node
	}
	if _, err := faultForStep(t.Context(), schedule.Step{Kind: "slow-disk", Target: "vault-1"}, m); !errors.Is(err, fault.ErrUnavailable) || !strings.Contains(err.Error(), "no PVC volume named data") {
		t.Errorf("without a volume: %v, want ErrUnavailable that reports it", err)
	}
}

// A walk reports each reason for a skipped fault once.
func TestSkipReasonsAreDeduplicated(t *testing.T) {
	netem := errors.New("the kernel does not take netem")
	got := skipReasons([]error{netem, errors.New("no volume data"), netem})
	if want := "the kernel does not take netem; no volume data"; got != want {
		t.Errorf("left out: %q, want %q", got, want)
	}
}

func TestTheWalkOfTheRunCanBePlanned(t *testing.T) {
	for _, length := range []time.Duration{time.Minute, 10 * time.Minute, 8 * time.Hour} {
		w := schedule.Walk{Kinds: kindsOf(walkFaults), Targets: []string{"vault-0"}, Faults: int(length / walkPace), Length: length}
		steps, err := w.Plan(rand.New(rand.NewPCG(1, 2)))
		if err != nil || len(steps) != int(length/time.Minute) {
			t.Errorf("a walk of %s has %d steps (%v), want one a minute", length, len(steps), err)
		}
	}
}

func TestAWalkWithoutItsFaultsProvesNothing(t *testing.T) {
	gone := errors.New("no daemon")
	if err := checkEnoughInjected(4, []error{gone, gone}); err != nil {
		t.Errorf("half of the faults: %v", err)
	}
	if err := checkEnoughInjected(5, []error{gone, gone, gone}); err == nil || !strings.Contains(err.Error(), "3 of the 5 faults") || !strings.Contains(err.Error(), "no daemon") {
		t.Errorf("two of five faults: %v", err)
	}
}
