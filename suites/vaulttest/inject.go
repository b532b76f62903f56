package vaulttest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/vaultproof/vaultproof/fixtures/images"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/faulttest"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/timeline"
	"github.com/vaultproof/vaultproof/suites/internal/lifecycle"
)

// Inject injects a fault, and calls app from before the fault until Vault is healthy again. app should make one request
// of your application; its context ends after 2 s. A call that fails or takes 1 s or longer is part of an outage.
//
// The fault lasts until both app and vaultproof's prober are served despite it, or for Options.RecoveryTimeout. Inject
// fails the test if Vault does not recover or loses an acknowledged write. Assert the outage on its result.
func (v *Vault) Inject(t T, f Fault, app func(context.Context) error) (result Result) {
	t.Helper()
	v.must(t, "injecting a fault", func(ctx context.Context) error {
		if v.kind != nil {
			if err := v.kind.Prepare(ctx, new(conformance.Options), lifecycle.Needs{Unused: images.Lab}); err != nil {
				return err
			}
		}
		a := &application{call: app, log: timeline.New(nil), timeout: cmp.Or(v.opts.RecoveryTimeout, time.Minute)}
		if err := a.awaitReady(ctx); err != nil {
			return err
		}
		prober, err := faulttest.StartLoad(ctx, t, v.faults)
		if err != nil {
			return err
		}
		defer prober.Stop(ctx) // in case app panics or stops the test
		result, err = a.measure(ctx, prober, f)
		seen, stopErr := prober.Stop(ctx)
		if len(seen.Lost) > 0 {
			t.Errorf("Vault lost acknowledged writes: %s", seen)
		}
		return errors.Join(err, stopErr)
	})
	t.Logf("%s", result)
	return result
}

const callTimeout, callInterval = 2 * time.Second, 50 * time.Millisecond

// faultLoad is the part of faulttest.Load that a measurement uses.
type faultLoad interface {
	Inject(context.Context, faulttest.Choose, ...func(context.Context) error) (faulttest.Injection, error)
	Served(since time.Time) bool
}

// application records the calls of the user's function.
type application struct {
	call    func(context.Context) error
	log     *timeline.Log
	timeout time.Duration
}

func (a *application) callOnce(ctx context.Context) error {
	limited, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	e := timeline.Event{Kind: timeline.Operation, Subject: "call", At: time.Now()}
	err := a.call(limited)
	if e.OK, e.LatencyMS = err == nil, time.Since(e.At).Seconds()*1000; err != nil {
		e.Detail = strings.Join(strings.Fields(err.Error()), " ")
	}
	a.log.Append(e)
	time.Sleep(callInterval)
	return err
}

// awaitReady waits for the first success, because an application that never worked shows nothing about a fault.
func (a *application) awaitReady(ctx context.Context) error {
	for limit := time.Now().Add(a.timeout); ; {
		if err := a.callOnce(ctx); err == nil {
			return nil
		} else if ctx.Err() != nil || time.Now().After(limit) {
			return fmt.Errorf("the application failed for %s without any fault: %w", a.timeout, err)
		}
	}
}

// served reports whether the latest calls since a time have all succeeded.
func (a *application) served(since time.Time) bool {
	calls := a.log.Since(since)
	if len(calls) == 0 {
		return false
	}
	last := calls[len(calls)-1].End()
	return time.Since(last) < probe.Patience && probe.Served(calls, calls[0].At, last, 0)
}

// measure calls the application on the test's goroutine, where a panic or a failed assertion still runs the cleanup.
func (a *application) measure(ctx context.Context, prober faultLoad, f Fault) (Result, error) {
	var injection faulttest.Injection
	var err error
	var appServed, vaultServed bool
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{}, 1)
	var injecting sync.WaitGroup
	defer injecting.Wait()
	defer cancel()
	injecting.Go(func() {
		injection, err = prober.Inject(ctx, f, func(ctx context.Context) (err error) {
			for since := time.Now(); err == nil && !(appServed && vaultServed) && time.Since(since) < a.timeout; {
				err = timeline.Sleep(ctx, 250*time.Millisecond)
				appServed, vaultServed = a.served(since), prober.Served(since)
			}
			return err
		})
		done <- struct{}{}
	})
	for len(done) == 0 {
		_ = a.callOnce(ctx) // recorded
	}
	if injecting.Wait(); err != nil {
		return Result{}, err
	}
	// A call that was pending at the injection counts.
	calls := slices.DeleteFunc(a.log.Events(), func(e timeline.Event) bool { return e.End().Before(injection.At) })
	r := Result{Fault: injection.Kind + " of " + injection.Target, Vault: injection.Outage, Calls: len(calls)}
	r.App = probe.Total(probe.Outages(calls, time.Time{}, time.Now()))
	r.Errors = probe.Measure(calls, time.Time{}, time.Now()).Errors
	r.App.CutShort, r.Vault.CutShort = !appServed, !vaultServed
	return r, nil
}
