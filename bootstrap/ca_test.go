package main

import (
	"os"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/base/issuer"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// Vault reads the CA of retry_join only when it starts, and not on SIGHUP.
func TestEmptyVaultJoinsAfterTheCAIsReplaced(t *testing.T) {
	parallel(t)
	r := newPeers(t, 2, false)
	leader, empty := r.pods[0], r.pods[1]
	leader.startVault()
	leader.startSidecar()
	leader.await("provisioned", settle, provisioned)
	leader.Kill()
	empty.startVault()
	empty.startSidecar()
	empty.await("waiting", settle, explains("waiting"))

	restarted := empty.restartOnce()
	r.replaceCA()
	leader.startVault()
	restarted()
	empty.await("ready", settle, ready)

	// Vaults with data keep running.
	r.replaceCA()
	if testutil.Within(8*time.Second, func() bool { return leader.Process().Exited() || empty.Process().Exited() }) {
		t.Error("a Vault with data was restarted")
	}
}

// replaceCA issues the certificate from a new CA, and keeps trusting the old ones.
func (r *rig) replaceCA() {
	ca, err := issuer.NewCA("next", time.Hour)
	must(r.T, err)
	pair, err := ca.Server("vault", []string{"localhost", "127.0.0.1"}, time.Hour)
	must(r.T, err)
	old, err := os.ReadFile(r.Path("ca.crt"))
	must(r.T, err)
	r.Roots.AppendCertsFromPEM(ca.PEM())
	r.File("ca.crt", append(ca.PEM(), old...))
	r.File("tls.key", pair.Key)
	r.File("tls.crt", pair.Cert)
}
