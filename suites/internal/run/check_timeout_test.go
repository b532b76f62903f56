package run

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// Deleting the data that a long run left in Vault may take longer than the timeout of the first fault check.
func TestLoadStartupDoesNotCountAgainstTheCheckTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		withCatalogue(t)
		s := newTestRun(t)
		pretendLoad(s)
		c := checkOf("RES-01", conformance.Disturbs, hangs)
		c.Kind, c.Check.Timeout = conformance.Chaos, time.Minute
		if specTimeout(c) < 31*time.Minute {
			t.Errorf("the spec times out after %s, want an additional half hour for the load", specTimeout(c))
		}
		spec, end := withSpecTimeout(parallelSpec{t.Context()}, specTimeout(c))
		defer end()
		began := time.Now()
		s.checker.keep(s.checker.evaluate(spec, c, s.prepareCheck, s.checker.newCase(c.Check, nil)))
		s.mustEnd(t, "RES-01", report.Inconclusive, "timed out after 1m0s")
		if took := time.Since(began); took != time.Minute {
			t.Errorf("with the load running, a check with a timeout of one minute ended after %s", took)
		}
	})
}
