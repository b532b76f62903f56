package vaulttest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/fault/alerts"
	"github.com/vaultproof/vaultproof/pkg/faulttest"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/suites/internal/measure"
)

const pollInterval = 250 * time.Millisecond

// faultLoad is the part of measure.Load that a measurement uses.
type faultLoad interface {
	Inject(context.Context, faulttest.Choose, ...func(context.Context) error) (measure.Injection, error)
	Served(since time.Time) bool
	Outages(since time.Time) []Outage
	Contention(from, to time.Time) float64
}

type startLoad func(context.Context) (faultLoad, error)

// measurement takes applications through a scenario.
type measurement struct {
	Scenario
	calls           Apps
	subjects        map[string]subject // by the name of a call
	interval        time.Duration      // between calls
	timeout, warmUp time.Duration      // for the recovery, and at least for the first successful calls
	needsLogin      bool               // an application without a token is not tested
	errorsOnly      bool               // a slow call that succeeds is no outage
	awaitsDuring    bool               // the fault lasts until During has returned, or for timeout
	tolerant        bool               // failing and refusal replace an error
	observer        *observer          // set before the fault
	unreachable     *atomic.Bool
	expected        []alerts.Selector // of ExpectAlerts
	isApplication   func(corev1.Pod) bool
	redact          func(string) string // if set, the evidence has the applications' logs

	failing   map[string]string // why a call did not work before the fault, by its name; it has no result
	refusal   error             // why the fault was not injected
	attempted bool              // that reason came from the fault itself, and not from a safeguard before it

	guard                   guard
	apps                    map[string]*application
	prober                  faultLoad
	parts                   []fault.Fault   // of a combination, so far
	blocksAll, blocksSome   bool            // the fault is Unreachable, or blocks clients that need not include the prober
	expiry                  time.Time       // the earliest time at which it ends by itself, or zero
	acted                   <-chan struct{} // closed when During has ended; nil unless it has started
	startDuring, stopDuring func()
	ended                   time.Time // when the fault was undone or expired
	vaultServed             bool      // at that time
}

func (m *measurement) run(parent context.Context, start startLoad) (map[string]Result, error) {
	if m.Fault == nil || len(m.calls) == 0 || m.Hold < 0 || m.Observe < 0 {
		return nil, errors.New("pass a fault and an application, and no negative Hold or Observe")
	}
	ctx, abort := context.WithCancel(parent)
	m.guard.abort = abort
	m.apps = map[string]*application{}
	defer m.guard.finish()
	defer abort()
	stop := make(chan struct{})
	var callers []<-chan struct{}
	for name, call := range m.calls {
		a := &application{call: call, errorsOnly: m.errorsOnly}
		m.apps[name] = a
		callers = append(callers, m.guard.start(func() { a.callUntil(ctx, stop, m.interval) }))
	}
	defer func() { // so that the user's functions do not outlive the test, unless they are blocked
		close(stop)
		for _, done := range callers {
			await(parent, done, 2*callTimeout)
		}
	}()
	err := m.calibrate(ctx)
	if err != nil || len(m.apps) == 0 {
		return nil, err
	}
	injection, err := m.inject(parent, ctx, start)
	if m.tolerant && m.acted == nil && errors.Is(err, fault.ErrUnavailable) && !errors.Is(err, fault.ErrStopped) {
		m.refusal, m.attempted = err, !injection.At.IsZero()
		return map[string]Result{}, nil
	}
	if err != nil {
		return nil, err
	}
	results := map[string]Result{}
	for name, a := range m.apps {
		r := m.result(a, injection)
		r.contention = m.prober.Contention(r.App.Start, r.App.End)
		results[name] = r
	}
	if err := m.observer.finish(ctx, injection.Outages, m.timeout); err != nil {
		return nil, err
	}
	for name, r := range results {
		m.observer.addPods(&r, m.subjects[name], m.blocksAll || slices.ContainsFunc(m.parts, blocksAllClients))
		m.observer.addTenants(&r, m.subjects[name], m.needsLogin || m.injected(injection, tokenRevocation))
		if m.injected(injection, leaseRevocation) && !r.usesDatabase && !r.affected() {
			r.missed = "it held no database lease"
		}
		results[name] = r
	}
	return results, nil
}

// calibrate waits until the applications work without a fault.
func (m *measurement) calibrate(ctx context.Context) error {
	timeout := max(m.timeout, m.warmUp, 2*probe.ServedFor)
	m.failing = map[string]string{}
	pending := maps.Clone(m.apps)
	err := poll(ctx, time.Now().Add(timeout), func() bool {
		clear(m.failing)
		for name, a := range pending {
			problem := a.calibrate()
			if problem == "" {
				delete(pending, name)
				continue
			}
			m.failing[name] = fmt.Sprintf("%s failed for %s without any fault: %s", cmp.Or(name, "the application"), timeout, problem)
		}
		return len(pending) == 0
	})
	for _, name := range slices.Sorted(maps.Keys(pending)) {
		if !m.tolerant {
			return cmp.Or(err, errors.New(m.failing[name]))
		}
		delete(m.apps, name)
	}
	return err
}

// inject runs the scenario in ctx, which also ends if one of the user's functions stops the test.
func (m *measurement) inject(parent, ctx context.Context, start startLoad) (i measure.Injection, err error) {
	prober, err := start(ctx)
	if err != nil {
		return i, err
	}
	m.prober = prober
	during, stopDuring := context.WithCancel(ctx)
	m.stopDuring = stopDuring
	m.startDuring = func() {
		if m.During != nil && m.acted == nil {
			m.acted = m.guard.start(func() { m.During(during) })
		}
	}
	i, err = prober.Inject(ctx, func(now faulttest.State) (fault.Fault, error) { return m.choose(ctx, now) },
		func(ctx context.Context) error { return m.hold(ctx, prober) })
	stopDuring() // in case the fault failed
	if m.acted != nil && !await(parent, m.acted, readyTimeout+m.timeout) {
		err = cmp.Or(err, errors.New("Scenario.During did not return"))
	}
	if err != nil {
		return i, err
	}
	resumed := latest(m.ended, i.Outage.End)
	// The application is not to blame if Vault fails again during the observation.
	laterOutages := func() []Outage { return prober.Outages(latest(resumed, i.Recovered)) }
	err = m.observe(ctx, resumed, laterOutages)
	i.Outages = slices.Concat(i.Outages, laterOutages())
	return i, err
}

// observe waits for the end of the observation, and then for all applications to be served. Each of Vault's later
// outages restarts that timeout, up to three times its length in total.
func (m *measurement) observe(ctx context.Context, resumed time.Time, laterOutages func() []Outage) error {
	end := m.observer.end(resumed, m.Observe)
	if err := timeline.Sleep(ctx, time.Until(end)); err != nil {
		return err
	}
	limit := latest(end.Add(m.timeout), time.Now().Add(2*(callTimeout+probe.ServedFor)))
	return poll(ctx, limit.Add(2*m.timeout), func() bool {
		finished := true
		for _, a := range m.apps {
			if a.served(resumed) {
				a.finished.Store(true) // so that its result does not depend on how long the others take
			}
			finished = finished && a.finished.Load()
		}
		return finished || !time.Now().Before(extend(limit, laterOutages(), m.timeout))
	})
}

// extend returns a limit that is at least timeout after each outage.
func extend(limit time.Time, outages []Outage, timeout time.Duration) time.Time {
	for _, outage := range outages {
		limit = latest(limit, outage.End.Add(timeout))
	}
	return limit
}

func (m *measurement) choose(ctx context.Context, now faulttest.State) (fault.Fault, error) {
	now = m.withParts(now)
	var chosen fault.Fault
	var err error
	done := m.guard.start(func() { chosen, err = m.Fault(now) })
	if !await(ctx, done, m.timeout) {
		return nil, errors.New("the function did not return")
	}
	if err != nil || chosen == nil {
		return nil, err
	}
	switch f := chosen.(type) {
	case *fault.ClientPartition:
		m.blocksAll = f.Clients == allClients
		m.blocksSome = !m.blocksAll
	case *rollingRestart:
		f.podDeleted = m.startDuring
	case keyStoreOutage:
		return nil, errors.New("only a pod that restarts calls the key store: use Overlap(KeyStoreOutage, DrainActive)")
	}
	extendPartition(chosen, m.Hold)
	if duration := fault.DurationOf(chosen); duration > 0 {
		if m.Hold > duration {
			return nil, fmt.Errorf("Scenario.Hold is %s, but %s ends by itself after %s", m.Hold, chosen.Kind(), duration)
		}
		m.expiry = time.Now().Add(measure.Lead + duration)
	}
	return chosen, nil
}

// extendPartition lets a partition with the default lifetime outlast a long Scenario.Hold.
func extendPartition(f fault.Fault, hold time.Duration) {
	const longest = 5 * time.Minute
	if hold <= maxRecoveryTimeout || fault.DurationOf(f) != partitionLifetime {
		return
	}
	switch f := f.(type) {
	case *fault.ZonePartition:
		f.Duration = longest
	case *fault.ClientPartition:
		f.Duration = longest
	case *fault.ZoneLoss:
		f.Duration = longest
	}
}

// hold returns when the fault is to be undone.
func (m *measurement) hold(ctx context.Context, prober faultLoad) error {
	m.unreachable.Store(m.blocksAll)
	defer m.unreachable.Store(false)
	m.startDuring()
	defer m.stopDuring()
	since, expired := time.Now(), false
	var lastServed time.Time
	return poll(ctx, since.Add(max(m.Hold, m.timeout)), func() bool {
		if m.expiry.IsZero() || time.Now().Before(m.expiry) {
			m.ended = time.Now()
		} else if !expired {
			m.ended, expired = m.expiry, true
			if m.vaultServed && !m.blocksSome {
				return true // an application that recovers from now on did not fail over
			}
		}
		m.vaultServed = prober.Served(since)
		if m.vaultServed {
			lastServed = time.Now()
		}
		// A blocked application is served only by its cache, which must not end the fault.
		finished := m.vaultServed && (!m.blocksSome || expired) && (m.acted == nil || closed(m.acted))
		for _, a := range m.apps {
			a.servedByUndo = a.served(since)
			finished = finished && a.servedByUndo
		}
		if m.awaitsDuring {
			return closed(m.acted)
		}
		// One sample is no proof of an outage, because the prober's results can arrive late.
		cannotRecover := time.Since(lastServed) > probe.ServedFor || m.blocksSome
		return time.Since(since) >= m.Hold && (finished || m.Hold > 0 && cannotRecover)
	})
}

// poll calls done until it returns true or limit has passed.
func poll(ctx context.Context, limit time.Time, done func() bool) error {
	over := func(context.Context) (bool, error) { return done() || !time.Now().Before(limit), nil }
	if wait.PollUntilContextCancel(ctx, pollInterval, true, over) != nil {
		return context.Cause(ctx)
	}
	return nil
}

func latest(times ...time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }
