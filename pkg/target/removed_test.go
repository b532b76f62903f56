package target

import (
	"context"
	"fmt"
	"net"
	"os"
	"strings"
	"testing"

	"github.com/hashicorp/vault/api"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/pkg/testkit/testvault"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
)

func TestRemovedPodIsNotJustSealed(t *testing.T) {
	t.Parallel()
	host := testvault.NewHost(t)
	first, second := host.Server("vault-0"), host.Server("vault-1")
	first.Configure("")
	first.Start()
	leader := first.Initialize()
	second.Configure("", first)
	second.Start()
	unseal := func() (*api.SealStatusResponse, error) {
		return vaultclient.Unseal(t.Context(), second.Client("").Sys(), leader.Keys.KeysB64[:testvault.Threshold])
	}
	testutil.Eventually(t, "vault-1 joins", func() bool {
		status, err := unseal()
		return err == nil && !status.Sealed
	})

	ca, err := os.ReadFile(leader.CAFile)
	testutil.Must(t, err)
	vault := &Target{Replicas: 1, CA: ca, ServerName: "localhost", dial: func(ctx context.Context, _ string, _ int) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", second.Listen)
	}}
	pod := corev1.Pod{Name: "vault-1"}
	_, err = leader.Root().Logical().Write("sys/storage/raft/remove-peer", map[string]any{"server_id": "vault-1"})
	testutil.Must(t, err)
	// Vault reports its removal before it has stored it, and seals itself afterward.
	testutil.Eventually(t, "vault-1 notices its removal", func() bool {
		state := vault.podState(t.Context(), pod)
		return state.Removed && state.Sealed
	})
	second.Kill()
	second.Start()

	state := vault.podState(t.Context(), pod)
	if err := vault.Healthy([]PodState{state}); !state.Sealed || !strings.Contains(fmt.Sprint(err), "was removed from the Raft cluster") {
		t.Errorf("after a restart, sealed is %t, and the problem is: %v", state.Sealed, err)
	}
}
