package measure

import (
	"context"
	"fmt"
	"log/slog"
	"os"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/fault/alerts"
	"github.com/vaultproof/vaultproof/pkg/fault/inject"
	"github.com/vaultproof/vaultproof/pkg/record/history"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/experiment"
)

// startGuard evaluates the stop conditions until the load is cleaned up.
func (l *Load) startGuard(ctx context.Context, v *Vault) {
	prometheus := alerts.Server{Address: v.opts.Prometheus, TokenFile: v.opts.PrometheusTokenFile}
	opts := experiment.GuardOptions{Log: l.log, Prometheus: prometheus, StopIf: v.opts.StopIf, OnStop: v.keep}
	if !v.opts.Disposable {
		opts.Promises = &inject.Promises{History: func() []history.Op { return l.clients.AppendHistory(nil) }}
	}
	l.run.StartGuard(ctx, v.Target, opts)
	l.watchBetweenFaults = l.run.Guard.AllowDeletions() // a test may start a load to observe its own restarts
}

// AwaitQuiet waits for the alerts that the next fault is expected to cause, if they are still pending or firing.
func (l *Load) AwaitQuiet(ctx context.Context, expected []alerts.Selector) {
	l.run.Alerts.AwaitQuiet(ctx, expected, func(step string) { slog.Info(step) })
}

// keep makes a stop apply to the later loads on this Vault. Each load looks for a halt itself, so that it can be lifted.
func (v *Vault) keep(stop *inject.Stop) {
	if v != nil && !v.opts.Disposable && stop.Condition != inject.Halted {
		v.stops.kept.CompareAndSwap(nil, stop)
	}
}

// keepViolations is keep for what only the end of a load has revealed.
func (v *Vault) keepViolations(r Result) {
	for _, p := range r.Promises {
		if len(p.Violations) > 0 && (p.Name == report.Reunseal || p.Name == report.Writes && len(r.Lost) > 0) {
			v.keep(inject.StopAfter(p.Violations[0]))
		}
	}
}

// permitFault returns the stop of an earlier load, if any. Before the first fault, it prints how to halt the test.
func (v *Vault) permitFault() error {
	if v == nil {
		return nil
	}
	stop := v.stops.kept.Load()
	if stop != nil {
		return stop
	}
	v.stops.announce.Do(func() {
		fmt.Fprintln(os.Stderr, bounded.Printable("Injecting faults in cluster "+v.ClusterName+". "+fault.HaltNote(v.Target)))
	})
	return nil
}

// Replacing announces that the caller is about to delete a pod itself, as an upgrade does. It returns fault.ErrStopped
// if a stop condition forbids that. Otherwise, call done when the pod has recovered. From the first call on, the
// deletion of a pod that was not announced is a stop condition.
func (l *Load) Replacing(ctx context.Context, pod string) (done func(), err error) {
	l.watchBetweenFaults()
	return l.run.Guard.Begin(ctx, &fault.PodDelete{Pod: pod})
}

// Stopped returns an error that wraps fault.ErrStopped if a stop condition has been met.
func (l *Load) Stopped() error { return l.run.Guard.Err() }
