package conformance

import (
	"context"
	"errors"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/vaultproof/vaultproof/pkg/judge"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

const (
	// routingRecovery is the least time that routing gets after a fault that suspended it. A pod that could not reach the
	// API server backs off for up to 30 s, and then waits 5 s for its next attempt.
	routingRecovery = 45 * time.Second
	// pollEvery is how often the pods are read for the record, and pollTimeout how long that may take.
	pollEvery, pollTimeout = 2 * time.Second, 15 * time.Second
)

// startRecord records, until stopRecord is called, what routing and re-unseal are evaluated over.
func (s *session) startRecord(ctx context.Context) {
	wrongPod := s.baseBudgets["ACT-04"].P95 // no election is part of it
	failedPod := s.budgets["ACT-04"].P95 + s.budgets["ACT-04"].Unsure
	s.note(timeline.Bound, timeline.BoundWrongPod, wrongPod.String())
	s.note(timeline.Bound, timeline.BoundFailedPod, failedPod.String())
	s.note(timeline.Bound, timeline.BoundRecovery, max(routingRecovery, failedPod).String())
	s.note(timeline.Bound, timeline.BoundSealed, s.baseBudgets["RES-08"].P95.String())
	if s.unsealsItself() {
		s.note(timeline.Unverifiable, string(report.Reunseal), "a run with --unseal tests no unsealer")
	}
	watch, err := s.watchRouting(ctx)
	if err != nil {
		s.note(timeline.Unverifiable, string(report.Routing), err.Error())
	}
	s.watchesRouting = watch != nil
	s.recordSettings(ctx)
	p := &podPoller{session: s, last: map[stateKey]timeline.Event{}}
	p.poll(ctx)
	polling, stop := context.WithCancel(ctx)
	var poller sync.WaitGroup
	poller.Go(func() {
		for timeline.Sleep(polling, pollEvery) == nil {
			p.poll(ctx)
		}
	})
	s.stopRecord = func(ctx context.Context, limit time.Duration) {
		stop()
		poller.Wait()
		p.pollUntilDecided(ctx, limit)
		if watch != nil {
			watch.Stop()
		}
	}
}

// Sampling implements inject.Observer.
func (s *session) Sampling(prober *probe.Prober) *timeline.Log {
	s.sampler.Store(prober)
	if s.watchesRouting {
		return timeline.New(nil) // the prober's watch is then only for its list of pods
	}
	return s.log
}

func (s *session) note(kind timeline.Kind, subject, value string) {
	s.log.Append(timeline.Event{Kind: kind, Subject: subject, Value: value})
}

// watchRouting records the active labels and the endpoints of the Services that must follow the leader.
func (s *session) watchRouting(ctx context.Context) (*probe.Watcher, error) {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	t := s.target
	if withoutStandby(s.traits) != "" || t.ActiveService == "" {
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
		s.note(timeline.Unverifiable, string(report.Routing), "no Service selects the active pod by its label")
	}
	watch, err := probe.Watch(ctx, t.Client, probe.WatchOptions{
		Namespace: t.Namespace, Selector: t.Selector.String() + ",!" + target.RunLabel, ActiveLabel: t.ActiveLabel,
		Services: sets.List(sets.New(activeOnly...).Insert(t.ActiveService)), Log: s.log,
	})
	if err != nil {
		return nil, err
	}
	s.note(timeline.Service, t.ActiveService, timeline.AllPods)
	for _, name := range activeOnly {
		e := timeline.Event{Kind: timeline.Service, Subject: name, Value: timeline.ActiveOnly}
		if s.traits.ReadinessRoute && name == t.ActiveService {
			e.Detail = judge.ByReadiness
		}
		s.log.Append(e)
	}
	return watch, nil
}

var errNoFailover = errors.New("Vault has no standby, or no Service for clients")
