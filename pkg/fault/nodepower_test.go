package fault

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"
	ctrlfake "sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// plug is an in-memory NodePower. Nodes in cut run without their network.
type plug struct{ off, cut map[string]bool }

func (p *plug) Off(_ context.Context, node string) error { p.off[node] = true; return nil }
func (p *plug) On(_ context.Context, node string) error {
	delete(p.off, node)
	delete(p.cut, node)
	return nil
}
func (p *plug) State(_ context.Context, node string) (bool, error) { return !p.off[node], nil }

func TestLeaseWatchDetectsAMissedRenewal(t *testing.T) {
	start := time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC)
	w := leaseWatch{timeout: 13 * time.Second}
	renewed := start.Add(-time.Hour) // the node's clock differs
	for _, step := range []struct {
		after   time.Duration
		renewed time.Time
		missed  bool
	}{
		{0, renewed, false},
		{12 * time.Second, renewed, false},
		{12500 * time.Millisecond, renewed.Add(10 * time.Second), false}, // alive after all
		{14 * time.Second, renewed.Add(10 * time.Second), false},
		{26 * time.Second, renewed.Add(10 * time.Second), true},
	} {
		if got := w.missed(step.renewed, start.Add(step.after)); got != step.missed {
			t.Errorf("after %s: missed %v, want %v", step.after, got, step.missed)
		}
	}
}

func TestPowerOffHasNoWitnessWhileTheLeaseIsRenewed(t *testing.T) {
	synctest.Test(t, testPowerOffHasNoWitnessWhileTheLeaseIsRenewed)
}

func testPowerOffHasNoWitnessWhileTheLeaseIsRenewed(t *testing.T) {
	life := int32(1)
	now := metav1.NowMicro()
	lease := &coordinationv1.Lease{
		Namespace: leaseNamespace, Name: "n",
		Spec: coordinationv1.LeaseSpec{LeaseDurationSeconds: &life, RenewTime: &now},
	}
	power := &plug{off: map[string]bool{}}
	env := &Env{Client: fake.NewClientset(lease), Namespace: "vault"}
	injected, err := (&PowerOff{Env: env, Power: power, Node: "n"}).Inject(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*pollEvery)
	defer cancel()
	if _, err := injected.Witness(ctx); !errors.Is(err, ErrNoWitness) || !strings.Contains(err.Error(), "was renewed at") {
		t.Errorf("immediately after the power-off: %v, want ErrNoWitness", err)
	}
	delete(power.off, "n")
	ctx, cancel = context.WithTimeout(t.Context(), 2*pollEvery)
	defer cancel()
	if _, err := injected.Witness(ctx); !errors.Is(err, ErrNoWitness) || !strings.Contains(err.Error(), "is running") {
		t.Errorf("a machine that runs: %v, want ErrNoWitness", err)
	}
}

// halfPlug fails after disconnecting the node or, if late is set, after powering it off.
type halfPlug struct {
	plug
	late bool
}

func (p *halfPlug) Off(ctx context.Context, node string) error {
	p.cut[node] = true
	if p.late {
		_ = p.plug.Off(ctx, node)
	}
	return errors.New("the answer of Docker was lost")
}

func TestAPowerOffThatFailsLeavesNoNodeOff(t *testing.T) {
	lease := &coordinationv1.Lease{Namespace: leaseNamespace, Name: "n"}
	node := &corev1.Node{Name: "n", Status: corev1.NodeStatus{
		Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}},
	}}
	for _, late := range []bool{false, true} {
		power := &halfPlug{off: map[string]bool{}, cut: map[string]bool{}, late: late}
		env := aCluster(t, nil)
		env.Client = fake.NewClientset(lease, node) // nothing runs there
		_, err := (&PowerOff{Env: env, Power: power, Node: "n"}).Inject(t.Context())
		testutil.WantError(t, fmt.Sprint("off before it failed: ", late), err, "powering off node n")
		if power.off["n"] || power.cut["n"] {
			t.Errorf("off before it failed: %v; the node is off: %v, without a network: %v", late, power.off["n"], power.cut["n"])
		}
		if open := openEntries(t, env.Journal.file.Name()); len(open) > 0 {
			t.Errorf("off before it failed: %v; the journal has %v to undo", late, open)
		}
	}
}

func TestPowerOffIsRefusedBeforeItStarts(t *testing.T) {
	env := &Env{Client: fake.NewClientset(), Namespace: "vault"}
	for name, f := range map[string]*PowerOff{
		"no power control": {Env: env, Node: "n"},
		"off already":      {Env: env, Node: "n", Power: &plug{off: map[string]bool{"n": true}}},
		"no lease":         {Env: env, Node: "n", Power: &plug{off: map[string]bool{}}},
	} {
		if _, err := f.Inject(t.Context()); !errors.Is(err, ErrUnavailable) {
			t.Errorf("%s: %v, want ErrUnavailable", name, err)
		}
	}
}

func TestRestarted(t *testing.T) {
	off := time.Date(2026, 5, 1, 12, 0, 0, 500e6, time.UTC)
	pod := func(namespace, name string, started time.Time) corev1.Pod {
		p := corev1.Pod{Namespace: namespace, Name: name}
		p.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "c", State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: metav1.NewTime(started)}}}}
		return p
	}
	old, fresh := off.Add(-time.Hour), off.Add(10*time.Second)
	stopped := corev1.Pod{Namespace: "kube-system", Name: "stopped"}
	stopped.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "c"}}
	done := pod("kube-system", "job", old)
	done.Status.Phase = corev1.PodSucceeded
	for name, c := range map[string]struct {
		pods []corev1.Pod
		want string
	}{
		"all":               {[]corev1.Pod{pod("kube-system", "proxy", fresh), done, pod("vault", "vault-0", old)}, ""},
		"as before the off": {[]corev1.Pod{pod("kube-system", "proxy", old)}, "kube-system/proxy"},
		"not running":       {[]corev1.Pod{stopped}, "kube-system/stopped"},
	} {
		err := restarted(c.pods, "vault", off)
		if (c.want == "") != (err == nil) || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
}

func TestNodeIsPoweredOnAfterAKilledRun(t *testing.T) {
	dir := leftBy(t, Ref{Kind: KindNode, Name: "n"})
	chaos := ctrlfake.NewClientBuilder().WithScheme(chaosScheme(t)).Build()
	if _, err := (&recovery{client: fake.NewClientset(), chaos: chaos}).all(t.Context(), dir); err == nil || !strings.Contains(err.Error(), "Node n") {
		t.Errorf("without power control: %v, want an error that names the node", err)
	}
	// The run may have died when it had only cut the network of the node.
	for _, power := range []*plug{{off: map[string]bool{"n": true}}, {cut: map[string]bool{"n": true}}} {
		done, err := (&recovery{client: fake.NewClientset(), chaos: chaos, means: Means{Power: power}}).all(t.Context(), leftBy(t, Ref{Kind: KindNode, Name: "n"}))
		testutil.Must(t, err)
		if power.off["n"] || power.cut["n"] {
			t.Errorf("off %v, disconnected %v, want neither", power.off, power.cut)
		}
		if !slices.Equal(done.Removed, []string{"Node n"}) {
			t.Errorf("undone %v, want Node n", done.Removed)
		}
	}
}
