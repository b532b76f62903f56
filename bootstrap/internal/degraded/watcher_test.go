package degraded

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/bootstrap/internal/control"
	"github.com/vaultproof/vaultproof/bootstrap/status"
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

func TestADefectWithoutALateCommitIsLogged(t *testing.T) {
	for want, snapshot := range map[string]bool{"no commit was late": false, "during a snapshot": true} {
		g, r := NewWithT(t), newRig(t)
		var log strings.Builder
		r.Log, r.TakesSnapshot = slog.New(slog.NewTextHandler(&log, nil)), func() bool { return snapshot }
		g.Expect(r.Control.SetRole(true)).To(BeFalse())
		r.logUnconfirmed(slowCommits, examination{conclusive: true, defect: control.BadDisk, late: true})
		g.Expect(log.String()).To(BeEmpty())
		r.logUnconfirmed("", examination{conclusive: true, defect: control.BadDisk})
		g.Expect(log.String()).To(ContainSubstring(want))
	}
}

// investigateStalledDisk runs one series on a Vault that does not report its role in the examinations that late selects.
func investigateStalledDisk(t *testing.T, late func(n int32) bool) string {
	r := newRig(t)
	var examinations, keyTests atomic.Int32
	r.renew = neverRespond
	r.role = func(out http.ResponseWriter, request *http.Request) {
		if late(examinations.Add(1)) {
			neverRespond(out, request)
			return
		}
		fmt.Fprintf(out, `{"is_self": true, "leader_address": %q}`, ownAddress)
	}
	r.CanUnseal = func(context.Context) error { keyTests.Add(1); return nil }
	r.reportWith(t, fitPeer("vault-1"), fitPeer("vault-2"))
	NewWithT(t).Expect(r.Control.SetRole(true)).To(BeFalse())
	r.Control.Loaded()
	r.Board.UpdateLeadership(func(l *status.Leadership) { l.ServedAt = time.Now() })
	r.investigate(t.Context(), true)
	return fmt.Sprintf("%d examinations, %d key tests, %d moves", examinations.Load(), keyTests.Load(), r.Board.Leadership().Moves)
}

// On a busy machine, other responses can be late too, so each case may need several attempts.
func TestALateReportOfTheRoleRestartsOnlyTheConfirmations(t *testing.T) {
	for want, late := range map[string]func(int32) bool{
		"5 examinations, 1 key tests, 1 moves": func(n int32) bool { return n == 2 },
		"3 examinations, 1 key tests, 0 moves": func(n int32) bool { return n >= 2 },
	} {
		NewWithT(t).Eventually(investigateStalledDisk, "1m").WithArguments(t, late).Should(Equal(want))
	}
}
