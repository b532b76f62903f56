package run

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/onsi/ginkgo/v2"
	"github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/promisecheck"
	"github.com/vaultproof/vaultproof/pkg/record/history"
	"github.com/vaultproof/vaultproof/pkg/report"
)

func TestASlowUndoAfterAnInterruptKeepsTheFailure(t *testing.T) {
	for want, conclude := range map[report.Status]func(*conformance.Case, error) error{
		report.Failed:       (*conformance.Case).Proven,
		report.Inconclusive: func(_ *conformance.Case, err error) error { return err },
	} {
		synctest.Test(t, func(t *testing.T) {
			withCatalogue(t)
			s := newTestRun(t)
			ctx, interrupt := context.WithCancel(t.Context())
			c := checkOf("RES-01", conformance.Disturbs, func(_ ginkgo.SpecContext, r *conformance.Case) error {
				interrupt()
				time.Sleep(2 * stopTimeout)
				return conclude(r, errors.New("the first trial was over its budget"))
			})
			c.Kind = conformance.Chaos
			s.checker.runDetached(ctx, c, func(context.Context, registered, *conformance.Case) error { return nil }, s.checker.keep)
			s.mustEnd(t, "RES-01", report.Inconclusive, "did not stop")
			time.Sleep(2 * stopTimeout)
			s.mustEnd(t, "RES-01", want, "")
		})
	}
}

func TestTheHistoryOfAnInterruptedRunShowsLostWrites(t *testing.T) {
	write := func(value string, version int) history.Op {
		at := time.Now().UnixNano()
		return history.Op{Kind: history.Write, Key: "k", Value: value, CAS: version - 1, Version: version, Outcome: history.OK, Call: at, Return: at + 1}
	}
	unread, older := history.Final{Unread: "Vault is sealed"}, history.Final{Registers: map[string]history.State{"k": {Version: 1, Value: "a"}}}
	for name, c := range map[string]struct {
		ops   []history.Op
		final history.Final
		want  report.PromiseStatus
	}{
		"missing at the end":       {[]history.Op{write("a", 1), write("b", 2)}, older, report.Violated},
		"overwritten":              {[]history.Op{write("a", 1), write("b", 1)}, unread, report.Violated},
		"no final state, no proof": {[]history.Op{write("a", 1), write("b", 2)}, unread, report.NotVerified},
	} {
		rec := newTestRun(t).recorder
		rec.evaluateHistory(t.Context(), c.ops, c.final)
		gomega.NewWithT(t).Expect(promisecheck.Promises(nil, rec.history.Load())).To(gomega.ContainElement(
			gomega.And(gomega.HaveField("Name", report.Writes), gomega.HaveField("Status", c.want))), name)
	}
}
