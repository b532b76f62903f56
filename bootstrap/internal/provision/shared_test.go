package provision

import (
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager"
)

// A restored Vault and its original store their tokens in the same secrets.
func TestTokensOfAnotherDeploymentAreKept(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.Holder = keys.Holder("vault-0", "vault", "00000001")
	restored := keys.Holder("vault-0", "vault", "00000002")
	_, err := r.Ring.Take(t.Context(), r.Holder, time.Now())
	must(t, err)
	r.ensure()
	_, err = r.Ring.Sign(t.Context(), keys.Claim{Holder: restored, Phase: keys.Stored, Restored: true})
	must(t, err)
	for _, id := range []string{r.Ring.Root(), r.Ring.Provisioner()} {
		must(t, r.Ring.Put(t.Context(), id, []byte("hvs.valid-in-the-restored-vault")))
	}
	wantStates := func(id, want string) {
		t.Helper()
		if got := r.states(id); got != want {
			t.Errorf("the versions of %s are %q, want %q", id, got, want)
		}
	}

	r.ensure()
	wantStates(r.Ring.Root(), "destroyed enabled")
	wantStates(r.Ring.Provisioner(), "enabled enabled enabled")

	must(t, r.Ring.Leave(t.Context(), restored, time.Now()))
	r.ensure()
	wantStates(r.Ring.Root(), "destroyed destroyed")
	wantStates(r.Ring.Provisioner(), "disabled disabled enabled")
}

func TestTokensAreReplacedOnlyAfterARegionOutage(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	_, err := r.Ring.Take(t.Context(), keys.Holder("vault-0", "vault", "00000001"), time.Now())
	must(t, err)
	r.ensure()
	r.Holder, r.MaxAge = keys.Holder("vault-0", "vault", "00000002"), time.Nanosecond

	// The claim is readable, but this restored Vault cannot add itself.
	r.custody.Fault(secretmanager.Fault{Mode: secretmanager.FaultRegionDown, Region: "first"})
	during := r.ensure("until the key store recovers")
	if strings.Contains(during.Reservation, "could not be rotated") {
		t.Errorf("a token was created that cannot be stored: %s", during.Reservation)
	}
	if during.RenewIn > recheckInterval {
		t.Errorf("the next pass is in %s, want at most %s", during.RenewIn, recheckInterval)
	}

	r.custody.Heal()
	r.ensure()
	if got := r.states(r.Ring.Provisioner()); got != "enabled enabled" {
		t.Errorf("the versions of the provisioner token are %q, want the original's and a new one", got)
	}
}
