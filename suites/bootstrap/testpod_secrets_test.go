package bootstrap

import (
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager/secretmanagertest"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func TestTestPodDeletesOnlyTheSecretsOfTestPods(t *testing.T) {
	const run, killed, early, running, lookalike = "20260102t030405-0001", "20260102t030405-0002", "20260102t030405-0003",
		"20260102t030405-0004", "20260102t030405-0005"
	h := secretmanagertest.Start(t)
	store := h.Operator()
	initialize := func(prefix, pod string) {
		ring := &keys.Ring{Store: store, Prefix: prefix}
		_, err := ring.Take(t.Context(), keys.Holder(pod, "vault", "0a1b2c3d"), time.Now())
		testutil.Must(t, err)
		testutil.Must(t, ring.Put(t.Context(), ring.Share(0), []byte("unseal key")))
	}
	initialize("vault", "vault-0")
	initialize("vault-twin", "vault-0")
	initialize("vault-twin-eu", "vault-0")
	initialize("vault-twin-"+lookalike+"-boot-02", "vault-0")
	initialize("vault-twin-"+run+"-boot-02", "vaultproof-boot-02-"+run+"-0")
	initialize("vault-twin-"+running+"-boot-14", "vaultproof-boot-14-"+running+"-0")
	want, err := store.List(t.Context())
	testutil.Must(t, err)
	initialize("vault-twin-"+run+"-boot-14", "vaultproof-boot-14-"+run+"-0")
	initialize("vault-twin-"+killed+"-boot-14", "vaultproof-boot-14-"+killed+"-0")
	testutil.Must(t, store.Create(t.Context(), "vault-twin-"+early+"-boot-02-custody-proof"))

	tw, _, _ := stackTestPod(t)
	tw.prefix, tw.run = "vault-twin-"+run+"-boot-14", run
	other := &corev1.Pod{Namespace: "vault", Name: "vaultproof-boot-14-" + running + "-0"}
	client := fake.NewClientset(other)
	tw.target.Client, tw.target.Custody, tw.store = client, store, store
	_, err = tw.helpers().CreatePod(t.Context(), tw.pod)
	testutil.Must(t, err)
	h.Fault(secretmanager.Fault{Mode: secretmanager.FaultDeny, Method: "DeleteSecret"})
	testutil.WantError(t, "without permission", tw.remove(t.Context()), "deleting the secrets of a test pod")
	h.Heal()
	testutil.Must(t, tw.remove(t.Context()))

	got, err := store.List(t.Context())
	testutil.Must(t, err)
	if !slices.Equal(got, want) {
		t.Errorf("the key store has %q, want %q", got, want)
	}
	pods, err := client.CoreV1().Pods("vault").List(t.Context(), metav1.ListOptions{})
	testutil.Must(t, err)
	if len(pods.Items) != 1 {
		t.Errorf("%d pods are left, want only the other run's", len(pods.Items))
	}
}
