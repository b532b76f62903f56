package conformance

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/vaultproof/vaultproof/pkg/report"
)

// Deleting the data that a long run left in Vault may take longer than the timeout of the first fault check.
func TestLoadStartupDoesNotCountAgainstTheCheckTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		withCatalogue(t)
		s := newTestSession(t)
		load := s.shared.get("load")
		load.built, load.value = time.Now(), &Traffic{}
		c := checkOf("RES-01", Disturbs, hangs)
		c.kind, c.check.Timeout = Chaos, time.Minute
		if c.specTimeout() < 31*time.Minute {
			t.Errorf("the spec times out after %s, want an additional half hour for the load", c.specTimeout())
		}
		spec, end := withSpecTimeout(parallelSpec{t.Context()}, c.specTimeout())
		defer end()
		began := time.Now()
		s.record(s.evaluate(spec, c, s.newCase(c.check, nil)))
		s.mustEnd(t, "RES-01", report.Inconclusive, "timed out after 1m0s")
		if took := time.Since(began); took != time.Minute {
			t.Errorf("with the load running, a check with a timeout of one minute ended after %s", took)
		}
	})
}
