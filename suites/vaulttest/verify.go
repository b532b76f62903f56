package vaulttest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"text/tabwriter"
	"time"
)

// The defaults of Verify. Tokens and leases outlast an election, but not the longer faults.
const shortTokenTTL, shortLeaseTTL, defaultResumeLimit = 10 * time.Second, 15 * time.Second, 10 * time.Second

// App describes an application for [Vault.Verify].
type App struct {
	// Name labels its results. The default is Pod, or else the tenant's namespace.
	Name string
	// Tenant is its tenant. If applications share one, the tokens, leases and secrets of each count for all.
	Tenant Tenant
	// Manifest is applied to the tenant's namespace. If you deploy it yourself instead, set TenantOptions.TokenTTL.
	Manifest string
	// Pod is a pod's name or deployment/NAME. A GET request for each of the Paths at its Port must return 2xx.
	Pod   string
	Port  int
	Paths []string
	// Call makes any other request, in addition to Paths or instead of them.
	Call func(context.Context) error
	// ResumeWithin is how long it may fail while Vault serves. The default is 10 s.
	ResumeWithin time.Duration
	// Allow lists intended behavior, such as [Restarted]. It is reported, but does not fail the test.
	Allow []Problem

	subject    subject
	calls      Apps
	needsVault bool // its calls failed until a fault ended
	stopped    bool // it did not recover, so later faults would reveal nothing
}

// Verify tests whether applications survive Vault's faults, in about four minutes. It shortens their tenants' tokens
// and database leases, deploys them, and injects [KillActive], [SealAll], [Unreachable] and [Tenant.RevokeTokens], each
// as a subtest. For a tenant with a database, the last one revokes the leases instead. Verify prints a table, and fails
// the test for each [Problem] that the application does not allow.
func (v *Vault) Verify(t T, apps ...App) {
	t.Helper()
	v.verify(t, apps, func(t T, f Finding) { t.Errorf("%s", f) })
}

// Findings is like [Vault.Verify], but returns the problems instead of failing the test.
func (v *Vault) Findings(t T, apps ...App) (findings []Finding) {
	t.Helper()
	v.verify(t, apps, func(_ T, f Finding) { findings = append(findings, f) })
	return findings
}

func (v *Vault) verify(t T, described []App, fail func(T, Finding)) {
	t.Helper()
	apps := v.deployApps(t, described)
	rows := map[string]string{}
	header := "application"
	for _, s := range steps(apps) {
		cells := map[string]string{}
		running := slices.DeleteFunc(slices.Clone(apps), func(a *App) bool {
			return a.stopped || s.revokes && !slices.Contains(s.tenants, a.Tenant)
		})
		if len(running) > 0 {
			subtest(t, s.name, func(t T) {
				for _, a := range running { // in case an error stops the subtest
					cells[a.Name] = "FAIL " + string(NotTested)
					a.stopped = true
				}
				results := v.runStep(t, s, running)
				for _, a := range running {
					a.stopped = false
					cells[a.Name] = a.report(t, s, results, fail)
				}
			})
		}
		header += "\t" + s.name
		for _, a := range apps {
			rows[a.Name] += "\t" + cmp.Or(cells[a.Name], "not run")
		}
	}
	var text strings.Builder
	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, header)
	for _, a := range apps {
		fmt.Fprintln(table, a.Name+rows[a.Name])
	}
	_ = table.Flush() // a Builder never fails
	t.Logf("results, with the time to resume after Vault:\n%s", &text)
}

// subtest runs body directly in Ginkgo, which has no subtests.
func subtest(t T, name string, body func(T)) {
	if parent, ok := t.(*testing.T); ok {
		parent.Run(name, func(t *testing.T) { body(t) })
	} else {
		body(t)
	}
}

// withDefaults validates the applications, and returns complete copies.
func withDefaults(described []App) (apps []*App, err error) {
	if len(described) == 0 {
		return nil, errors.New("pass at least one App")
	}
	for _, a := range described {
		a.Name = cmp.Or(a.Name, strings.TrimPrefix(a.Pod, "deployment/"), a.Tenant.Namespace)
		a.ResumeWithin = cmp.Or(a.ResumeWithin, defaultResumeLimit)
		switch {
		case a.Tenant.state == nil:
			return nil, fmt.Errorf("App %q: set Tenant to a result of Vault.Tenant", a.Name)
		case len(a.Paths) == 0 && a.Call == nil, len(a.Paths) > 0 && (a.Pod == "" || a.Port <= 0):
			return nil, fmt.Errorf("App %q: set Pod, Port and Paths, or Call", a.Name)
		case strings.Contains(strings.TrimPrefix(a.Pod, "deployment/"), "/"):
			return nil, fmt.Errorf("App %q: set Pod to deployment/NAME, or to a pod's name such as web-0", a.Name)
		case a.ResumeWithin < 0, a.ResumeWithin > maxRecoveryTimeout, slices.Contains(a.Allow, NotResumed):
			return nil, fmt.Errorf("App %q: to allow a slow recovery, set ResumeWithin to at most %s", a.Name, maxRecoveryTimeout)
		case slices.ContainsFunc(apps, func(other *App) bool { return other.Name == a.Name }):
			return nil, fmt.Errorf("App %q appears twice: set different names", a.Name)
		}
		a.subject = subject{tenants: []Tenant{a.Tenant}, direct: true}
		for _, other := range apps {
			if other.Tenant == a.Tenant {
				a.subject.workload, other.subject.workload = a.Pod, other.Pod
			}
		}
		apps = append(apps, &a)
	}
	return apps, nil
}

func (v *Vault) deployApps(t T, described []App) (apps []*App) {
	t.Helper()
	v.change(t, "deploying the applications", func(ctx context.Context) (err error) {
		apps, err = withDefaults(described)
		if err != nil {
			return err
		}
		var sets []manifestSet
		allNew := !slices.ContainsFunc(apps, func(a *App) bool { return a.Manifest == "" })
		for _, a := range apps {
			if err := v.shortenTTLs(ctx, a.Tenant); err != nil {
				return err
			}
			if allNew { // the test itself obtained the earlier tokens
				a.Tenant.state.ignoreEarlierLeases()
			}
			sets = append(sets, manifestSet{a.Tenant.Namespace, a.Manifest})
		}
		return v.apply(ctx, t, sets...)
	})
	for _, a := range apps {
		a.calls = Apps{}
		if a.Call != nil {
			a.calls[a.Name] = a.Call
		}
		for _, path := range a.Paths {
			address := v.Forward(t, a.Tenant.Namespace, a.Pod, a.Port)
			a.calls[a.Name+" "+path] = Get("http://" + address + "/" + strings.TrimPrefix(path, "/"))
		}
	}
	return apps
}

// step is one fault of Verify.
type step struct {
	name         string
	fault        Fault
	hold, grace  time.Duration // grace is added to App.ResumeWithin
	needsSidecar bool
	revokes      bool
	tenants      []Tenant // whose tokens or leases it revokes
	cause        string   // of NotResumed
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
		{name: "KillActive", fault: KillActive,
			cause: "the client stops renewing a token or lease after one error, or keeps the former leader's address"},
		{name: "SealAll", fault: SealAll, hold: shortTokenTTL, needsSidecar: true,
			cause: "the client stops renewing after an error, keeps an expired token or lease, backs off for too long, " +
				"or leaks a resource with each error"},
		// TCP retransmits after about 26 s and 52 s, so a client that waits for its old connection misses the limit.
		{name: "Unreachable", fault: Unreachable, hold: 30 * time.Second,
			cause: "the client keeps a silent connection (set timeouts and HTTP/2 pings), or an expired token or lease"},
		// A client may notice the revocation only when its token or lease would have expired.
		{name: "RevokeTokens", fault: revokeTokens(plain...), revokes: true, tenants: plain, grace: 3 * time.Second,
			cause: "the client does not log in again after a 403 response, or still uses its former token"},
		{name: "RevokeLeases", fault: revokeLeases(withDatabase), revokes: true, tenants: withDatabase, grace: 8 * time.Second,
			cause: "the client stops renewing its lease after an error, or requests new credentials only when it logs in"},
	}
	return slices.DeleteFunc(all, func(s step) bool { return s.revokes && len(s.tenants) == 0 })
}

// runStep returns no results if this Vault does not support the fault.
func (v *Vault) runStep(t T, s step, apps []*App) map[string]Result {
	if s.needsSidecar && v.Target.SidecarContainer == "" {
		return nil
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
	return v.measure(t, m)
}
