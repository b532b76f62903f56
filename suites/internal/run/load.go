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
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/experiment"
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

// traffic implements conformance.Load.
type traffic struct {
	*experiment.Load

	target *target.Target
	dir    string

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
	// The load starts at its lowest rate, until fit has measured the machine.
	t := &traffic{target: l.vault.target, dir: l.recorder.dir, loadDivisor: maxLoadDivisor, reduced: 1}
	t.Load, err = experiment.StartLoad(ctx, l.vault.target, experiment.LoadOptions{
		Lifetime: l.plan.loadLifetime(), Rate: probe.DefaultRate, Divisor: t.loadDivisor, ExtraRate: l.plan.opts.Load, Outside: true,
		Configure: l.configure, Sampling: l.recorder.Sampling, Remark: l.results.remark,
	})
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, t.close(context.WithoutCancel(ctx)))
		}
	}()
	apart, err := t.compareMachines(ctx, cmp.Or(t.Namespace, probe.DefaultNamespace))
	if err != nil {
		slog.Warn("cannot determine whether Vault and the prober share a machine; assuming that they do", "reason", err.Error())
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

func (l *load) configure(o *probe.Options) {
	l.results.secrets.add(leak.Needle{Name: "load-token", Value: []byte(o.Token)})
	o.RunID, o.Image, o.Seed = l.vault.runID, l.vault.proberImage(l.plan.opts), uint64(l.plan.seed)
	o.Log, o.WriteShare, o.Ingress = l.recorder.log, writeShare, l.vault.ingress
	if !l.plan.traits.Deployment { // a Deployment's pods get new names when they are replaced
		for _, pod := range slices.Sorted(maps.Keys(o.Pods)) {
			o.Ways = append(o.Ways, probe.DirectRoute{Route: pod, Pod: pod, Rate: podRate})
		}
	}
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
	client.SetToken(t.Token)
	_, err = client.Logical().WriteWithContext(ctx, provision.Name+"/data/"+key, map[string]any{
		"data": map[string]any{"at": time.Now().UTC().Format(time.RFC3339Nano)},
	})
	return err
}

func (t *traffic) Final(ctx context.Context) ([]history.Op, history.Final, error) {
	ops, final, readErr := experiment.ReadBack(ctx, t.Load)
	if readErr != nil && final.Unread == "" {
		return nil, history.Final{}, readErr
	}
	t.drained = true
	// Save the history first, so that it is available even if the evaluation fails.
	if err := t.save(ops); err != nil {
		return nil, history.Final{}, err
	}
	return ops, final, readErr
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

// close saves the history before it removes the load from Vault, which can take minutes.
func (t *traffic) close(ctx context.Context) error {
	return errors.Join(t.Stop(ctx), t.save(t.AppendHistory(nil)), t.Remove(ctx))
}
