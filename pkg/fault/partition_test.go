package fault

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chaos-mesh/chaos-mesh/api/v1alpha1"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	ctrlfake "sigs.k8s.io/controller-runtime/pkg/client/fake"
)

// threePods returns a client with a daemon, and with the pods vault-0 to vault-2 at 10.0.0.10 to 10.0.0.12.
func threePods() *fake.Clientset {
	objects := []runtime.Object{daemonAt("n")}
	for _, n := range []string{"0", "1", "2"} {
		objects = append(objects, &corev1.Pod{
			ObjectMeta: labelled("vault-"+n, nil), Spec: corev1.PodSpec{NodeName: "n"}, Status: corev1.PodStatus{PodIP: "10.0.0.1" + n},
		})
	}
	return fake.NewClientset(objects...)
}

// The undo must not depend on the nodes outside, and the pods there must keep the API server to update the active label.
func TestAPartitionChangesOnlyThePodsInside(t *testing.T) {
	g := NewWithT(t)
	chaos := ctrlfake.NewClientBuilder().WithScheme(chaosScheme(t)).WithInterceptorFuncs(settling).Build()
	f := &ZonePartition{
		Env:  &Env{Client: threePods(), Chaos: chaos, Namespace: "vault", Container: "vault", RunID: "r"},
		Zone: "a", Inside: []string{"vault-0"}, Outside: []string{"vault-1", "vault-2", "deleted"},
		External: []string{"10.96.0.1"}, Duration: time.Minute,
	}
	injected, err := f.Inject(t.Context())
	g.Expect(err).NotTo(HaveOccurred())
	var list v1alpha1.NetworkChaosList
	g.Expect(chaos.List(t.Context(), &list)).To(Succeed())
	g.Expect(list.Items).To(HaveLen(1))
	spec := list.Items[0].Spec
	g.Expect(spec.Selector.Pods["vault"]).To(ConsistOf("vault-0"))
	g.Expect(spec.Target).To(BeNil())
	g.Expect(spec.ExternalTargets).To(ConsistOf("10.0.0.11", "10.0.0.12", "10.96.0.1"))

	g.Expect(injected.Recover(t.Context())).To(Succeed())
	g.Expect(chaos.List(t.Context(), &list)).To(Succeed())
	g.Expect(list.Items).To(BeEmpty())

	f.Outside, f.External = []string{"deleted"}, nil
	_, err = f.Inject(t.Context())
	g.Expect(err).To(MatchError(ErrUnavailable), "without an address, the partition would also block the clients")
}

// A one-way partition drops either the zone's outbound or its inbound packets.
func TestPartitionInOneDirection(t *testing.T) {
	chaos := ctrlfake.NewClientBuilder().WithScheme(chaosScheme(t)).WithInterceptorFuncs(settling).Build()
	env := &Env{Client: threePods(), Chaos: chaos, Namespace: "vault", Container: "vault", RunID: "r"}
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
	if err := chaos.List(t.Context(), &list); err != nil || len(list.Items) != 1 {
		t.Fatalf("%d objects (%v), want 1", len(list.Items), err)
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
			one.Status.PodIP = ips[0]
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
	f := &ZonePartition{
		Env:    &Env{Client: threePods(), Chaos: chaos, Namespace: "vault", Container: "vault", RunID: "r"},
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
