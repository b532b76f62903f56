package takeover

import (
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/bootstrap/internal/storage"
	"github.com/vaultproof/vaultproof/bootstrap/keys"
)

func TestATakeOverEndsASupersessionWhoseClaimWasDeleted(t *testing.T) {
	const successor = "vault@0000000b"
	g, user := NewWithT(t), keys.User{Holder: "vault-0.vault@0000000a"}
	dir, err := storage.Open(t.TempDir())
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(writeNote(dir, storage.Superseded, keys.Supersession{By: successor, Version: 2})).To(Succeed())

	g.Expect(Begin(user, Claim{}, dir, keys.Request{Named: []string{"vault@0000000c"}})).To(Succeed())
	g.Expect(withNotes(user, dir).Standing(nil).SupersededBy).To(Equal(successor))
	g.Expect(Begin(user, Claim{}, dir, keys.Request{Named: []string{successor}})).To(Succeed())
	g.Expect(withNotes(user, dir).Standing(nil).SupersededBy).To(BeEmpty())
}
