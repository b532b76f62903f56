package vaulttest

import (
	"slices"
	"time"
)

// step is one fault of Verify.
type step struct {
	name         string
	fault        Fault
	hold, grace  time.Duration // grace is added to App.ResumeWithin
	needsSidecar bool
	revokes      bool
	tenants      []Tenant // whose tokens or leases it revokes
	hint         hint     // for NotResumed
}

func steps(apps []*App) []step {
	var plain, withDatabase []Tenant
	for _, a := range apps {
		if a.Tenant.DatabaseCreds == "" {
			plain = append(plain, a.Tenant)
		} else {
			withDatabase = append(withDatabase, a.Tenant)
		}
	}
	all := []step{
		{name: "KillActive", fault: KillActive, hint: afterFailover},
		{name: "SealAll", fault: SealAll, hold: shortTokenTTL, needsSidecar: true, hint: afterSeal},
		// TCP retransmits after about 26 s and 52 s, so a client that waits for its old connection misses the limit.
		{name: "Unreachable", fault: Unreachable, hold: 30 * time.Second, hint: afterPartition},
		// A client may notice the revocation only when its token or lease would have expired.
		{name: "RevokeTokens", fault: revokeTokens(plain...), revokes: true, tenants: plain, grace: 3 * time.Second,
			hint: afterTokenRevocation},
		{name: "RevokeLeases", fault: revokeLeases(withDatabase), revokes: true, tenants: withDatabase, grace: 8 * time.Second,
			hint: afterLeaseRevocation},
	}
	return slices.DeleteFunc(all, func(s step) bool { return s.revokes && len(s.tenants) == 0 })
}

func (s step) appliesTo(a *App) bool { return !s.revokes || slices.Contains(s.tenants, a.Tenant) }

func (v *Vault) runStep(t T, s step, apps []*App) map[*App]outcome {
	outcomes := map[*App]outcome{}
	if s.needsSidecar && v.Target.SidecarContainer == "" {
		for _, a := range apps {
			outcomes[a] = a.unsupported(s.name)
		}
		return outcomes
	}
	m := &measurement{calls: Apps{}, subjects: map[string]subject{}, needsLogin: true, errorsOnly: true}
	var limit time.Duration
	for _, a := range apps {
		limit = max(limit, a.ResumeWithin+s.grace)
		for name, call := range a.calls {
			m.calls[name], m.subjects[name] = call, a.subject
		}
	}
	m.Scenario = Scenario{Fault: s.fault, Hold: s.hold, Observe: limit + expiryMargin}
	m.timeout = limit + 5*time.Second                             // waiting longer would not change the result
	m.interval = callInterval * time.Duration(min(len(apps), 16)) // many applications would overload a small cluster
	results := v.measure(t, m)
	for _, a := range apps {
		outcomes[a] = a.evaluateFault(s, results)
	}
	return outcomes
}
