package stack

import (
	"strings"
	"testing"
	"time"

	"github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/base/child"
)

func TestSidecarCanReloadRaftsTimeouts(t *testing.T) {
	t.Parallel()
	g := gomega.NewWithT(t)
	p := startPodVault(t)
	g.Expect(p.awaitServedAny(time.Minute)).To(gomega.BeTrue(), "Vault does not listen")
	p.open()
	reloads := func() int {
		return strings.Count(child.Tail(p.Path("log"), 1<<20), "reloaded raft config")
	}
	for range 2 { // Vault can be sealed and unsealed without a restart
		before := reloads()
		g.Expect(p.Control().Reload()).To(gomega.Succeed())
		g.Eventually(reloads, time.Minute, 50*time.Millisecond).Should(gomega.BeNumerically(">", before))
	}
}
