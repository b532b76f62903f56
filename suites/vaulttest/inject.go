package vaulttest

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/fixtures/images"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/faulttest"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/lifecycle"
)

// Scenario is a fault with its timing.
type Scenario struct {
	Fault Fault
	// Hold is how long the fault lasts at least. It lasts longer only while Vault serves and the application does not.
	Hold time.Duration
	// Observe is how long the application is observed at least after Vault has resumed. The default is the longest
	// TenantOptions.TokenTTL of the test's tenants, plus 3 s.
	Observe time.Duration
	// During is called once the fault is in effect, for example to start a pod. Its context ends with the fault. It may
	// continue after that, as [Vault.Apply] does for a pod that waits for Vault.
	During func(context.Context)
}

// Apps names the functions that [Vault.RunAll] calls concurrently.
type Apps map[string]func(context.Context) error

// Inject injects a fault, and calls app from before the fault until both have recovered. app should make one request
// of your application. Its baseline is its median latency before the fault. A call that fails or takes 1 s longer than
// that is part of an outage, and its context ends after another second.
//
// The fault lasts until both app and vaultproof's prober are served despite it, or for Options.RecoveryTimeout. Inject
// fails the test if a restart gate refuses the fault, or Vault does not recover or loses an acknowledged write. Assert
// the outage and the promises on its result.
func (v *Vault) Inject(t T, f Fault, app func(context.Context) error) Result {
	t.Helper()
	return v.Run(t, Scenario{Fault: f}, app)
}

// Run is [Vault.Inject] for a scenario.
func (v *Vault) Run(t T, s Scenario, app func(context.Context) error) Result {
	t.Helper()
	return v.RunAll(t, s, Apps{"": app})[""]
}

// RunAll is [Vault.Run] for several applications, which see the same fault.
func (v *Vault) RunAll(t T, s Scenario, apps Apps) (results map[string]Result) {
	t.Helper()
	var promises []report.Promise
	v.disrupt(t, "injecting a fault", func(ctx context.Context) (err error) {
		s.Observe = cmp.Or(s.Observe, v.usage.renewalTime(t))
		if v.kind != nil {
			if err := v.kind.Prepare(ctx, new(conformance.Options), lifecycle.Needs{Unused: images.Lab}); err != nil {
				return err
			}
		}
		m := &measurement{Scenario: s, timeout: cmp.Or(v.opts.RecoveryTimeout, time.Minute), unreachable: &v.usage.unreachable}
		var prober *faulttest.Load
		defer func() { // also if app panics or stops the test
			if prober != nil {
				seen, stopErr := prober.Stop(ctx)
				promises = seen.Promises
				err = errors.Join(err, stopErr)
				if len(seen.Lost) > 0 {
					t.Errorf("Vault lost acknowledged writes: %s", seen)
				}
			}
		}()
		results, err = m.run(ctx, apps, func(ctx context.Context) (_ faultLoad, err error) {
			prober, err = v.startProber(ctx, t)
			return prober, err
		})
		return err
	})
	for _, name := range slices.Sorted(maps.Keys(results)) {
		result := results[name]
		result.Promises = promises
		results[name] = result
		t.Logf("%s", strings.TrimPrefix(name+": "+result.String(), ": "))
	}
	for _, p := range promises {
		t.Logf("%s %s", p.Name, p)
	}
	return results
}

// startProber waits for a run that is testing this Vault, and until Vault has recovered from an aborted fault.
func (v *Vault) startProber(ctx context.Context, t T) (*faulttest.Load, error) {
	for {
		recovery, cancel := context.WithTimeout(ctx, 30*time.Second)
		_, _ = v.Target.WaitHealthy(recovery) // StartLoad first undoes a killed run's faults, and reports the rest
		cancel()
		prober, err := faulttest.StartLoad(ctx, t, v.faults)
		if !errors.Is(err, fault.ErrClaimed) {
			return prober, err
		}
		t.Logf("waiting: %v", err) // each attempt watches the Lease until it is renewed
	}
}
