package conformance

import (
	"context"
	"errors"
	"strings"
	"testing"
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
	s := &session{opts: Options{Tenants: Tenants{Sleeper: cluster}}}
	check := func(area, kind string, last bool) registered {
		c := registered{check: good(), kind: kind}
		c.check.Area, c.check.Last = area, last
		return c
	}
	for _, step := range []struct {
		c    registered
		want string
	}{
		{check("tls", Conformance, false), ""},
		{check(tenancyArea, Chaos, false), ""},
		{check("resilience", Chaos, false), "rest "},
		{check("routing", Chaos, false), "rest "},
		{check("resilience", Conformance, true), "rest "},
		{check(tenancyArea, Conformance, true), "rest wake "},
	} {
		s.tenantsFor(t.Context(), step.c)
		if cluster.received != step.want {
			t.Errorf("at a check of area %s (last: %t) the calls were %q, want %q", step.c.check.Area, step.c.check.Last, cluster.received, step.want)
		}
	}
	cluster.fail = errors.New("no Docker")
	s.setTenantsPaused(t.Context(), true)
	s.setTenantsPaused(t.Context(), false)
	if len(s.infraFailures) > 0 || s.tenantsPaused {
		t.Errorf("a cluster that could not be stopped counts as stopped, or as broken: %v", s.infraFailures)
	}
	s.tenantsPaused = true
	s.setTenantsPaused(t.Context(), false)
	if len(s.infraFailures) != 1 || !strings.Contains(s.infraFailures[0], "no Docker") {
		t.Errorf("infrastructure failures are %v, want the cluster that cannot be resumed", s.infraFailures)
	}
}
