package vaulttest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/vaultproof/vaultproof/pkg/fault/inject"
	"github.com/vaultproof/vaultproof/pkg/faulttest"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/suites/internal/measure"
)

// tenantLoad replaces the prober for a fault that affects only the test's tenants. Such a fault cannot harm Vault, so it
// needs no restart precondition, and also applies to a Vault that must not be restarted.
type tenantLoad struct {
	state faulttest.State
	// blocks means that Vault does not serve the tenants during the fault.
	blocks bool
	// vault records Vault's own outages, for which the applications are not to blame.
	vault *application

	injection measure.Injection
}

// measureTenants is measure for a fault that affects only the test's tenants.
func (v *Vault) measureTenants(t T, m *measurement, blocks bool) (results map[string]Result) {
	t.Helper()
	m.warmUp = cmp.Or(v.opts.RecoveryTimeout, time.Minute)
	m.unreachable = &v.usage.unreachable
	v.disrupt(t, "injecting a fault", func(ctx context.Context) error {
		client, err := v.newClient(t)
		if err != nil {
			return err
		}
		hasLeader := func(ctx context.Context) error {
			leader, err := client.Sys().LeaderWithContext(ctx)
			if err == nil && leader.HAEnabled && leader.LeaderAddress == "" {
				return errors.New("Vault has no active pod")
			}
			return err
		}
		load := &tenantLoad{state: faulttest.State{Vault: v.Target}, blocks: blocks}
		load.vault = &application{call: hasLeader, errorsOnly: true}
		stop := make(chan struct{})
		defer close(stop)
		go load.vault.callUntil(ctx, stop, pollInterval)
		defer func() { // also if a call panics or stops the test
			v.usage.observer.Store(nil)
			if m.observer != nil {
				m.observer.stopPods()
			}
		}()
		results, err = m.run(ctx, func(ctx context.Context) (faultLoad, error) {
			m.observer = v.startObserver(ctx, m.subjects)
			v.usage.observer.Store(m.observer)
			return load, nil
		})
		return v.saveTenantEvidence(ctx, t, m, load.injection, results, err)
	})
	return results
}

func (l *tenantLoad) Inject(
	ctx context.Context, choose faulttest.Choose, during ...func(context.Context) error,
) (i measure.Injection, err error) {
	chosen, err := choose(l.state)
	if err != nil {
		return i, err
	}
	i = measure.Injection{Kind: chosen.Kind(), Target: chosen.Target(), At: time.Now()}
	steps := inject.Sequence{Fault: chosen, Log: timeline.New(nil), UndoTimeout: cleanupReserve}
	if err := steps.Start(ctx); err != nil {
		return i, fmt.Errorf("injecting %s of %s: %w", i.Kind, i.Target, err)
	}
	errs := steps.Hold(ctx, during...)
	i.Witness, i.Recovered = steps.Witness, time.Now()
	i.Outages = l.Outages(i.At)
	if l.blocks {
		i.Outages = []Outage{{Start: i.At, End: i.Recovered}}
	}
	i.Outage = probe.Total(i.Outages)
	l.injection = i
	return i, errors.Join(errs.Witness, errs.During, errs.Undo)
}

func (l *tenantLoad) Served(since time.Time) bool { return !l.blocks && l.vault.served(since) }

func (l *tenantLoad) Outages(since time.Time) []Outage {
	outages := probe.Outages(l.vault.events(true), time.Time{}, time.Now())
	outages = slices.DeleteFunc(outages, func(o Outage) bool { return o.End.Before(since) })
	for i := range outages {
		outages[i].Start = latest(outages[i].Start, since)
	}
	return outages
}

// Contention is not measured. A machine that is too busy for Vault to respond shows in Outages.
func (*tenantLoad) Contention(_, _ time.Time) float64 { return 1 }
