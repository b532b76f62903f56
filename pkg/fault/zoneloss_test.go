package fault

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chaos-mesh/chaos-mesh/api/v1alpha1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes/fake"
	ctrlfake "sigs.k8s.io/controller-runtime/pkg/client/fake"
)

func podWith(namespace, name string, labels map[string]string) corev1.Pod {
	return corev1.Pod{Namespace: namespace, Name: name, Labels: labels, Spec: corev1.PodSpec{NodeName: "a1"}}
}

// A zone may also contain DNS, other teams' pods, this run's prober, and the Chaos Mesh controller that ends the fault.
func TestZoneLossAffectsOnlyVaultPods(t *testing.T) {
	fastSettling(t)
	chaos := ctrlfake.NewClientBuilder().WithScheme(chaosScheme(t)).WithInterceptorFuncs(settling).Build()
	vault, neighbour, dns := podWith("vault", "vault-0", nil), podWith("vault", "injector", nil), podWith("kube-system", "coredns", nil)
	prober := podWith("probes", "prober", map[string]string{runLabel: "r"})
	controller := podWith("chaos-mesh", "controller", map[string]string{"app.kubernetes.io/component": "controller-manager"})
	client := fake.NewClientset(&vault, &neighbour, &dns, &prober, &controller, daemonAt("a1"),
		&corev1.Node{Name: "a1", Labels: map[string]string{"topology.kubernetes.io/zone": "a"}})
	env := &Env{Client: client, Chaos: chaos, Namespace: "vault", RunID: "r"}
	hit, err := (&ZoneLoss{Env: env, Zone: "a", Pods: []string{"vault-0"}, Duration: time.Minute}).Inject(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	var list v1alpha1.NetworkChaosList
	if err := chaos.List(t.Context(), &list); err != nil || len(list.Items) != 1 {
		t.Fatalf("%d objects (%v), want 1", len(list.Items), err)
	}
	spec := list.Items[0].Spec
	if want := map[string][]string{"vault": {"vault-0"}}; !maps.EqualFunc(spec.Selector.Pods, want, slices.Equal) {
		t.Errorf("cut off are %v, want %v", spec.Selector.Pods, want)
	}
	if spec.Target != nil {
		t.Errorf("Target = %v, want nil", spec.Target)
	}
	if spec.ExternalTargets != nil {
		t.Errorf("ExternalTargets = %v, want nil", spec.ExternalTargets)
	}
	if got := spec.Direction; got != v1alpha1.Both {
		t.Errorf("Direction = %v, want %v", got, v1alpha1.Both)
	}
	if err := hit.Recover(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, err := (&ZoneLoss{Env: env, Zone: "b"}).Inject(t.Context()); !errors.Is(err, ErrUnavailable) {
		t.Errorf("a zone without Vault: %v, want ErrUnavailable", err)
	}
}

// Partitioning a host network pod would make its node unreachable, so the fault could not be undone.
func TestNodeIsNotPartitionedWithItsPod(t *testing.T) {
	vault := podWith("vault", "vault-0", nil)
	vault.Spec.HostNetwork = true
	env := &Env{Client: fake.NewClientset(&vault, daemonAt("a1")), Namespace: "vault", RunID: "r"}
	_, err := (&ZoneLoss{Env: env, Zone: "a", Pods: []string{"vault-0"}, Duration: time.Minute}).Inject(t.Context())
	if !errors.Is(err, ErrUnavailable) || !strings.Contains(err.Error(), "uses the host network") {
		t.Errorf("%v, want ErrUnavailable", err)
	}
}
