package fault

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chaos-mesh/chaos-mesh/api/v1alpha1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes/fake"
	ctrl "sigs.k8s.io/controller-runtime/pkg/client"
	ctrlfake "sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"
)

// Chaos Mesh applies an object's external targets to both sides. The outside pods would also lose the API server, and
// none of them could update the active label.
func TestExternalAddressesAreBlockedOnlyForTheZone(t *testing.T) {
	client := fake.NewClientset(
		&corev1.Pod{ObjectMeta: labelled("vault-0", nil), Spec: corev1.PodSpec{NodeName: "n"}}, daemonAt("n"),
	)
	chaos := ctrlfake.NewClientBuilder().WithScheme(chaosScheme(t)).WithInterceptorFuncs(settling).Build()
	env := &Env{Client: client, Chaos: chaos, Namespace: "vault", Container: "vault", RunID: "r"}
	injected, err := (&ZonePartition{
		Env: env, Zone: "a", Inside: []string{"vault-0"}, Outside: []string{"vault-1", "vault-2"},
		External: []string{"10.96.0.1"}, Duration: time.Minute,
	}).Inject(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	objects := func() []v1alpha1.NetworkChaos {
		var list v1alpha1.NetworkChaosList
		if err := chaos.List(t.Context(), &list); err != nil {
			t.Fatal(err)
		}
		return list.Items
	}
	external := 0
	for _, o := range objects() {
		if !slices.Equal(o.Spec.Selector.Pods["vault"], []string{"vault-0"}) {
			t.Errorf("%s is about %v, want vault-0", o.Name, o.Spec.Selector.Pods)
		}
		if len(o.Spec.ExternalTargets) > 0 {
			external++
			if o.Spec.Target != nil {
				t.Errorf("%s has pods outside and external addresses at once", o.Name)
			}
		}
	}
	if external != 1 {
		t.Errorf("%d objects cut vault-0 off from the API server, want 1", external)
	}
	if err := injected.Recover(t.Context()); err != nil {
		t.Fatal(err)
	}
	if left := objects(); len(left) > 0 {
		t.Errorf("%d objects are left behind", len(left))
	}
}

// Either object alone drops packets, so the witness cannot detect that the other one is missing.
func TestPartialPartitionIsUndone(t *testing.T) {
	fastSettling(t)
	pod := &corev1.Pod{ObjectMeta: labelled("vault-0", nil), Spec: corev1.PodSpec{NodeName: "n"}}
	for missing, ignored := range map[string]func(v1alpha1.NetworkChaosSpec) bool{
		"peers":      func(s v1alpha1.NetworkChaosSpec) bool { return s.Target != nil },
		"API server": func(s v1alpha1.NetworkChaosSpec) bool { return s.ExternalTargets != nil },
	} {
		chaos := ctrlfake.NewClientBuilder().WithScheme(chaosScheme(t)).WithInterceptorFuncs(interceptor.Funcs{
			Create: func(ctx context.Context, client ctrl.WithWatch, object ctrl.Object, options ...ctrl.CreateOption) error {
				if ignored(object.(*v1alpha1.NetworkChaos).Spec) {
					return client.Create(ctx, object, options...)
				}
				return settling.Create(ctx, client, object, options...)
			},
		}).Build()
		env := &Env{Client: fake.NewClientset(pod, daemonAt("n")), Chaos: chaos, Namespace: "vault", Container: "vault", RunID: "r"}
		_, err := (&ZonePartition{
			Env: env, Zone: "a", Inside: []string{"vault-0"}, Outside: []string{"vault-1", "vault-2"},
			External: []string{"10.96.0.1"}, Duration: time.Minute,
		}).Inject(t.Context())
		if err == nil || !strings.Contains(err.Error(), "waiting for Chaos Mesh to apply") {
			t.Errorf("a partition that is not in force against the %s: %v", missing, err)
		}
		var list v1alpha1.NetworkChaosList
		if err := chaos.List(t.Context(), &list); err != nil || len(list.Items) != 0 {
			t.Errorf("without the %s %d objects are left (%v)", missing, len(list.Items), err)
		}
	}
}

// A one-way partition drops either the zone's outbound or its inbound packets.
func TestPartitionInOneDirection(t *testing.T) {
	chaos := ctrlfake.NewClientBuilder().WithScheme(chaosScheme(t)).WithInterceptorFuncs(settling).Build()
	pod := &corev1.Pod{ObjectMeta: labelled("vault-0", nil), Spec: corev1.PodSpec{NodeName: "n"}}
	env := &Env{Client: fake.NewClientset(pod, daemonAt("n")), Chaos: chaos, Namespace: "vault", Container: "vault", RunID: "r"}
	f := &ZonePartition{
		Env: env, Zone: "a", Inside: []string{"vault-0"}, Outside: []string{"vault-1", "vault-2"},
		External: []string{"10.96.0.1"}, Direction: v1alpha1.To, Duration: time.Minute,
	}
	if got := f.Target(); got != "a (vault-0), outbound traffic" {
		t.Errorf("Target() = %q, want a (vault-0), outbound traffic", got)
	}
	if got := f.Kind(); got != "one-way-partition" {
		t.Errorf("Kind() = %q, want one-way-partition", got)
	}
	if got := (&ZonePartition{Zone: "a"}).Kind(); got != "zone-partition" {
		t.Errorf("the default Kind() = %q, want zone-partition", got)
	}
	if _, err := f.Inject(t.Context()); err != nil {
		t.Fatal(err)
	}
	var list v1alpha1.NetworkChaosList
	if err := chaos.List(t.Context(), &list); err != nil || len(list.Items) != 2 {
		t.Fatalf("%d objects (%v), want 2", len(list.Items), err)
	}
	for _, o := range list.Items {
		if o.Spec.Direction != v1alpha1.To {
			t.Errorf("%s is in direction %q, want to", o.Name, o.Spec.Direction)
		}
	}
}

func TestADropInTheOtherDirectionIsNoWitness(t *testing.T) {
	both := map[string]uint64{"INPUT/x -i eth0 -j DROP": 7, "OUTPUT/x -o eth0 -j DROP": 9}
	for direction, want := range map[v1alpha1.Direction][]string{
		v1alpha1.To:   {"OUTPUT/x -o eth0 -j DROP"},
		v1alpha1.From: {"INPUT/x -i eth0 -j DROP"},
		v1alpha1.Both: {"INPUT/x -i eth0 -j DROP", "OUTPUT/x -o eth0 -j DROP"},
	} {
		if got := slices.Sorted(maps.Keys(directed(maps.Clone(both), direction))); !slices.Equal(got, want) {
			t.Errorf("direction %s: rules %v, want %v", direction, got, want)
		}
	}
}

// Chaos Mesh blocks only IPv4. Pods with IPv6 stay connected, and a healthy Vault would appear to have two active pods.
func TestPodsWithIPv6AreNotPartitioned(t *testing.T) {
	service, slice := apiServer()
	for name, ips := range map[string][]string{"IPv4": {"10.0.0.1"}, "both": {"10.0.0.1", "fd00::1"}, "IPv6": {"fd00::1"}} {
		client := fake.NewClientset(service, slice, daemonAt("n"))
		for _, pod := range []string{"vault-0", "vault-1"} {
			one := &corev1.Pod{ObjectMeta: labelled(pod, nil), Spec: corev1.PodSpec{NodeName: "n"}}
			for _, ip := range ips {
				one.Status.PodIPs = append(one.Status.PodIPs, corev1.PodIP{IP: ip})
			}
			if err := client.Tracker().Add(one); err != nil {
				t.Fatal(err)
			}
		}
		chaos := ctrlfake.NewClientBuilder().WithScheme(chaosScheme(t)).WithInterceptorFuncs(settling).Build()
		env := &Env{Client: client, Chaos: chaos, Namespace: "vault", Container: "vault", RunID: "r"}
		for _, f := range []Fault{
			&ZonePartition{Env: env, Zone: "a", Inside: []string{"vault-0"}, Outside: []string{"vault-1"}, Duration: time.Minute},
			&ZoneLoss{Env: env, Zone: "a", Pods: []string{"vault-0"}, Duration: time.Minute},
			&QuorumLoss{Env: env, Pods: []string{"vault-0", "vault-1"}, Duration: time.Minute},
			&APIPartition{Env: env, Pods: []string{"vault-0"}, Duration: time.Minute},
		} {
			_, err := f.Inject(t.Context())
			if name == "IPv4" && err != nil {
				t.Errorf("%s of pods with %s: %v", f.Kind(), name, err)
			}
			if name != "IPv4" && (!errors.Is(err, ErrUnavailable) || !strings.Contains(err.Error(), "fd00::1")) {
				t.Errorf("%s of pods with %s: %v, want ErrUnavailable", f.Kind(), name, err)
			}
		}
		var list v1alpha1.NetworkChaosList
		if err := chaos.List(t.Context(), &list); err != nil || name != "IPv4" && len(list.Items) > 0 {
			t.Errorf("pods with %s: %d objects were made (%v), want none", name, len(list.Items), err)
		}
	}
}

// Without a zone, a single pod is partitioned, and Kind reflects that.
func TestAPartitionWithoutAZone(t *testing.T) {
	chaos := ctrlfake.NewClientBuilder().WithScheme(chaosScheme(t)).WithInterceptorFuncs(settling).Build()
	pod := &corev1.Pod{ObjectMeta: labelled("vault-0", nil), Spec: corev1.PodSpec{NodeName: "n"}}
	f := &ZonePartition{
		Env:    &Env{Client: fake.NewClientset(pod, daemonAt("n")), Chaos: chaos, Namespace: "vault", Container: "vault", RunID: "r"},
		Inside: []string{"vault-0"}, Outside: []string{"vault-1", "vault-2"}, Duration: time.Minute,
	}
	if f.Kind() != "pod-partition" || f.Target() != "vault-0" {
		t.Errorf("it is a %s of %q", f.Kind(), f.Target())
	}
	if _, err := f.Inject(t.Context()); err != nil {
		t.Fatal(err)
	}
	var list v1alpha1.NetworkChaosList
	if err := chaos.List(t.Context(), &list); err != nil || len(list.Items) != 1 || !strings.HasPrefix(list.Items[0].Name, "vaultproof-partition-vault-0-") {
		t.Errorf("created %v (%v), want a partition of vault-0", list.Items, err)
	}
}
