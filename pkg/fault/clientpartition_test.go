package fault

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chaos-mesh/chaos-mesh/api/v1alpha1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes/fake"
	ctrlfake "sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

func clientPod(namespace, name, ip string) corev1.Pod {
	return corev1.Pod{
		Namespace: namespace, Name: name, Labels: map[string]string{"client": "vault"},
		Spec:   corev1.PodSpec{NodeName: "n"},
		Status: corev1.PodStatus{Phase: corev1.PodRunning, PodIPs: []corev1.PodIP{{IP: ip}}},
	}
}

// Blocking a Vault pod would partition peers, and blocking a node's address would block the kubelet.
func TestClientAddresses(t *testing.T) {
	vault, host, over := clientPod("vault", "vault-0", "10.0.0.1"), clientPod("x", "host", "172.18.0.3"), clientPod("x", "over", "10.0.0.9")
	host.Spec.HostNetwork = true
	over.Status.Phase = corev1.PodSucceeded
	pods := []corev1.Pod{clientPod("b", "prober", "10.0.0.7"), vault, host, over, clientPod("a", "proxy", "10.0.0.5")}
	got := clientAddresses(pods, "vault", []string{"vault-0"})
	if want := []string{"10.0.0.5", "10.0.0.7"}; !slices.Equal(got, want) {
		t.Errorf("addresses %v, want %v", got, want)
	}
}

func TestClientPartitionDoesNotBlockPeers(t *testing.T) {
	fastSettling(t)
	prober := clientPod("b", "prober", "10.0.0.7")
	vault := &corev1.Pod{ObjectMeta: labelled("vault-0", nil), Spec: corev1.PodSpec{NodeName: "n"}}
	chaos := ctrlfake.NewClientBuilder().WithScheme(chaosScheme(t)).WithInterceptorFuncs(settling).Build()
	env := &Env{Client: fake.NewClientset(vault, &prober, daemonAt("n")), Chaos: chaos, Namespace: "vault", RunID: "r"}
	cut, err := (&ClientPartition{Env: env, Pods: []string{"vault-0"}, Clients: "client=vault", Duration: time.Minute}).Inject(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	var list v1alpha1.NetworkChaosList
	if err := chaos.List(t.Context(), &list); err != nil || len(list.Items) != 1 {
		t.Fatalf("%d objects (%v), want 1", len(list.Items), err)
	}
	spec := list.Items[0].Spec
	if spec.Target != nil {
		t.Errorf("Target = %v, want nil", spec.Target)
	}
	if want := []string{"10.0.0.7"}; !slices.Equal(spec.ExternalTargets, want) {
		t.Errorf("ExternalTargets = %v, want %v", spec.ExternalTargets, want)
	}
	if got := *spec.Duration; got != "1m0s" {
		t.Errorf("Duration = %q, want 1m0s", got)
	}
	if err := cut.Recover(t.Context()); err != nil {
		t.Fatal(err)
	}

	_, err = (&ClientPartition{Env: env, Pods: []string{"vault-0"}, Clients: "client=missing"}).Inject(t.Context())
	if !errors.Is(err, ErrUnavailable) || !strings.Contains(err.Error(), "none of the 0 pods with client=missing") {
		t.Errorf("without clients: %v", err)
	}
}

// The witness is the drop counter in the Vault pod's kernel, not Chaos Mesh's status.
func TestClientPartitionIsWitnessedByDroppedPackets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		prober := clientPod("b", "prober", "10.0.0.7")
		dropped, grows := 7, 1
		env := aCluster(t, func(string, kube.Command) (string, error) {
			dropped += grows
			return strings.Replace(saved, "[7:420]", fmt.Sprintf("[%d:420]", dropped), 1), nil
		}, &prober)
		f := &ClientPartition{Env: env, Pods: []string{"vault-0"}, Clients: "client=vault", Duration: time.Minute}
		mustHit(t, f, env, "in the network namespace of pod vault-0 rule")
		grows = 0
		mustMiss(t, f, 4*pollEvery)
	})
}
