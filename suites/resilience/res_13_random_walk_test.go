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

// stepState is the state of Vault when a step of a walk starts.
type stepState struct {
	r      *conformance.Case
	states []target.PodState
	active target.PodState
}

func (m stepState) fault(t *testing.T, s schedule.Step) (fault.Fault, error) {
	return faultForStep(t.Context(), m.r, s, aimAtActive(m.r, m.states, m.active, time.Minute))
}

func newStepState() stepState {
	client := fake.NewClientset(&corev1.Node{Name: "node-b"})
	m := stepState{r: &conformance.Case{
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
	for _, c := range walkKinds {
		m := newStepState()
		m.r.Power = powers{}
		f, err := m.fault(t, schedule.Step{Kind: c.Name, Target: "vault-1"})
		if err != nil {
			t.Errorf("%s: %v", c.Name, err)
			continue
		}
		if f.Kind() != c.Name {
			t.Errorf("%s calls itself %s", c.Name, f.Kind())
		}
		if !strings.Contains(f.Target(), "vault-1") && f.Target() != "node-b" && f.Target() != "b" {
			t.Errorf("%s hits %s, want vault-1, which was drawn", c.Name, f.Target())
		}
	}
}

// powers is a NodePower that is never used.
type powers struct{ fault.NodePower }

func TestPartitionInFailoverTakesASurvivor(t *testing.T) {
	f, err := newStepState().fault(t, schedule.Step{Kind: "partition-in-failover", Target: "vault-0"})
	if err != nil {
		t.Fatal(err)
	}
	first, second, _ := strings.Cut(f.Target(), ", then ")
	if !strings.HasPrefix(first, "vault-0 ") || strings.Contains(second, "vault-0") {
		t.Errorf("it hits %s, want the active killed and another one cut off", f.Target())
	}
}

func TestWalkSkipsUnavailableFaults(t *testing.T) {
	if _, err := newStepState().fault(t, schedule.Step{Kind: "node-power-off", Target: "vault-1"}); !errors.Is(err, fault.ErrUnavailable) || !strings.Contains(err.Error(), "--kind-cluster") {
		t.Errorf("without node power control: %v, want ErrUnavailable", err)
	}
	for name, s := range map[string]schedule.Step{
		"a pod that is gone": {Kind: "pod-delete", Target: "vault-9"}, "an unknown kind": {Kind: "flood", Target: "vault-1"},
	} {
		if _, err := newStepState().fault(t, s); err == nil || errors.Is(err, fault.ErrUnavailable) {
			t.Errorf("%s: %v, want the walk to end", name, err)
		}
	}
}

func TestSlowDiskTargetsTheDataVolume(t *testing.T) {
	m := newStepState()
	f, err := m.fault(t, schedule.Step{Kind: "slow-disk", Target: "vault-1"})
	if err != nil || f.Target() != "vault-1 (/vault/data)" {
		t.Errorf("slow is %v (%v), want the disk of /vault/data", f, err)
	}
	for i := range m.states {
		m.states[i].Pod.Spec.Volumes = nil // in memory, or on the node
	}
	if _, err := m.fault(t, schedule.Step{Kind: "slow-disk", Target: "vault-1"}); !errors.Is(err, fault.ErrUnavailable) || !strings.Contains(err.Error(), "no PVC volume named data") {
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
		w := schedule.Walk{Kinds: walkKinds, Targets: []string{"vault-0"}, Faults: int(length / walkPace), Length: length}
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
