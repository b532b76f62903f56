package run

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/conformance"
)

// sleeper records the calls that it receives.
type sleeper struct {
	received string
	fail     error
}

func (s *sleeper) Rest(context.Context) error { s.received += "rest "; return s.fail }

func (s *sleeper) Wake(context.Context) error { s.received += "wake "; return s.fail }

func TestTenantClusterIsPausedDuringOtherFaults(t *testing.T) {
	cluster := &sleeper{}
	s := given{clients: Clients{Sleeper: cluster}}.runner()
	check := func(area, kind string, last bool) registered {
		c := registered{Check: good(), Kind: kind}
		c.Check.Area, c.Check.Last = area, last
		return c
	}
	for _, step := range []struct {
		c    registered
		want string
	}{
		{check("tls", conformance.Conformance, false), ""},
		{check(tenancyArea, conformance.Chaos, false), ""},
		{check("resilience", conformance.Chaos, false), "rest "},
		{check("routing", conformance.Chaos, false), "rest "},
		{check("resilience", conformance.Conformance, true), "rest "},
		{check(tenancyArea, conformance.Conformance, true), "rest wake "},
	} {
		s.changes.tenantsFor(t.Context(), step.c)
		if cluster.received != step.want {
			t.Errorf("at a check of area %s (last: %t) the calls were %q, want %q", step.c.Check.Area, step.c.Check.Last, cluster.received, step.want)
		}
	}
	cluster.fail = errors.New("no Docker")
	s.changes.setTenantsPaused(t.Context(), true)
	s.changes.setTenantsPaused(t.Context(), false)
	if len(s.results.infraFailures) > 0 || s.changes.tenantsPaused {
		t.Errorf("a cluster that could not be stopped counts as stopped, or as broken: %v", s.results.infraFailures)
	}
	s.changes.tenantsPaused = true
	s.changes.setTenantsPaused(t.Context(), false)
	if len(s.results.infraFailures) != 1 || !strings.Contains(s.results.infraFailures[0], "no Docker") {
		t.Errorf("infrastructure failures are %v, want the cluster that cannot be resumed", s.results.infraFailures)
	}
}
