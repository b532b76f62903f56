package restore

import (
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
)

func TestASnapshotOfAnotherVersion(t *testing.T) {
	t.Parallel()
	const original = "vault@0000000a"
	g, r := NewWithT(t), newRig(t, 1)
	p, current := r.pods[0], r.pods[0].Binary
	replaceWith := func(binary string) {
		p.stopSidecar()
		p.Kill()
		p.empty()
		p.Binary = binary
		p.startVault()
		p.startSidecar()
		p.await("empty-keys-exist")
	}
	p.Binary = testprogram.OldVault(t)
	store, older := r.loseData(t)
	must(t, r.Operator().Delete(t.Context(), r.Ring.ClaimID()))
	_, err := r.Ring.Sign(t.Context(), keys.Claim{Holder: "vault-0." + original, Phase: keys.Stored})
	must(t, err)
	replaceWith(current)

	elsewhere := attempt(r, store, older.Name)
	elsewhere.user, elsewhere.named = keys.User{Ring: r.Ring, Holder: "vault-0.vault@0000000b"}, []string{original}
	err = elsewhere.run(t.Context())
	g.Expect(err).To(MatchError(ErrVersion))
	g.Expect(err).To(MatchError(MatchRegexp("`vaultVersion: 1\\.21\\.\\d+`.*`--upgrade`")))

	inPlace := attempt(r, store, older.Name)
	inPlace.user = keys.User{Ring: r.Ring, Holder: "vault-0." + original}
	must(t, inPlace.run(t.Context()))
	p.await("open-active")
	newer := take(t, r, p, store)

	replaceWith(testprogram.OldVault(t))
	rollback := attempt(r, store, newer.Name)
	rollback.upgrade = true
	err = rollback.run(t.Context())
	g.Expect(err).To(MatchError(ErrVersion))
	g.Expect(err).To(MatchError(ContainSubstring("`vaultVersion: 2.")))
	g.Expect(p.Client("").Sys().InitStatus()).To(BeFalse())
}
