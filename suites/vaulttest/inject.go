package vaulttest

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/fault/alerts"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/cli/lifecycle"
	"github.com/vaultproof/vaultproof/suites/internal/measure"
)

// Scenario is a fault with its timing.
type Scenario struct {
	Fault Fault
	// Hold is how long the fault lasts at least. It lasts longer only while Vault serves and the application does not.
	Hold time.Duration
	// Observe is how long the application is observed at least after Vault has resumed. The default is the longest
	// TenantOptions.TokenTTL of the test's tenants, plus 3 s. The observation also outlasts their tokens and database
	// leases of up to 90 s.
	Observe time.Duration
	// During is called once the fault is in effect, for example to start a pod. Its context ends with the fault. It may
	// continue after that, as [Vault.Apply] does for a pod that waits for Vault.
	During func(context.Context)
	// ExpectAlerts names the alerts of Options.Prometheus that must begin and fire during the fault. An alert of another
	// namespace than Vault's needs a label matcher, as in `CheckoutErrors{namespace="shop"}`.
	ExpectAlerts []string
}

// Apps names the functions that [Vault.RunAll] calls concurrently.
type Apps map[string]func(context.Context) error

// Confirm names your cluster on the controlling terminal, and stops the test unless the user agrees to faults. The first
// fault of a test process calls it; call it yourself to ask before a long setup. [Vault.Certify] asks with its own plan.
//
// There is no prompt on the kind cluster, or with Options.Yes, --yes or $VAULTPROOF_YES. Neither is there one in CI or
// outside the foreground of a terminal, because the options name the cluster.
func (v *Vault) Confirm(t T) {
	t.Helper()
	v.must(t, "asking for confirmation", func(ctx context.Context) error { return v.faults.Confirm(ctx) })
}

// Inject injects a fault, and calls app from before the fault until both have recovered. app should make one request
// of your application. Its baseline is its median latency before the fault. A call that fails or takes 1 s longer than
// that is part of an outage, and its context ends after another second. If app is nil, the result describes only Vault.
//
// The fault lasts until both app and vaultproof's prober are served despite it, or for Options.RecoveryTimeout. Inject
// fails the test if a restart precondition refuses the fault, or Vault does not recover or loses an acknowledged write. Assert
// the outage and the promises on its result. Recovering only when the fault's own Duration expires fails the matchers.
//
// Inject saves the timeline, the client history, Vault's redacted logs and a report page; see Result.Report.
func (v *Vault) Inject(t T, f Fault, app func(context.Context) error) Result {
	t.Helper()
	return v.Run(t, Scenario{Fault: f}, app)
}

// Run is [Vault.Inject] for a fault that must last longer, or during which the test acts.
func (v *Vault) Run(t T, s Scenario, app func(context.Context) error) Result {
	t.Helper()
	return v.RunAll(t, s, Apps{"": app})[""]
}

// RunAll is [Vault.Run] for several applications, which see the same fault.
func (v *Vault) RunAll(t T, s Scenario, apps Apps) map[string]Result {
	t.Helper()
	if s.Fault == nil {
		t.Fatalf("injecting a fault: the fault is nil: pass one such as vaulttest.KillActive")
	}
	if err := refusalOf(s.Fault); err != nil {
		t.Fatalf("injecting a fault: %v", err)
	}
	if len(s.ExpectAlerts) > 0 && v.run.Prometheus == "" {
		t.Fatalf("injecting a fault: Scenario.ExpectAlerts requires Options.Prometheus")
	}
	if len(apps) == 0 {
		apps = Apps{"": nil}
	}
	m := &measurement{Scenario: s, calls: apps, interval: callInterval}
	results := v.measure(t, m)
	var promises []report.Promise
	var fired *report.Alerts
	for _, name := range slices.Sorted(maps.Keys(results)) {
		r, log := results[name], t.Logf
		if r.missed != "" {
			log = t.Errorf
		}
		log("%s", strings.TrimPrefix(name+": "+r.String(), ": "))
		promises, fired = r.Promises, r.Alerts
	}
	for _, line := range fired.Lines() {
		t.Logf("%s", line)
	}
	err := alerts.Expect(fired, m.expected)
	if err != nil {
		t.Errorf("%v", err)
	}
	for _, p := range promises {
		t.Logf("%s %s", p.Name, p)
	}
	return results
}

// measure completes a measurement with the defaults of t, and runs it next to the prober.
func (v *Vault) measure(t T, m *measurement) (results map[string]Result) {
	t.Helper()
	v.Confirm(t)
	m.warmUp = cmp.Or(v.opts.RecoveryTimeout, time.Minute)
	m.timeout = cmp.Or(m.timeout, m.warmUp)
	m.unreachable = &v.usage.unreachable
	absent := m.replaceNilCalls()
	v.disrupt(t, "injecting a fault", func(ctx context.Context) (err error) {
		m.expected, err = alerts.Select(v.Target.Namespace, m.ExpectAlerts)
		if err != nil {
			return err
		}
		if err := v.checkLongHold(ctx, m.Hold); err != nil {
			return err
		}
		if len(absent) < len(m.calls) {
			m.Observe = cmp.Or(m.Observe, v.usage.renewalTime(t))
		}
		if m.subjects == nil {
			m.subjects = map[string]subject{}
			for name := range m.calls {
				if !slices.Contains(absent, name) {
					m.subjects[name] = v.usage.subjectOf(t)
				}
			}
		}
		m.isApplication = v.usage.applicationOf(t)
		if v.kind != nil {
			_, _, err := v.kind.Prepare(ctx, conformance.Options{}, lifecycle.Needs{})
			if err != nil {
				return err
			}
		}
		var prober *measure.Load
		defer func() { // also if app panics or stops the test
			if prober == nil {
				return
			}
			v.usage.observer.Store(nil)
			m.unreachable.Store(false) // a combination may have failed before its hold
			m.observer.stopPods()
			if err == nil && results == nil {
				err = errors.New("one of the test's functions panicked or stopped the test")
			}
			err = v.saveEvidence(ctx, t, m, prober, results, err)
		}()
		results, err = m.run(ctx, func(ctx context.Context) (_ faultLoad, err error) {
			prober, err = v.startProber(ctx, t)
			if err == nil {
				prober.AwaitQuiet(ctx, m.expected)
				m.observer = v.startObserver(ctx, m.subjects)
				v.usage.observer.Store(m.observer)
			}
			return prober, err
		})
		for name, r := range results {
			if slices.Contains(absent, name) {
				results[name] = r.withoutApplication()
			}
		}
		return err
	})
	return results
}

// replaceNilCalls gives each absent application a function that always succeeds, and returns their names.
func (m *measurement) replaceNilCalls() (absent []string) {
	m.calls = maps.Clone(m.calls)
	for name, call := range m.calls {
		if call == nil {
			m.calls[name], absent = func(context.Context) error { return nil }, append(absent, name)
		}
	}
	return absent
}

// checkLongHold refuses a hold during which autopilot could remove a pod. The fault engine checks shorter ones.
func (v *Vault) checkLongHold(ctx context.Context, hold time.Duration) error {
	if hold <= fault.UsualHold {
		return nil
	}
	traits, err := v.Target.Traits(ctx)
	if err != nil {
		return err
	}
	return fault.WithGrant(v.Target.CheckPeerRemoval(ctx, traits, hold), v.Target.Namespace)
}

// startProber waits for a run that is testing this Vault, and until Vault has recovered from an aborted fault.
func (v *Vault) startProber(ctx context.Context, t T) (*measure.Load, error) {
	for {
		recovery, cancel := context.WithTimeout(ctx, 30*time.Second)
		_, _ = v.Target.WaitHealthy(recovery) // StartLoad first undoes a killed run's faults, and reports the rest
		cancel()
		prober, err := measure.StartLoad(ctx, t, v.faults)
		if !errors.Is(err, fault.ErrClaimed) {
			return prober, err
		}
		t.Logf("waiting: %v", err) // each attempt watches the Lease until it is renewed
	}
}
