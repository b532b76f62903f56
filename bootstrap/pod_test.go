package main

import (
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/status"
	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// TestHold checks that a hold keeps a real Vault sealed across sidecar and Vault restarts and an API server outage.
func TestHold(t *testing.T) {
	testprogram.Vault(t)
	api := newKubeAPI(t)
	r := newRig(t, 1)
	p := r.pods[0]
	p.extra = []string{"-kube-token-file", api.token, "-fence=false"}
	p.startVault()
	p.startSidecar()
	p.await("serving", settle, serves)
	held := func(s status.Status) bool { return s.State == "held" && s.Sealed && !s.Ready }
	stays := func(what string) {
		t.Helper()
		if testutil.Within(3*time.Second, func() bool { s, err := p.Client("").Sys().SealStatus(); return err == nil && !s.Sealed }) {
			t.Fatalf("%s: it was unsealed", what)
		}
	}

	api.hold(p.Name, "incident 7", true)
	must(t, p.Client(r.secret(r.Ring.Root())).Sys().Seal())
	s := p.await("held", settle, held)
	if !strings.Contains(s.Why, "incident 7") || !strings.Contains(s.Why, "kubectl --context CONTEXT -n vault annotate pod vault-0 vaultproof.dev/hold-") || s.Hold != "incident 7" {
		t.Errorf("hold %q, why %q; want the reason and how to end it", s.Hold, s.Why)
	}
	stays("sealed on purpose")
	p.Kill()
	p.await("silent", settle, func(s status.Status) bool { return !s.Answers })
	p.startVault()
	p.await("held", settle, held)
	stays("Vault was restarted")
	api.fails(true)
	stays("the API server is down")
	api.fails(false)
	must(t, p.stop())
	p.startSidecar()
	p.await("held", settle, held)
	stays("the sidecar was restarted")

	begin := time.Now()
	api.hold(p.Name, "", false)
	p.await("serving", settle, serves)
	t.Logf("serving %s after the hold ended", time.Since(begin).Round(time.Millisecond))
}

// The sidecar wipes a Vault that was never unsealed without manual intervention.
func TestRebuildDeletesItsPod(t *testing.T) {
	testprogram.Vault(t)
	binary := testprogram.Build(t, ".", "failpoints")
	api := newKubeAPI(t)
	r := newRig(t, 1)
	p := r.pods[0]
	p.extra = []string{"-kube-token-file", api.token, "-fence=false", "-keep-root-token=false"}
	p.startVault()
	crash(t, p, binary, "after-add-vault-unseal-share-4") // all shares stored, the root token lost
	deleted := make(chan struct{})
	api.deletes = func(string) { close(deleted) }
	p.startSidecar()
	select {
	case <-deleted:
	case <-time.After(settle):
		t.Fatalf("the pod was not deleted; log:\n%s", p.log.String())
	}
	// The StatefulSet recreates the pod.
	must(t, p.stop())
	p.Kill()
	p.startVault()
	p.startSidecar()
	p.await("serving", settle, serves)
	for _, want := range []string{"never unsealed", "holds no data", "deleting this pod"} {
		if !strings.Contains(p.log.String(), want) {
			t.Errorf("the log does not contain %q", want)
		}
	}
	complete(t, p)
}
