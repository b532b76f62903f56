package conformance

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/timeline"
)

const (
	// routingRecovery is the least time that routing gets after a fault that suspended it. A pod that could not reach the
	// API server backs off for up to 30 s, and then waits 5 s for its next attempt.
	routingRecovery = 45 * time.Second
	// pollEvery is how often the pods are read for the record, and pollTimeout how long that may take or keep failing.
	pollEvery, pollTimeout = 2 * time.Second, 15 * time.Second
)

// startRecord records, until stopRecord is called, what routing and re-unseal are evaluated over.
func (s *session) startRecord(ctx context.Context) {
	if len(s.plan().Disruptions) == 0 {
		return
	}
	wrongPod := s.promised["ACT-04"].P95 // no election is part of it
	failedPod := s.budgets["ACT-04"].P95 + s.budgets["ACT-04"].Unsure
	s.note(timeline.Bound, timeline.BoundWrongPod, wrongPod.String())
	s.note(timeline.Bound, timeline.BoundFailedPod, failedPod.String())
	s.note(timeline.Bound, timeline.BoundRecovery, max(routingRecovery, failedPod).String())
	s.note(timeline.Bound, timeline.BoundSealed, s.promised["RES-08"].P95.String())
	if s.unsealsItself() {
		s.note(timeline.Unverifiable, string(report.Reunseal), "this run unsealed the pods itself")
	}
	watch, err := s.watchRouting(ctx)
	if err != nil {
		s.note(timeline.Unverifiable, string(report.Routing), err.Error())
	}
	s.watchesRouting = watch != nil
	p := &podPoller{session: s, last: map[stateKey]timeline.Event{}, read: time.Now()}
	p.poll(ctx)
	polling, stop := context.WithCancel(ctx)
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		for timeline.Sleep(polling, pollEvery) == nil {
			p.poll(ctx)
		}
	}()
	s.stopRecord = func(ctx context.Context) {
		stop()
		<-stopped
		p.poll(ctx)
		if watch != nil {
			watch.Stop()
		}
	}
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
	activeOnly, all := []string{t.ActiveService}, []string{t.ActiveService}
	if !s.traits.ActiveRoute {
		named, err := servicesNamedActive(ctx, t)
		if err != nil {
			return nil, err
		}
		activeOnly, all = named, sets.List(sets.New(named...).Insert(t.ActiveService))
		s.note(timeline.Unverifiable, string(report.Routing), "no Service selects the active pod by its label")
	}
	watch, err := probe.Watch(ctx, t.Client, probe.WatchOptions{
		Namespace: t.Namespace, Selector: t.Selector.String() + ",!" + target.RunLabel, ActiveLabel: t.ActiveLabel,
		Services: all, Log: s.log,
	})
	if err != nil {
		return nil, err
	}
	s.note(timeline.Service, t.ActiveService, timeline.AllPods)
	for _, name := range activeOnly {
		s.note(timeline.Service, name, timeline.ActiveOnly)
	}
	return watch, nil
}

var errNoFailover = errors.New("Vault has no standby, or no Service for clients")

// servicesNamedActive returns the Services named *-active that can select a Vault pod. Even without the active label in
// its selector, clients choose such a Service by its name.
func servicesNamedActive(ctx context.Context, t *target.Target) (names []string, err error) {
	pods, err := t.Pods(ctx)
	if err != nil {
		return nil, err
	}
	list, err := t.Client.CoreV1().Services(t.Namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, fmt.Errorf("listing Services in namespace %s: %w", t.Namespace, err)
	}
	for _, service := range list.Items {
		eligible := func(pod corev1.Pod) bool {
			return kube.ServiceSelects(&service, labels.Merge(pod.Labels, labels.Set{t.ActiveLabel: "true"}))
		}
		if strings.HasSuffix(service.Name, "-active") && slices.ContainsFunc(pods, eligible) {
			names = append(names, service.Name)
		}
	}
	return names, nil
}
