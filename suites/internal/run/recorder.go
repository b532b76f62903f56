package run

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/promisecheck"
	"github.com/vaultproof/vaultproof/pkg/record/history"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/run/diagnose"
)

// recorder records what happens to Vault: the timeline, the client history and the evidence of each trial.
type recorder struct {
	core

	log       *timeline.Log
	dir       string // empty outside a run
	started   time.Time
	collector diagnose.Collector
	sampler   atomic.Pointer[probe.Prober] // while it samples the pods
	history   atomic.Pointer[promisecheck.Judgement]

	stopRecord     func(context.Context, time.Duration) // nil unless the pods are watched
	watchesRouting bool                                 // the record has the labels and the endpoints without the load
}

func newRecorder(plan *planner, vault *subject, found *results, log *timeline.Log, dir string) *recorder {
	return &recorder{core: core{plan, vault, found}, log: log, dir: dir, started: time.Now()}
}

// routingCheck is the check whose budget bounds the promise about routing.
const routingCheck = "ACT-04"

const (
	// routingRecovery is the least time that routing gets after a fault that suspended it. A pod that could not reach the
	// API server backs off for up to 30 s, and then waits 5 s for its next attempt.
	routingRecovery = 45 * time.Second
	// pollEvery is how often the pods are read for the record, and pollTimeout how long that may take.
	pollEvery, pollTimeout = 2 * time.Second, 15 * time.Second
)

// startRecord records, until stopRecord is called, what routing and re-unseal are evaluated over.
func (rec *recorder) startRecord(ctx context.Context) {
	wrongPod := rec.plan.budgets.base[routingCheck].P95 // no election is part of it
	failedPod := rec.plan.budgets.current[routingCheck].P95 + rec.plan.budgets.current[routingCheck].Unsure
	rec.note(timeline.Bound, timeline.BoundWrongPod, wrongPod.String())
	rec.note(timeline.Bound, timeline.BoundFailedPod, failedPod.String())
	rec.note(timeline.Bound, timeline.BoundRecovery, max(routingRecovery, failedPod).String())
	rec.note(timeline.Bound, timeline.BoundSealed, rec.plan.budgets.base["RES-08"].P95.String())
	if rec.plan.unsealsItself() {
		rec.note(timeline.Unverifiable, string(report.Reunseal), "a run with --unseal tests no unsealer")
	}
	watch, err := rec.watchRouting(ctx)
	if err != nil {
		rec.note(timeline.Unverifiable, string(report.Routing), err.Error())
	}
	rec.watchesRouting = watch != nil
	rec.recordSettings(ctx)
	p := &podPoller{recorder: rec, last: map[stateKey]timeline.Event{}}
	p.poll(ctx)
	polling, stop := context.WithCancel(ctx)
	var poller sync.WaitGroup
	poller.Go(func() {
		for timeline.Sleep(polling, pollEvery) == nil {
			p.poll(ctx)
		}
	})
	rec.stopRecord = func(ctx context.Context, limit time.Duration) {
		stop()
		poller.Wait()
		p.pollUntilDecided(ctx, limit)
		if watch != nil {
			watch.Stop()
		}
	}
}

// Sampling makes a prober the source of the pods' roles and seals. It returns the log for that prober's watch.
func (rec *recorder) Sampling(prober *probe.Prober) *timeline.Log {
	rec.sampler.Store(prober)
	if rec.watchesRouting {
		return timeline.New(nil) // the prober's watch is then only for its list of pods
	}
	return rec.log
}

func (rec *recorder) note(kind timeline.Kind, subject, value string) {
	rec.log.Append(timeline.Event{Kind: kind, Subject: subject, Value: value})
}

// watchRouting records the active labels and the endpoints of the Services that must follow the leader.
func (rec *recorder) watchRouting(ctx context.Context) (*probe.Watcher, error) {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	t := rec.vault.target
	if withoutStandby(rec.plan.traits) != "" || t.ActiveService == "" {
		return nil, errNoFailover
	}
	if err := t.MustAllow(ctx, []target.Permission{
		{Verb: "watch", Resource: "pods", Namespace: t.Namespace},
		{Verb: "watch", Group: "discovery.k8s.io", Resource: "endpointslices", Namespace: t.Namespace},
	}); err != nil {
		return nil, err
	}
	activeOnly, err := t.ActiveServices(ctx)
	if err != nil {
		return nil, err
	}
	if len(activeOnly) == 0 {
		rec.note(timeline.Unverifiable, string(report.Routing), "no Service selects the active pod by its label")
	}
	watch, err := probe.Watch(ctx, t.Client, probe.WatchOptions{
		Namespace: t.Namespace, Selector: t.Selector.String() + ",!" + target.RunLabel, ActiveLabel: t.ActiveLabel,
		Services: sets.List(sets.New(activeOnly...).Insert(t.ActiveService)), Log: rec.log,
	})
	if err != nil {
		return nil, err
	}
	rec.note(timeline.Service, t.ActiveService, timeline.AllPods)
	for _, name := range activeOnly {
		e := timeline.Event{Kind: timeline.Service, Subject: name, Value: timeline.ActiveOnly}
		if rec.plan.traits.ReadinessRoute && name == t.ActiveService {
			e.Detail = promisecheck.ByReadiness
		}
		rec.log.Append(e)
	}
	return watch, nil
}

var errNoFailover = errors.New("Vault has no standby, or no Service for clients")

// endRecord stops observing the pods and the Services.
func (rec *recorder) endRecord(ctx context.Context) {
	if rec.stopRecord != nil {
		rec.stopRecord(ctx, finishTimeout/2) // the cleanup needs the rest
	}
	if rec.results.incomplete() {
		rec.note(timeline.End, "", "stopped early")
	} else {
		rec.note(timeline.End, "", "")
	}
}

// operations returns the client history so far.
func (rec *recorder) operations() []history.Op {
	prober := rec.sampler.Load()
	if prober == nil {
		return nil
	}
	return prober.AppendHistory(nil)
}
