package supervisor

import (
	"path/filepath"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/bootstrap/internal/control"
)

func TestARecoveryLeavesOneCopy(t *testing.T) {
	f := newFake(t)
	f.write(dataDir+"/raft/raft.db", "log")
	copies := f.path(dataDir, "before-recovery-*", "vault.db")

	f.recoverQuorum(t.Context())
	f.Expect(f.log.String()).To(ContainSubstring("the request has ended"))
	f.Expect(filepath.Glob(copies)).To(BeEmpty(), "after a request that ended during the copy")

	f.Expect(f.control.RequestRecovery()).To(Succeed())
	f.Expect(f.prepare(t.Context())).To(Succeed())
	f.Expect(filepath.Glob(copies)).To(HaveLen(1))
	f.Expect(f.control.RequestRecovery()).To(Succeed())
	f.Expect(f.control.RecoveryRequested()).To(BeFalse(), "during a recovery")

	// A new pod has no state.
	f.update(func(s *control.State) { *s = control.State{} })
	f.Expect(f.prepare(t.Context())).To(Succeed())
	f.Expect(f.control.State().Recovering).To(BeTrue())
}
