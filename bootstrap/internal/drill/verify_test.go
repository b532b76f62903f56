package drill

import (
	"bytes"
	"os"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/bootstrap/internal/restore"
	"github.com/vaultproof/vaultproof/bootstrap/objectstore"
	"github.com/vaultproof/vaultproof/bootstrap/snapshot"
	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
)

// passed is what the restore runbook searches for.
const passed = "drill passed"

func TestVerifyOneSnapshot(t *testing.T) {
	t.Parallel()
	g, s := NewWithT(t), newScene(t, func(*api.Client) {})
	content, err := os.ReadFile(s.Path("snapshots/" + s.taken.Name))
	must(t, err)
	foreign, err := os.ReadFile("testdata/86b15dfc/snapshots/vault-20270104T172751Z-56-4a0399df.snap")
	must(t, err)
	must(t, s.store.Put(t.Context(), "corrupt.snap", bytes.NewReader(content[:len(content)/2])))
	must(t, s.store.Put(t.Context(), "foreign.snap", bytes.NewReader(foreign)))
	recent := snapshot.Drill{Snapshot: s.taken.Name, At: time.Now().UTC(), Restored: s.taken.Name}
	must(t, recent.Write(t.Context(), s.store))

	g.Expect(s.drill().verify(t.Context(), "missing.snap")).To(MatchError(objectstore.ErrNotFound))
	g.Expect(s.drill().verify(t.Context(), "corrupt.snap")).To(MatchError(snapshot.ErrBad))
	g.Expect(s.drill().verify(t.Context(), "foreign.snap")).To(MatchError(ContainSubstring("unsealing the restored Vault")))
	rolledBack := s.drill()
	rolledBack.program = testprogram.OldVault(t)
	g.Expect(rolledBack.verify(t.Context(), s.taken.Name)).To(MatchError(restore.ErrVersion))
	g.Expect(s.log.String()).NotTo(ContainSubstring(passed))

	ofRestoredVault := snapshot.Name(time.Now(), 99, snapshot.Series(s.cluster, "vault@0a1b2c3d", nil))
	for _, name := range []string{"manual.snap", ofRestoredVault} {
		must(t, s.store.Put(t.Context(), name, bytes.NewReader(content)))
		g.Expect(s.drill().verify(t.Context(), name)).To(Succeed())
		g.Expect(s.log.String()).To(MatchRegexp(passed + ".*" + name))
	}
	g.Expect(s.outcome(t)).To(Equal(recent))
}
