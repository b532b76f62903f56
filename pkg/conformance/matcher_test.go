package conformance

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance/outcome"
	"github.com/vaultproof/vaultproof/pkg/report"
)

func TestAssertionsKeepTheirResultAndReason(t *testing.T) {
	r := &Case{Check: good()}
	timeout := errors.New("timeout")
	haveOneLeader := func() OmegaMatcher {
		return Matcher(func(leaders int) error {
			switch {
			case leaders < 0:
				return r.Inconclusive("no response")
			case leaders == 0:
				return errors.New("no leader")
			case leaders > 1:
				return Violation(fmt.Errorf("%d leaders", leaders))
			}
			return nil
		})
	}
	// sequence repeats its last value.
	sequence := func(values ...int) func() int {
		i := -1
		return func() int { i++; return values[min(i, len(values)-1)] }
	}
	for name, c := range map[string]struct {
		assert func(g Gomega)
		status report.Status
		reason string
	}{
		"mismatch":             {func(g Gomega) { g.Expect(0).To(haveOneLeader()) }, report.Failed, "no leader"},
		"no evidence":          {func(g Gomega) { g.Expect(-1).To(haveOneLeader()) }, report.Inconclusive, "no response"},
		"no evidence, negated": {func(g Gomega) { g.Expect(-1).To(Not(haveOneLeader())) }, report.Inconclusive, "no response"},
		"wrong type":           {func(g Gomega) { g.Expect("1").To(haveOneLeader()) }, report.Inconclusive, "the matcher expects a int, but got a string"},
		"description":          {func(g Gomega) { g.Expect("secret").To(BeEmpty(), Because("100%% leaked")) }, report.Failed, "100% leaked"},
		"precondition":         {func(g Gomega) { g.Expect("").NotTo(BeEmpty(), r.Skip("no ingress")) }, report.Skipped, "no ingress"},
		"misused matcher":      {func(g Gomega) { g.Expect(1).To(BeEmpty(), Because("leaked")) }, report.Inconclusive, "the check cannot evaluate a int with a *matchers.BeEmptyMatcher"},
		"failed request":       {func(g Gomega) { g.Expect(Observe(1, timeout)).To(haveOneLeader()) }, report.Inconclusive, "timeout"},
		"recovery":             {func(g Gomega) { g.Eventually(sequence(-1, 0, 1)).Should(haveOneLeader()) }, report.Passed, ""},
		"no recovery":          {func(g Gomega) { g.Eventually(sequence(-1, 0)).Within(time.Minute).Should(haveOneLeader()) }, report.Failed, "no leader"},
		"violated invariant":   {func(g Gomega) { g.Eventually(sequence(0, 2, 1)).Should(haveOneLeader()) }, report.Failed, "2 leaders"},
		"not consistent":       {func(g Gomega) { g.Consistently(sequence(1, 0, 1)).Should(haveOneLeader()) }, report.Failed, "no leader"},
		"violation in the polled function": {func(g Gomega) {
			next := sequence(0, 1)
			g.Eventually(func() (int, error) { return 1, Violation([]error{errors.New("split brain"), nil}[next()]) }).Should(Equal(1))
		}, report.Failed, "split brain"},
		"violation as the polled value": {func(g Gomega) {
			next := sequence(0, 1)
			g.Eventually(func() error { return Violation([]error{errors.New("split brain"), nil}[next()]) }).Should(Succeed())
		}, report.Failed, "split brain"},
		"nested description": {func(g Gomega) {
			g.Eventually(func(g Gomega) { g.Expect(0).To(Equal(1), Because("sealed")) }).Should(Succeed())
		}, report.Failed, "sealed"},
		"nested violation": {func(g Gomega) {
			next := sequence(0, 2, 1)
			g.Eventually(func(g Gomega) { g.Expect(next()).To(haveOneLeader()) }).Should(Succeed())
		}, report.Failed, "2 leaders"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				if status, reason := outcome.Of(r.Intercept(t.Context(), c.assert)); status != c.status || reason != c.reason {
					t.Errorf("got %s (%q), want %s (%q)", status, reason, c.status, c.reason)
				}
			})
		})
	}
}
