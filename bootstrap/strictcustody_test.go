package main

import (
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/status"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager"
)

// Secret Manager denies reads of nonexistent secrets, and only a tenth of the project's 600 reads a minute is left.
func TestFirstStartWithStrictKeyStore(t *testing.T) {
	parallel(t)
	r := newRig(t, 1)
	r.Custody.Fault(
		secretmanager.Fault{Mode: secretmanager.FaultDenyAbsent},
		secretmanager.Fault{Mode: secretmanager.FaultQuota, PerMinute: 60},
	)
	p := r.pods[0]
	p.startVault()
	p.startSidecar()
	p.await("ready", settle, ready)
	p.await("provisioned", settle, func(s status.Status) bool { return s.Provisioned })
	log, err := r.Custody.Admin.AccessLog(t.Context(), time.Time{})
	must(t, err)
	calls := map[string]int{}
	for _, call := range log {
		calls[call.Method]++
	}
	t.Logf("the key store received requests for %v", calls)
}
