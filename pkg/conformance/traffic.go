package conformance

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http/httptrace"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/provision"
	"github.com/vaultproof/vaultproof/pkg/record/history"
	"github.com/vaultproof/vaultproof/pkg/record/leak"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// HistoryFile is the file in the run's directory that contains every operation of the load.
const HistoryFile = history.File

// outsideReadTimeout limits reading the final state of the keys written from outside the cluster.
const outsideReadTimeout = 15 * time.Second

// Traffic is the client load that runs until the end of the run. It sends requests through the active Service,
// directly to each pod, and from outside the cluster, and it watches pod labels and endpoints.
type Traffic struct {
	// Apart is true if Vault runs on other machines than the prober. CPU starvation of the prober then does not
	// explain a slow Vault. The nodes of a kind cluster share one machine.
	Apart bool

	prober  *probe.Prober
	outside *probe.Outside // nil if Vault is not reachable from outside the cluster
	fleet   *probe.Fleet   // nil without --load
	watch   *probe.Watcher
	access  *provision.Access
	target  *target.Target
	dir     string
	run     *session

	loadDivisor int  // the machine sustains one in this many operations; 0 until that is known
	reduced     int  // the last argument of ReduceRate
	drained     bool // the last operations are in the timeline
}

// startTraffic starts the load on the first call. Checks share the load, so that each fault affects clients that were
// already running. If a check times out before the load has started, the next check starts it.
func (s *session) startTraffic(ctx context.Context, r *Case) (*Traffic, error) {
	return Share(ctx, r, "load", func(ctx context.Context) (*Traffic, error) {
		var err error
		s.traffic, err = s.newTraffic(ctx) // stored for stopTraffic
		return s.traffic, err
	})
}

func (s *session) newTraffic(ctx context.Context) (_ *Traffic, err error) {
	access, err := provision.Load(ctx, s.target, s.loadLifetime())
	if err != nil {
		return nil, err
	}
	s.keepSecret(leak.Needle{Name: "load-token", Value: []byte(access.Token)})
	for _, what := range access.LeftOut {
		s.leaveOut(what)
	}
	mix := access.Mix(probe.DefaultRate)
	t := &Traffic{access: access, target: s.target, dir: s.dir, run: s}
	defer func() {
		if err != nil {
			err = errors.Join(err, t.close(context.WithoutCancel(ctx)))
		}
	}()
	load := access.Options
	load.RunID = s.runID
	load.Image = s.proberImage()
	load.Seed = uint64(s.seed)
	load.Log = s.log
	load.Rate, load.Mix, load.WriteShare = mix.Total(), mix, writeShare
	load.Ingress = s.ingress
	if !s.traits.Deployment { // a Deployment's pods get new names when they are replaced
		for _, pod := range slices.Sorted(maps.Keys(load.Pods)) {
			load.Ways = append(load.Ways, probe.DirectRoute{Route: pod, Pod: pod, Rate: podRate})
		}
	}
	t.prober, err = probe.Start(ctx, s.target.Config, load)
	if err != nil {
		return nil, fmt.Errorf("starting the load: %w", err)
	}
	if err := t.setLoadDivisor(ctx, maxLoadDivisor); err != nil { // until fit has measured the machine
		return nil, fmt.Errorf("starting the load: %w", err)
	}
	if err := t.compareMachines(ctx, cmp.Or(load.Namespace, probe.DefaultNamespace)); err != nil {
		slog.Warn("cannot determine whether Vault and the prober share a machine; assuming that they do", "reason", err.Error())
	}
	if err := t.startExtraLoad(ctx, load, s.opts.Load); err != nil {
		return nil, fmt.Errorf("starting the additional load of %d requests per second: %w", s.opts.Load, err)
	}
	if err := t.startOutside(ctx, s.runID, uint64(s.seed)); err != nil {
		s.leaveOut("requests from outside the cluster: " + err.Error())
	}
	t.watch, err = access.Watch(ctx, t.prober, s.Sampling(t.prober))
	if err != nil {
		return nil, err
	}
	capacity, err := t.fit(ctx, s.log)
	if err != nil {
		return nil, err
	}
	if err := t.awaitReach(ctx, s.log); err != nil {
		return nil, err
	}
	s.mu.Lock()
	s.capacity = &capacity
	s.mu.Unlock()
	return t, nil
}

// leaveOut reports that a part of the load is skipped, so that it is not assumed to be evaluated.
func (s *session) leaveOut(what string) {
	slog.Warn("skipping part of the load", "reason", what)
	s.remark("Part of the load was skipped and is not evaluated: " + what)
}

// writeShare is the fraction of register operations that are writes. A write costs Vault several times as much as a
// read, plus a disk write on all three nodes; a fraction of one half would saturate two CPUs.
const writeShare = 0.25

// podRate is the number of operations per second sent directly to each pod, bypassing the Service.
const podRate = 0.5

// Rate returns the scheduled number of key reads and writes per second through the Service. Outages are computed
// from these operations.
func (t *Traffic) Rate() float64 { return t.prober.Rate() }

// RateDuring returns the lowest value that Rate had during a span.
func (t *Traffic) RateDuring(span timeline.Span) float64 { return t.prober.RateDuring(span) }

// ReduceRate lowers that load to one in n operations; 1 restores the rate that fits the machine. Use it in a check
// that generates so much load of its own that a small machine cannot sustain both.
func (t *Traffic) ReduceRate(ctx context.Context, n int) error {
	t.reduced = n
	return t.prober.Thin(ctx, n*max(1, t.loadDivisor))
}

// ResetDefaultClient gives the client with vault/api's default transport new connections, so that a trial does not
// inherit a dead one.
func (t *Traffic) ResetDefaultClient(ctx context.Context) error {
	return t.prober.ResetDefaultClient(ctx)
}

// StopDefaultClient stops that client, whose requests would only add load between trials.
func (t *Traffic) StopDefaultClient(ctx context.Context) error {
	return t.prober.StopDefaultClient(ctx)
}

// DefaultClient returns the outages of that client between from and to.
func (t *Traffic) DefaultClient(from, to time.Time) probe.ClientOutages {
	return t.prober.DefaultClient(from, to)
}

// Ops returns the key reads and writes through the Service that have completed so far.
func (t *Traffic) Ops() []history.Op { return t.prober.Ops() }

// Operations returns the completed operations of every kind and route, in order of completion for each route.
func (t *Traffic) Operations() []probe.Operation {
	ops := t.prober.Operations()
	if t.outside != nil {
		ops = append(ops, t.outside.Operations()...)
	}
	return ops
}

// Latencies returns the latencies before, during and after a fault, for every kind of operation and route.
func (t *Traffic) Latencies(span timeline.Span) []probe.Around {
	ops := t.prober.Between(span.Start, span.End)
	if t.outside != nil {
		ops = append(ops, t.outside.Between(span.Start, span.End)...)
	}
	return probe.Latencies(ops, span)
}

// Flow waits for d while the load runs.
func (t *Traffic) Flow(ctx context.Context, d time.Duration) error {
	return t.prober.Flow(ctx, d)
}

// Sync waits until the timeline contains every event up to now.
func (t *Traffic) Sync(ctx context.Context) error {
	if t.drained {
		return t.prober.Err()
	}
	return t.Flow(ctx, probe.Lag)
}

// ErrNotSent means that a request never reached the pod, so nothing can be concluded about the pod.
var ErrNotSent = errors.New("the request was not sent")

// WriteTo writes a key directly to one pod, bypassing the Service, with the load's token. It returns nil if the pod
// acknowledged the write. Any error other than ErrNotSent means that the pod received the request and did not
// acknowledge it.
func (t *Traffic) WriteTo(ctx context.Context, pod, key string) error {
	var sent atomic.Bool
	trace := &httptrace.ClientTrace{WroteRequest: func(w httptrace.WroteRequestInfo) { sent.Store(w.Err == nil) }}
	err := t.writeTo(httptrace.WithClientTrace(ctx, trace), pod, key)
	if err != nil && !sent.Load() {
		return fmt.Errorf("%w to pod %s: %w", ErrNotSent, pod, err)
	}
	return err
}

func (t *Traffic) writeTo(ctx context.Context, pod, key string) error {
	client, closeClient, err := t.target.Pod(ctx, pod)
	if err != nil {
		return err
	}
	defer closeClient()
	client.SetToken(t.access.Token)
	_, err = client.Logical().WriteWithContext(ctx, provision.Name+"/data/"+key, map[string]any{
		"data": map[string]any{"at": time.Now().UTC().Format(time.RFC3339Nano)},
	})
	return err
}

// Final stops the load, saves the history of all operations, and reads the final state of every key and journal.
// If only that state is incomplete, it returns the history and a state in which Unread is set, along with the error.
func (t *Traffic) Final(ctx context.Context) ([]history.Op, history.Final, error) {
	t.run.sampler.Store(nil)
	final, readErr := t.prober.Final(ctx)
	if readErr != nil && final.Unread == "" {
		return nil, history.Final{}, readErr
	}
	if t.fleet != nil {
		state, err := t.fleet.Final(ctx)
		if fleetErr := t.fleet.Err(); fleetErr != nil || err != nil && state.Unread == "" {
			return nil, history.Final{}, errors.Join(err, fleetErr)
		}
		maps.Copy(final.Registers, state.Registers)
		final.Unread = cmp.Or(final.Unread, state.Unread)
		readErr = cmp.Or(readErr, err)
	}
	t.finishOutside(ctx, &final)
	if err := t.Sync(context.WithoutCancel(ctx)); err != nil { // the reads may have used up the time
		return nil, history.Final{}, err
	}
	t.drained = true
	ops := t.all()
	final.Operations = len(ops)
	final.TokenExpires = t.access.Expires().UnixNano()
	// Save the history first, so that it is available even if the evaluation fails.
	if err := t.save(ops); err != nil {
		return nil, history.Final{}, err
	}
	return ops, final, readErr
}

// all returns the history of every kind of operation and route.
func (t *Traffic) all() []history.Op {
	var ops []history.Op
	if t.outside != nil {
		ops = t.outside.AppendHistory(ops)
	}
	if t.fleet != nil {
		ops = t.fleet.AppendHistory(ops)
	}
	return t.prober.AppendHistory(ops)
}

// finishOutside stops the external load and adds the final state of its keys to final. If that state cannot be read,
// the ingress is at fault, not Vault: the operations cannot be verified, so they are omitted with a remark in the report.
func (t *Traffic) finishOutside(ctx context.Context, final *history.Final) {
	if t.outside == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, outsideReadTimeout)
	defer cancel()
	state, err := t.outside.Final(ctx)
	if err != nil {
		t.outside = nil
		slog.Warn("writes from outside the cluster are not evaluated", "reason", err.Error())
		t.run.remark("Reads and writes from outside the cluster are not evaluated, " +
			"because the final state of their keys could not be read: " + err.Error())
		return
	}
	maps.Copy(final.Registers, state.Registers)
}

func (t *Traffic) save(ops []history.Op) error {
	if err := history.Save(filepath.Join(t.dir, HistoryFile), ops); err != nil {
		return fmt.Errorf("saving the request history: %w", err)
	}
	return nil
}

// beginToStopTraffic starts stopTraffic in the background. Vault takes half a minute to delete the keys of a run,
// one at a time.
func (s *session) beginToStopTraffic(ctx context.Context) {
	if s.traffic == nil || s.trafficStopped != nil {
		return
	}
	s.trafficStopped = inBackground(ctx, finishTimeout, s.traffic.close)
}

// stopTraffic stops the load and deletes its data from Vault, or waits for a shutdown that is in progress.
func (s *session) stopTraffic(ctx context.Context) error {
	switch {
	case s.trafficStopped != nil:
		return s.trafficStopped()
	case s.traffic != nil:
		return s.traffic.close(ctx)
	}
	return nil
}

// inBackground starts work with a timeout of limit, ignoring the cancellation of ctx. wait blocks until it returns.
func inBackground(ctx context.Context, limit time.Duration, work func(context.Context) error) (wait func() error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), limit)
	var err error
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		defer cancel()
		err = work(ctx)
	}()
	return func() error {
		<-ended
		return err
	}
}

func (t *Traffic) close(ctx context.Context) error {
	var errs []error
	t.run.sampler.Store(nil)
	if t.watch != nil {
		t.watch.Stop()
	}
	if t.outside != nil {
		t.outside.Stop()
	}
	stop, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	if t.fleet != nil {
		errs = append(errs, t.fleet.Stop(stop))
	}
	if t.prober != nil {
		errs = append(errs, t.prober.Stop(stop), t.save(t.all()))
	}
	return errors.Join(append(errs, t.access.Remove(ctx))...)
}
