package trial

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/fault/schedule"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

var (
	onClaim = corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{}}
	onNode  = corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}}
)

// vaultOn returns a case for a Vault whose storage is in /vault/data on the given volume. The first two pods share
// a node.
func vaultOn(storage string, pods int, volume corev1.VolumeSource) *conformance.Case {
	config := corev1.Volume{Name: "config", ConfigMap: &corev1.ConfigMapVolumeSource{Name: "vault-config"}}
	spec := corev1.PodSpec{
		Volumes:    []corev1.Volume{config, {Name: "data", VolumeSource: volume}},
		Containers: []corev1.Container{{Name: "vault", VolumeMounts: []corev1.VolumeMount{{Name: "config", MountPath: "/vault/config"}, {Name: "data", MountPath: "/vault/data"}}}},
	}
	objects := []runtime.Object{&appsv1.StatefulSet{
		Namespace: "vault", Name: "vault", Spec: appsv1.StatefulSetSpec{Template: corev1.PodTemplateSpec{Spec: spec}},
	}}
	if storage != "" {
		objects = append(objects, &corev1.ConfigMap{
			Namespace: "vault", Name: "vault-config",
			Data: map[string]string{"vault.hcl": fmt.Sprintf("storage %q {\n  path = \"/vault/data\"\n}\n", storage)},
		})
	}
	for i := range pods {
		spec.NodeName = fmt.Sprintf("node-%d", max(i, 1))
		objects = append(objects, &corev1.Pod{Namespace: "vault", Name: fmt.Sprintf("vault-%d", i), Spec: spec})
	}
	client := fake.NewClientset(objects...)
	return &conformance.Case{
		Traits: target.Traits{Storage: storage},
		Target: &target.Target{Client: client, Namespace: "vault", StatefulSet: "vault", Container: "vault", Selector: labels.Everything()},
		Faults: &fault.Env{Client: client, Namespace: "vault", Container: "vault"},
	}
}

func TestFaultsThatDestroyDataAreRefused(t *testing.T) {
	all := &fault.AllPodsDelete{Pods: []string{"vault-0", "vault-1", "vault-2"}}
	only := &fault.PodDelete{Pod: "vault-0"}
	crash := &fault.ProcessKill{Pod: "vault-0"}
	for name, c := range map[string]struct {
		vault *conformance.Case
		fault fault.Fault
		want  string // why the fault is refused, or "" if it is allowed
	}{
		"all, on claims":                 {vaultOn("raft", 3, onClaim), all, ""},
		"all, in pods":                   {vaultOn("raft", 3, onNode), all, "all-pods-delete of vault-0, vault-1, vault-2 leaves only 0 of 3 pods"},
		"all, elsewhere":                 {vaultOn("postgresql", 3, onNode), all, ""},
		"all, unknown storage":           {vaultOn("", 3, onClaim), all, "cannot determine where Vault stores its data"},
		"an unknown backend":             {vaultOn("pebbledb", 1, onNode), only, "an emptyDir"},
		"an unknown backend on a claim":  {vaultOn("pebbledb", 1, onClaim), only, ""},
		"one of three without Raft":      {vaultOn("pebbledb", 3, onNode), only, "an emptyDir"},
		"one of three":                   {vaultOn("raft", 3, onNode), only, ""},
		"one of two":                     {vaultOn("raft", 2, onNode), only, "leaves only 1 of 2"},
		"the only one":                   {vaultOn("file", 1, onNode), only, "an emptyDir, which is deleted with the pod"},
		"the only one, on a claim":       {vaultOn("file", 1, onClaim), only, ""},
		"a crash of one in memory":       {vaultOn("inmem", 1, onClaim), crash, "in memory"},
		"a node with two of three":       {vaultOn("raft", 3, onNode), &fault.NodeDrain{Node: "node-1"}, "leaves only 1 of 3"},
		"a node with one of three":       {vaultOn("raft", 3, onNode), &fault.PowerOff{Node: "node-2"}, ""},
		"two, one after the other":       {vaultOn("raft", 3, onNode), &schedule.Pair{First: only, Second: &fault.CrashLoop{Pod: "vault-1"}}, "leaves only 1 of 3"},
		"a crash during a partition":     {vaultOn("raft", 1, onNode), &schedule.Pair{First: &fault.ZonePartition{}, Second: crash}, "leaves only 0 of 1"},
		"the sidecar of the only one":    {vaultOn("file", 1, onNode), &fault.ContainerKill{Env: &fault.Env{Container: "vault"}, Pod: "vault-0", Container: "bootstrap"}, ""},
		"a partition of all, which ends": {vaultOn("raft", 3, onNode), &fault.QuorumLoss{Pods: all.Pods}, ""},
	} {
		err := checkDataSafety(t.Context(), c.vault, c.fault)
		if c.want == "" && err != nil || c.want != "" && (!errors.Is(err, fault.ErrUnavailable) || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
}

// A partial injection can cause an outage, and the report must show its cause.
func TestPartialInjectionIsReported(t *testing.T) {
	at := time.Unix(100, 0)
	var events []timeline.Event
	for i := range 100 {
		events = append(events, timeline.Event{Kind: timeline.Operation, At: at.Add(time.Duration(i) * 100 * time.Millisecond), OK: i < 10 || i >= 60})
	}
	got := partialInjection(report.Fault{ID: "RES-07#1", InjectedAt: at, RecoveredAt: at.Add(10 * time.Second)}, events)
	if got.Unjudged == "" || got.Witnessed() {
		t.Errorf("got %+v, want an unevaluated fault without a witness", got)
	}
	if got.OutageMS < 4900 || got.OutageMS > 5100 {
		t.Errorf("got an outage of %v ms, want 5 s", got.OutageMS)
	}
	for err, want := range map[error]bool{
		errors.New("2 of 3 pods were cut off"):                 true,
		fmt.Errorf("%w: no zone", fault.ErrUnavailable):        false,
		fmt.Errorf("sealing: %w", target.ErrNoPrivilege):       false,
		fmt.Errorf("no shares there: %w", target.ErrNoCustody): false,
	} {
		if mayHaveStarted(err) != want {
			t.Errorf("%v: mayHaveStarted is %t", err, !want)
		}
	}
}

type wrappedFault struct{ fault.Fault }

func (w wrappedFault) Unwrap() fault.Fault { return w.Fault }

// Inject, Apply and the pod replacement between trials never destroy data.
func TestPodsWithEphemeralDataAreNotDeleted(t *testing.T) {
	r := vaultOn("file", 1, onNode)
	deletion := &fault.PodDelete{Env: r.Faults, Pod: "vault-0"}
	for _, f := range []fault.Fault{deletion, wrappedFault{deletion}} {
		if err := Apply(t.Context(), r, f); !errors.Is(err, fault.ErrUnavailable) {
			t.Errorf("Apply of a %T: %v, want ErrUnavailable", f, err)
		}
	}
	if _, err := Inject(t.Context(), r, 1, deletion); !errors.Is(err, fault.ErrUnavailable) {
		t.Errorf("Inject: %v, want ErrUnavailable", err)
	}
	pod, err := r.Target.Client.CoreV1().Pods("vault").Get(t.Context(), "vault-0", metav1.GetOptions{})
	if err != nil {
		t.Fatal(err)
	}
	pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "vault", RestartCount: 1}}
	if replaced, err := replace(t.Context(), r, *pod); replaced || err != nil {
		t.Errorf("it was replaced: %t (%v)", replaced, err)
	}
	if _, err := r.Target.Client.CoreV1().Pods("vault").Get(t.Context(), "vault-0", metav1.GetOptions{}); err != nil {
		t.Errorf("the pod is gone: %v", err)
	}
}

// declaredFault is a user's fault that terminates one pod.
type declaredFault struct {
	fakeInjected
	pod string
}

func (f declaredFault) Terminates(p corev1.Pod) bool { return p.Name == f.pod }

// partitionWith inherits the declaration of a partition, but also injects another fault.
type partitionWith struct {
	*fault.ZonePartition
	other fault.Fault
}

func (p partitionWith) Unwrap() fault.Fault { return p.other }

func TestUndeclaredFaultsAreRefusedWhereDataIsEphemeral(t *testing.T) {
	deletion := &fault.PodDelete{Pod: "vault-0"}
	for name, f := range map[string]fault.Fault{
		"a user's type":            fakeInjected{},
		"a wrapper of it":          wrappedFault{fakeInjected{}},
		"a wrapper without Unwrap": struct{ fault.Fault }{deletion},
		"a part of an overlap":     &schedule.Pair{First: deletion, Second: fakeInjected{}},
		"inside a declared fault":  partitionWith{&fault.ZonePartition{}, fakeInjected{}},
	} {
		t.Run(name, func(t *testing.T) {
			err := checkDataSafety(t.Context(), vaultOn("raft", 3, onNode), f)
			if !errors.Is(err, fault.ErrUnavailable) {
				t.Fatalf("on an emptyDir: got %v, want ErrUnavailable", err)
			}
			if !strings.Contains(err.Error(), "Terminates(corev1.Pod) bool") {
				t.Errorf("the error does not name the method to add: %v", err)
			}
			if err := checkDataSafety(t.Context(), vaultOn("raft", 3, onClaim), f); err != nil {
				t.Errorf("on a PVC: %v", err)
			}
			if err := checkDataSafety(t.Context(), vaultOn("postgresql", 3, onNode), f); err != nil {
				t.Errorf("with external storage: %v", err)
			}
		})
	}
}

func TestDeclarationsDecideWhetherAFaultIsRefused(t *testing.T) {
	for name, c := range map[string]struct {
		fault fault.Fault
		want  error
	}{
		"a user's type that terminates nothing": {declaredFault{}, nil},
		"a user's type that terminates the pod": {declaredFault{pod: "vault-0"}, fault.ErrUnavailable},
		"a wrapped partition":                   {wrappedFault{&fault.QuorumLoss{}}, nil},
		"an embedded deletion":                  {struct{ *fault.PodDelete }{&fault.PodDelete{Pod: "vault-0"}}, fault.ErrUnavailable},
		"a deletion inside a partition":         {partitionWith{&fault.ZonePartition{}, &fault.PodDelete{Pod: "vault-0"}}, fault.ErrUnavailable},
		"a full disk":                           {&fault.DiskFull{Pod: "vault-0"}, fault.ErrUnavailable},
	} {
		if err := checkDataSafety(t.Context(), vaultOn("file", 1, onNode), c.fault); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
}
