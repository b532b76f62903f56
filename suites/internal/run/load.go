package run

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

	"golang.org/x/sync/errgroup"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/record/history"
	"github.com/vaultproof/vaultproof/pkg/record/leak"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/run/provision"
)

// load starts the client load when the first check needs it, and stops it at the end of the run.
type load struct {
	core
	recorder *recorder

	traffic *traffic // nil until a check needs the load
	// trafficStopped waits until the load has stopped. It is nil unless the shutdown began before the end of the run.
	trafficStopped func() error
}

// outsideReadTimeout limits reading the final state of the keys written from outside the cluster.
const outsideReadTimeout = 15 * time.Second

// traffic implements conformance.Load.
type traffic struct {
	*probe.Prober // the load through the Service

	outside  *probe.Outside // nil if Vault is not reachable from outside the cluster
	fleet    *probe.Fleet   // nil without --load
	watch    *probe.Watcher
	access   *provision.Access
	target   *target.Target
	dir      string
	recorder *recorder
	results  *results

	loadDivisor int  // the machine sustains one in this many operations; 0 until that is known
	reduced     int  // the last argument of ReduceRate
	drained     bool // the last operations are in the timeline
}

// startTraffic starts the load on the first call. Checks share the load, so that each fault affects clients that were
// already running. If a check times out before the load has started, the next check starts it.
func (l *load) startTraffic(ctx context.Context, r *conformance.Case) (*conformance.Traffic, error) {
	return conformance.Share(ctx, r, "load", l.newTraffic)
}

func (l *load) newTraffic(ctx context.Context) (_ *conformance.Traffic, err error) {
	access, err := provision.Load(ctx, l.vault.target, l.plan.loadLifetime())
	if err != nil {
		return nil, err
	}
	l.results.secrets.add(leak.Needle{Name: "load-token", Value: []byte(access.Token)})
	for _, what := range access.LeftOut {
		l.results.leaveOut(what)
	}
	mix := access.Mix(probe.DefaultRate)
	t := &traffic{access: access, target: l.vault.target, dir: l.recorder.dir, recorder: l.recorder, results: l.results}
	defer func() {
		if err != nil {
			err = errors.Join(err, t.close(context.WithoutCancel(ctx)))
		}
	}()
	load := access.Options
	load.RunID = l.vault.runID
	load.Image = l.vault.proberImage(l.plan.opts)
	load.Seed = uint64(l.plan.seed)
	load.Log = l.recorder.log
	load.Rate, load.Mix, load.WriteShare = mix.Total(), mix, writeShare
	load.Ingress = l.vault.ingress
	if !l.plan.traits.Deployment { // a Deployment's pods get new names when they are replaced
		for _, pod := range slices.Sorted(maps.Keys(load.Pods)) {
			load.Ways = append(load.Ways, probe.DirectRoute{Route: pod, Pod: pod, Rate: podRate})
		}
	}
	t.Prober, err = probe.Start(ctx, l.vault.target.Config, load)
	if err != nil {
		return nil, fmt.Errorf("starting the load: %w", err)
	}
	if err := t.setLoadDivisor(ctx, maxLoadDivisor); err != nil { // until fit has measured the machine
		return nil, fmt.Errorf("starting the load: %w", err)
	}
	apart, err := t.compareMachines(ctx, cmp.Or(load.Namespace, probe.DefaultNamespace))
	if err != nil {
		slog.Warn("cannot determine whether Vault and the prober share a machine; assuming that they do", "reason", err.Error())
	}
	if err := t.startExtraLoad(ctx, load, l.plan.opts.Load); err != nil {
		return nil, fmt.Errorf("starting the additional load of %d requests per second: %w", l.plan.opts.Load, err)
	}
	if err := t.startOutside(ctx, l.vault.runID, uint64(l.plan.seed)); err != nil {
		l.results.leaveOut("requests from outside the cluster: " + err.Error())
	}
	t.watch, err = access.Watch(ctx, t.Prober, l.recorder.Sampling(t.Prober))
	if err != nil {
		return nil, err
	}
	capacity, err := t.fit(ctx, l.recorder.log, apart)
	if err != nil {
		return nil, err
	}
	if err := t.awaitReach(ctx, l.recorder.log); err != nil {
		return nil, err
	}
	l.results.setCapacity(capacity)
	l.traffic = t // for stopTraffic
	return &conformance.Traffic{Apart: apart, Load: t}, nil
}

// writeShare is the fraction of register operations that are writes. A write costs Vault several times as much as a
// read, plus a disk write on all three nodes; a fraction of one half would saturate two CPUs.
const writeShare = 0.25

// podRate is the number of operations per second sent directly to each pod, bypassing the Service.
const podRate = 0.5

func (t *traffic) ReduceRate(ctx context.Context, n int) error {
	t.reduced = n
	return t.Prober.Thin(ctx, n*max(1, t.loadDivisor))
}

func (t *traffic) Operations() []probe.Operation {
	ops := t.Prober.Operations()
	if t.outside != nil {
		ops = append(ops, t.outside.Operations()...)
	}
	return ops
}

func (t *traffic) Latencies(span timeline.Span) []probe.Around {
	ops := t.Prober.Between(span.Start, span.End)
	if t.outside != nil {
		ops = append(ops, t.outside.Between(span.Start, span.End)...)
	}
	return probe.Latencies(ops, span)
}

func (t *traffic) Sync(ctx context.Context) error {
	if t.drained {
		return t.Prober.Err()
	}
	return t.Flow(ctx, probe.Lag)
}

func (t *traffic) WriteTo(ctx context.Context, pod, key string) error {
	var sent atomic.Bool
	trace := &httptrace.ClientTrace{WroteRequest: func(w httptrace.WroteRequestInfo) { sent.Store(w.Err == nil) }}
	err := t.writeTo(httptrace.WithClientTrace(ctx, trace), pod, key)
	if err != nil && !sent.Load() {
		return fmt.Errorf("%w to pod %s: %w", conformance.ErrNotSent, pod, err)
	}
	return err
}

func (t *traffic) writeTo(ctx context.Context, pod, key string) error {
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

func (t *traffic) Final(ctx context.Context) ([]history.Op, history.Final, error) {
	t.recorder.sampler.Store(nil)
	final, readErr := t.Prober.Final(ctx)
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
func (t *traffic) all() []history.Op {
	var ops []history.Op
	if t.outside != nil {
		ops = t.outside.AppendHistory(ops)
	}
	if t.fleet != nil {
		ops = t.fleet.AppendHistory(ops)
	}
	return t.Prober.AppendHistory(ops)
}

// finishOutside stops the external load and adds the final state of its keys to final. If that state cannot be read,
// the ingress is at fault, not Vault: the operations cannot be verified, so they are omitted with a remark in the report.
func (t *traffic) finishOutside(ctx context.Context, final *history.Final) {
	if t.outside == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, outsideReadTimeout)
	defer cancel()
	state, err := t.outside.Final(ctx)
	if err != nil {
		t.outside = nil
		slog.Warn("writes from outside the cluster are not evaluated", "reason", err.Error())
		t.results.remark("Reads and writes from outside the cluster are not evaluated, " +
			"because the final state of their keys could not be read: " + err.Error())
		return
	}
	maps.Copy(final.Registers, state.Registers)
}

func (t *traffic) save(ops []history.Op) error {
	if err := history.Save(filepath.Join(t.dir, history.File), ops); err != nil {
		return fmt.Errorf("saving the request history: %w", err)
	}
	return nil
}

// beginToStopTraffic starts stopTraffic in the background. Vault takes half a minute to delete the keys of a run,
// one at a time.
func (l *load) beginToStopTraffic(ctx context.Context) {
	if l.traffic == nil || l.trafficStopped != nil {
		return
	}
	l.trafficStopped = inBackground(ctx, finishTimeout, l.traffic.close)
}

// stopTraffic stops the load and deletes its data from Vault, or waits for a shutdown that is in progress.
func (l *load) stopTraffic(ctx context.Context) error {
	switch {
	case l.trafficStopped != nil:
		return l.trafficStopped()
	case l.traffic != nil:
		return l.traffic.close(ctx)
	}
	return nil
}

// inBackground starts work with a timeout of limit, ignoring the cancellation of ctx. wait blocks until it returns.
func inBackground(ctx context.Context, limit time.Duration, work func(context.Context) error) (wait func() error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), limit)
	var background errgroup.Group
	background.Go(func() error {
		defer cancel()
		return work(ctx)
	})
	return background.Wait
}

func (t *traffic) close(ctx context.Context) error {
	var errs []error
	t.recorder.sampler.Store(nil)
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
	if t.Prober != nil {
		errs = append(errs, t.Prober.Stop(stop), t.save(t.all()))
	}
	return errors.Join(append(errs, t.access.Remove(ctx))...)
}
