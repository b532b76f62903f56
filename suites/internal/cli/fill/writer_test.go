package fill

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/deploy/audit"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/testkit/testvault"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/size"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

func TestFillAddsOnlyWhatIsMissing(t *testing.T) {
	t.Parallel()
	g, ctx, vault := NewWithT(t), t.Context(), testvault.Start(t)
	root := vault.Root()
	small := mustParse(t, "pki=1,policies=5,entities=3,leases=4,data=0.2MB")
	large := mustParse(t, strings.Join(mountTypes, "=2,")+"=2,policies=9,entities=5,aliases=12,groups=2,leases=10,data=1MiB")
	for _, p := range []*Plan{small, large, small, large} {
		w := &writer{plan: p, client: root, log: slog.New(slog.DiscardHandler)}
		g.Expect(w.write(ctx)).To(Succeed())
	}
	g.Expect(walk.Keys(ctx, root, size.FillMount)).To(HaveLen(16))
	// The root token has no lease.
	g.Eventually(func() report.Size { return size.Read(ctx, root) }, time.Minute, time.Second).Should(Equal(report.Size{
		Mounts: large.Mounts, Synthetic: large.Synthetic,
		Counts: map[report.Quantity]int64{
			report.Policies: 9, report.Entities: 5, report.Aliases: 12, report.Groups: 2, report.Tokens: 10, report.Leases: 9,
		},
	}))

	auditor, err := target.MakeToken(ctx, root, "auditor", audit.Policy, "1h")
	g.Expect(err).NotTo(HaveOccurred())
	audited := size.Read(ctx, vault.Client(auditor.ClientToken))
	g.Expect(audited.Mounts).To(Equal(large.Mounts))
	g.Expect(audited.Unknown()).To(ConsistOf("policies", "entities", "aliases", "groups", "data"))
}
