package degraded

import (
	"log/slog"
	"strings"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/bootstrap/internal/control"
)

func TestEachReasonToPostponeAMoveIsLoggedOnce(t *testing.T) {
	g, r := NewWithT(t), newRig(t)
	var log strings.Builder
	r.Log = slog.New(slog.NewTextHandler(&log, nil))
	g.Expect(r.Control.SetRole(true)).To(BeFalse())
	r.Control.Loaded()
	for range 2 {
		r.investigate(t.Context(), false) // the rig's Vault does not report its role, and its supervisor never responds
		r.reportDegraded(decision{stay, symptom(control.BadDisk), "the first obstacle"})
		r.reportDegraded(decision{stay, symptom(control.BadDisk), "the second obstacle"})
	}
	for _, reason := range []string{"did not report within", "the first obstacle", "the second obstacle"} {
		g.Expect(strings.Count(log.String(), reason)).To(Equal(1), log.String())
	}
}
