package vaultcopy

import (
	"errors"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade"
)

func TestARehearsalWithoutKeysIsInconclusiveUnlessAccepted(t *testing.T) {
	for name, c := range map[string]struct {
		check, until string
		want         upgrade.Answer
	}{
		"accepted":        {upgrade.RehearseKeysID, "2999-01-01", upgrade.Go},
		"expired":         {upgrade.RehearseKeysID, "2020-01-01", upgrade.Unsure},
		"another finding": {upgrade.RehearseNewID, "2999-01-01", upgrade.Unsure},
	} {
		g, r := NewWithT(t), &Result{started: time.Now()}
		r.Accept([]report.Acceptance{{Check: c.check, Until: c.until}})
		r.OmitRootProbes(errors.New("no keys"))
		g.Expect(r.finish().Answer).To(Equal(c.want), name)
		g.Expect(r.Report(report.Target{}).Verdict).To(Equal(c.want.Verdict()), name)
	}
}
