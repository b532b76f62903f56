package fault

import (
	"errors"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/chaos-mesh/chaos-mesh/api/v1alpha1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes/fake"
	ctrlfake "sigs.k8s.io/controller-runtime/pkg/client/fake"
)

func TestEveryPairOfPodsIsPartitioned(t *testing.T) {
	client := fake.NewClientset(daemonAt("n"))
	names := []string{"vault-0", "vault-1", "vault-2"}
	for _, name := range names {
		pod := &corev1.Pod{ObjectMeta: labelled(name, nil), Spec: corev1.PodSpec{NodeName: "n"}}
		if err := client.Tracker().Add(pod); err != nil {
			t.Fatal(err)
		}
	}
	chaos := ctrlfake.NewClientBuilder().WithScheme(chaosScheme(t)).Build()
	env := &Env{Client: client, Chaos: chaos, Namespace: "vault", Container: "vault", RunID: "r"}
	lost := &quorumLost{fault: &QuorumLoss{Env: env, Pods: names, Duration: time.Minute}}
	if err := lost.partitionAll(t.Context()); err != nil {
		t.Fatal(err)
	}
	var list v1alpha1.NetworkChaosList
	if err := chaos.List(t.Context(), &list); err != nil {
		t.Fatal(err)
	}
	pairs := map[string]bool{}
	for _, o := range list.Items {
		one, other := o.Spec.Selector.Pods["vault"], o.Spec.Target.Selector.Pods["vault"]
		if len(one) != 1 || o.Spec.Direction != v1alpha1.Both || *o.Spec.Duration != "1m0s" {
			t.Errorf("%s parts %v from %v (%s, %s), want one pod from others, both ways, for a minute", o.Name, one, other, o.Spec.Direction, *o.Spec.Duration)
			continue
		}
		for _, other := range other {
			pairs[one[0]+" "+other] = true
		}
	}
	want := []string{"vault-0 vault-1", "vault-0 vault-2", "vault-1 vault-2"}
	if got := slices.Sorted(maps.Keys(pairs)); !slices.Equal(got, want) {
		t.Errorf("parted are %q, want %q", got, want)
	}
	if err := lost.Recover(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := chaos.List(t.Context(), &list); err != nil || len(list.Items) != 0 {
		t.Errorf("%d cuts are left behind (%v)", len(list.Items), err)
	}
}

func TestQuorumIsNotLostByOnePod(t *testing.T) {
	_, err := (&QuorumLoss{Env: &Env{}, Pods: []string{"vault-0"}}).Inject(t.Context())
	if !errors.Is(err, ErrUnavailable) {
		t.Errorf("one pod: %v, want ErrUnavailable", err)
	}
}

// A partition has counters on both sides and in both directions. Only those in the later pods identify the pair.
func TestPartitionedPairsAreDetectedFromCounters(t *testing.T) {
	pods := []string{"vault-0", "vault-1", "vault-2"}
	rules := func(packets map[string]uint64) map[string]uint64 {
		drops := map[string]uint64{}
		for name, n := range packets {
			drops["OUTPUT/"+name+" -o eth0 -m set --match-set x dst -j DROP"] = n
			drops["INPUT/"+name+" -i eth0 -m set --match-set x src -j DROP"] = 0
		}
		return drops
	}
	first := map[string]map[string]uint64{
		"vault-0": rules(map[string]uint64{"a": 4}), "vault-1": rules(map[string]uint64{"a": 1, "b": 7}), "vault-2": rules(map[string]uint64{"a": 0, "b": 0}),
	}
	for name, c := range map[string]struct {
		now  map[string]map[string]uint64
		want []string
	}{
		"counters that stand still": {first, nil},
		"one end that has two others": {map[string]map[string]uint64{
			"vault-0": rules(map[string]uint64{"a": 9}), "vault-1": first["vault-1"], "vault-2": first["vault-2"],
		}, nil},
		"the last pair at its first end": {map[string]map[string]uint64{
			"vault-0": first["vault-0"], "vault-1": rules(map[string]uint64{"a": 1, "b": 8}), "vault-2": first["vault-2"],
		}, []string{"vault-1 and vault-2"}},
		"all": {map[string]map[string]uint64{
			"vault-0": first["vault-0"], "vault-1": rules(map[string]uint64{"a": 2, "b": 7}), "vault-2": rules(map[string]uint64{"a": 1, "b": 1}),
		}, []string{"vault-0 and vault-1", "vault-0 and vault-2", "vault-1 and vault-2"}},
	} {
		if got := slices.Sorted(maps.Keys(partitionedPairs(pods, first, c.now))); !slices.Equal(got, c.want) {
			t.Errorf("%s: parted are %q, want %q", name, got, c.want)
		}
	}
}
