package vaulttest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// step is one fault of Verify.
type step struct {
	name string
	// phases are produced by the applications' proxies. fault is then for an application without one, and may be nil.
	phases       []phase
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
		// It comes first, because a client that never logs in again would also fail after any long outage.
		{name: maxTTLStep, grace: expiryMargin, hint: afterMaxTTL},
		{name: "KillActive", fault: KillActive, hint: afterFailover},
		// A restarting Vault refuses connections, and is then sealed.
		{name: "SealAll", phases: []phase{{probe.ProxyRefuses, 10 * time.Second}, {probe.ProxySealed, 15 * time.Second}},
			fault: SealAll, hold: shortTokenTTL, needsSidecar: true, hint: afterSeal},
		// The second phase reaches a client that logs in only after a 403 response.
		{name: "RateLimited", hint: afterRateLimit,
			phases: []phase{{probe.ProxyRateLimits, 8 * time.Second}, {probe.ProxyLimitsLogins, 7 * time.Second}}},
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
	t.Helper()
	v.checkRoutes(t, apps)
	switch {
	case s.name == maxTTLStep:
		return v.runMaxTTL(t, s, apps)
	case s.revokes:
		m := s.measurement(apps)
		return s.evaluate(apps, m, v.measureTenants(t, m, false))
	case s.phases == nil:
		return v.runInVault(t, s, apps)
	}
	outcomes := map[*App]outcome{}
	var proxied, direct []*App
	for _, a := range apps {
		switch {
		case a.proxied && a.proxy.untrusted:
			outcomes[a] = a.doesNotApply(s.name, untrustedProxy)
		case a.proxied:
			proxied = append(proxied, a)
		case s.needsSidecar && v.canSeal():
			direct = append(direct, a)
		default:
			outcomes[a] = a.withoutProxy(s.name)
		}
	}
	if len(proxied) > 0 {
		maps.Copy(outcomes, v.runInProxies(t, s, proxied))
	}
	for _, a := range proxied { // one that rejected the proxy's certificate has not had this fault
		switch {
		case !a.proxy.untrusted, len(outcomes[a].findings) > 0:
		case s.needsSidecar && v.canSeal():
			direct = append(direct, a)
		default:
			outcomes[a] = a.doesNotApply(s.name, untrustedProxy)
		}
	}
	if len(direct) > 0 {
		maps.Copy(outcomes, v.runInVault(t, s, direct))
	}
	return outcomes
}

// canSeal reports whether SealAll can replace the proxy.
func (v *Vault) canSeal() bool { return v.Target.SidecarContainer != "" }

func (v *Vault) checkRoutes(t T, apps []*App) {
	t.Helper()
	v.change(t, "querying the proxies", func(ctx context.Context) error {
		for _, a := range apps {
			a.checkRoute(ctx, v.ServiceAddress)
			a.noColdStart = !a.proxied && !v.canSeal()
		}
		return context.Cause(ctx)
	})
}

func (s step) measurement(apps []*App) *measurement {
	m := &measurement{calls: Apps{}, subjects: map[string]subject{}, needsLogin: true, errorsOnly: true, tolerant: true}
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
	m.redact = func(log string) string {
		done := map[*tenantSecrets]bool{}
		for _, a := range apps {
			if !done[a.secrets] {
				log, done[a.secrets] = a.secrets.redact(log), true
			}
		}
		return log
	}
	return m
}

func (s step) evaluate(apps []*App, m *measurement, results map[string]Result) map[*App]outcome {
	outcomes := map[*App]outcome{}
	for _, a := range apps {
		var problem string
		for _, name := range slices.Sorted(maps.Keys(a.calls)) {
			problem = cmp.Or(problem, m.failing[name])
		}
		if problem != "" {
			outcomes[a] = a.failsWithoutFault(s.name, problem)
			continue
		}
		a.measured = true
		outcomes[a] = a.evaluateFault(s, results)
	}
	return outcomes
}

func (v *Vault) runMaxTTL(t T, s step, apps []*App) map[*App]outcome {
	t.Helper()
	outcomes := map[*App]outcome{}
	apps = filter(apps, func(a *App) bool {
		tooLong := a.Tenant.state.ttl() > longestTTL
		if tooLong {
			outcomes[a] = a.doesNotApply(s.name, fmt.Sprintf("TenantOptions.TokenTTL exceeds %s", longestTTL))
		}
		return !tooLong
	})
	if len(apps) == 0 {
		return outcomes
	}
	v.change(t, "waiting for the first renewal", func(ctx context.Context) error { return awaitRenewal(ctx, apps) })
	s.fault = reachMaxTTL(v.Target.WithProvisioner, apps)
	m := s.measurement(apps)
	maps.Copy(outcomes, s.evaluate(apps, m, v.measureTenants(t, m, false)))
	return outcomes
}

func (s step) proxyMeasurement(ctx context.Context, apps []*App) (*proxyFault, *measurement) {
	f := newProxyFault(ctx, "proxy-"+strings.ToLower(s.name), apps, s.phases)
	m := s.measurement(apps)
	m.Fault, m.During, m.awaitsDuring = f.choose, f.play, true
	m.Hold = f.duration() + time.Minute // the longest, in case a proxy responds slowly
	m.interval = max(m.interval, proxyCallInterval)
	return f, m
}

func (v *Vault) runInProxies(t T, s step, apps []*App) map[*App]outcome {
	t.Helper()
	f, m := s.proxyMeasurement(v.scope.ctx, apps)
	results := v.measureTenants(t, m, true)
	outcomes := s.evaluate(apps, m, results)
	for _, a := range apps {
		if !outcomes[a].required {
			outcomes[a] = f.addRetries(a, s.name, outcomes[a])
		}
	}
	return outcomes
}

// runInVault injects a fault into Vault itself.
func (v *Vault) runInVault(t T, s step, apps []*App) map[*App]outcome {
	t.Helper()
	m := s.measurement(apps)
	results := v.measure(t, m)
	if m.refusal != nil {
		return v.refused(s.name, apps, m)
	}
	return s.evaluate(apps, m, results)
}

// refused returns the outcomes of a fault that was not injected. It does not apply if Vault's setup rules it out. Any
// other reason, such as a restart precondition that failed, leaves the applications untested.
func (v *Vault) refused(step string, apps []*App, m *measurement) map[*App]outcome {
	var ruledOut bool
	switch {
	case errors.Is(m.refusal, target.ErrNoUnsealer):
		ruledOut = true
	case fault.NeedsChaosMesh(m.refusal): // it is broken, unless it is not installed
		_, err := v.Target.Client.Discovery().ServerResourcesForGroupVersion("chaos-mesh.org/v1alpha1")
		ruledOut = apierrors.IsNotFound(err)
	case m.blocksAll: // the pods' network does not support a partition
		ruledOut = m.attempted
	default:
		ruledOut = v.losesDataInRestart(v.scope.ctx)
	}
	outcomes := map[*App]outcome{}
	for _, a := range apps {
		if ruledOut {
			outcomes[a] = a.doesNotApply(step, m.refusal.Error())
		} else {
			outcomes[a] = outcome{findings: []Finding{a.finding(step, NotTested, refusedFault, m.refusal.Error())}}
		}
	}
	return outcomes
}

// losesDataInRestart is false if that is unknown.
func (v *Vault) losesDataInRestart(ctx context.Context) bool {
	traits, traitsErr := v.Target.Traits(ctx)
	pods, podsErr := v.Target.Pods(ctx)
	if traitsErr != nil || podsErr != nil {
		return false
	}
	reason, err := v.Target.DataLossReason(ctx, traits, pods)
	return err == nil && reason != ""
}
