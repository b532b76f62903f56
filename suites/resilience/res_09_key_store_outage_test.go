package resilience

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func TestCheckOutageBehavior(t *testing.T) {
	sealed := target.SealObservation{Status: &api.SealStatusResponse{Initialized: true, Sealed: true}}
	open := target.SealObservation{Status: &api.SealStatusResponse{Initialized: true}}
	empty := target.SealObservation{Status: &api.SealStatusResponse{Sealed: true}}
	silent := target.SealObservation{Err: errors.New("refused")}
	good := func(edit func(*outageObservation)) outageObservation {
		w := outageObservation{pod: "vault-1", mode: "deny", samples: []target.SealObservation{sealed, silent, sealed}, calls: 40, pods: 3, span: 15 * time.Second}
		edit(&w)
		return w
	}
	for name, c := range map[string]struct {
		w    outageObservation
		want string
	}{
		"patient":                    {good(func(*outageObservation) {}), ""},
		"at the limit":               {good(func(w *outageObservation) { w.calls = 50 }), ""},
		"above it":                   {good(func(w *outageObservation) { w.calls = 51 }), "51 calls in 15s (204 per minute); want at most 200"},
		"polls":                      {good(func(w *outageObservation) { w.calls = 3000 }), "3000 calls"},
		"one pod has the full quota": {good(func(w *outageObservation) { w.calls, w.pods = 150, 1 }), ""},
		"unsealed":                   {good(func(w *outageObservation) { w.samples = append(w.samples, open) }), "did not stay initialized and sealed"},
		"lost its data":              {good(func(w *outageObservation) { w.samples = append(w.samples, empty) }), "initialized=false"},
		"Ready all the same":         {good(func(w *outageObservation) { w.ready = true }), "was Ready although sealed"},
	} {
		err := mismatch(c.w, staySealedWithinQuota())
		testutil.WantError(t, name, err, c.want)
	}
	if n := (outageObservation{samples: []target.SealObservation{silent}}).responses(); n != 0 {
		t.Errorf("silence counts as %d responses", n)
	}
}

func TestPollsOfOtherPodsDoNotCountAgainstTheRestartedPod(t *testing.T) {
	ring := &keys.Ring{Prefix: "vault"}
	calls := func(n int, principal, secret string) []fault.CustodyCall {
		return slices.Repeat([]fault.CustodyCall{{Principal: principal, Secret: secret}}, n)
	}
	w := outageObservation{pods: 3}
	w.count(slices.Concat(
		calls(40, "vault/vault", ring.Share(0)), calls(18, "vault/vault", ring.ClaimID()), calls(9, "ci/runner", ring.Root()),
	), "vault/vault", ring)
	if w.calls != 46 {
		t.Errorf("%d calls count, want the 40 reads of a key and a third of the 18 polls", w.calls)
	}
}

func TestRecovered(t *testing.T) {
	if err := mismatch(11*time.Second, unsealWithin("vault-1", "deny", 11*time.Second)); err != nil {
		t.Error(err)
	}
	if mismatch(11001*time.Millisecond, unsealWithin("vault-1", "deny", 11*time.Second)) == nil {
		t.Error("over the budget passes")
	}
}

func TestCheckRetry(t *testing.T) {
	if err := mismatch(10*time.Second, retryWithin("vault-1", "quota", 11*time.Second)); err != nil {
		t.Error(err)
	}
	if err := mismatch(12*time.Second, retryWithin("vault-1", "quota", 11*time.Second)); err == nil || !strings.Contains(err.Error(), "retried 12s after") {
		t.Errorf("a sidecar that gave up for a while: %v", err)
	}
}
