package vaultcopy

import (
	"errors"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/report"
)

func TestARehearsalWithoutKeysIsInconclusiveUnlessAccepted(t *testing.T) {
	for name, c := range map[string]struct {
		check, until string
		want         report.Answer
	}{
		"accepted":        {report.RehearseKeysID, "2999-01-01", report.Go},
		"expired":         {report.RehearseKeysID, "2020-01-01", report.CannotTell},
		"another finding": {report.RehearseNewID, "2999-01-01", report.CannotTell},
	} {
		g, r := NewWithT(t), &Result{started: time.Now()}
		r.Accept([]report.Acceptance{{Check: c.check, Until: c.until}})
		r.OmitRootProbes(errors.New("no keys"))
		g.Expect(r.Report().Answer()).To(Equal(c.want), name)
	}
}
