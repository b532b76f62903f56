package experiment

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"time"

	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/record/history"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/run/provision"
)

// stopTimeout limits fetching the clients' last results.
const stopTimeout = 30 * time.Second

// LoadOptions configure [StartLoad].
type LoadOptions struct {
	// Lifetime is the maximum duration of the load.
	Lifetime time.Duration
	// Rate is the number of reads and writes per second through the Service. Divisor, if set, starts with one in that many.
	Rate    float64
	Divisor int
	// ExtraRate is the number of operations per second from additional probers, which measure no outage.
	ExtraRate int
	// Outside adds a client outside the cluster.
	Outside bool

	// Configure completes the options of the probers, which have the addresses and the token.
	Configure func(*probe.Options)
	// Sampling receives the prober that samples the pods, and nil when that ends. It returns the log for the labels and
	// the endpoints.
	Sampling func(*probe.Prober) *timeline.Log
	// Remark, if set, receives a sentence for each part of the load that is not evaluated.
	Remark func(string)
}

// Load is a set of clients that continuously write to Vault and read the data back.
type Load struct {
	*probe.Prober // the load through the Service
	*provision.Access

	opts    LoadOptions
	target  *target.Target
	outside *probe.Outside // nil if no client is outside the cluster
	fleet   *probe.Fleet   // nil without an ExtraRate
	watch   *probe.Watcher
}

// StartLoad creates the load's mounts and token in Vault, and starts its clients. ctx limits only the startup. After an
// error, nothing is left; otherwise call Stop, and then Remove.
func StartLoad(ctx context.Context, t *target.Target, opts LoadOptions) (started *Load, err error) {
	access, err := provision.Load(ctx, t, opts.Lifetime)
	if err != nil {
		return nil, err
	}
	opts.Configure(&access.Options)
	l := &Load{Access: access, opts: opts, target: t}
	for _, what := range access.LeftOut {
		l.leaveOut(what)
	}
	defer func() { // also after a panic
		if started == nil {
			ctx := context.WithoutCancel(ctx)
			err = errors.Join(err, l.Stop(ctx), l.Remove(ctx))
		}
	}()
	err = l.start(ctx)
	if err != nil {
		return nil, err
	}
	return l, nil
}

func (l *Load) start(ctx context.Context) (err error) {
	opts, prober := l.opts, l.Access.Options
	prober.Mix = l.Access.Mix(opts.Rate)
	prober.Rate = prober.Mix.Total()
	l.Prober, err = probe.Start(ctx, l.target.Config, prober)
	if err == nil && opts.Divisor > 0 {
		err = l.Thin(ctx, opts.Divisor)
	}
	if err != nil {
		return fmt.Errorf("starting the load: %w", err)
	}
	if err := l.startFleet(ctx, prober); err != nil {
		return fmt.Errorf("starting the additional load of %d requests per second: %w", opts.ExtraRate, err)
	}
	if err := l.startOutside(ctx); err != nil {
		l.leaveOut("requests from outside the cluster: " + err.Error())
	}
	l.watch, err = l.Access.Watch(ctx, l.Prober, opts.Sampling(l.Prober))
	return err
}

// leaveOut reports that a part of the load is skipped, so that it is not assumed to be evaluated.
func (l *Load) leaveOut(what string) {
	l.remark("Part of the load was skipped and is not evaluated: " + what)
}

func (l *Load) remark(sentence string) {
	slog.Warn(sentence)
	if l.opts.Remark != nil {
		l.opts.Remark(sentence)
	}
}

// Operations returns the completed operations of the prober and of the client outside the cluster.
func (l *Load) Operations() []probe.Operation {
	ops := l.Prober.Operations()
	if l.outside != nil {
		ops = append(ops, l.outside.Operations()...)
	}
	return ops
}

// Latencies returns their latencies during a fault.
func (l *Load) Latencies(span timeline.Span) []probe.Around {
	ops := l.Between(span.Start, span.End)
	if l.outside != nil {
		ops = append(ops, l.outside.Between(span.Start, span.End)...)
	}
	return probe.Latencies(ops, span)
}

// AppendHistory appends the history of every kind of operation and route.
func (l *Load) AppendHistory(ops []history.Op) []history.Op {
	if l.outside != nil {
		ops = l.outside.AppendHistory(ops)
	}
	if l.fleet != nil {
		ops = l.fleet.AppendHistory(ops)
	}
	return l.Prober.AppendHistory(ops)
}

// Final ends the requests of all clients, and reads the final state of their keys. See [ReadBack].
func (l *Load) Final(ctx context.Context) (history.Final, error) {
	l.opts.Sampling(nil)
	final, readErr := l.Prober.Final(ctx)
	if readErr != nil && final.Unread == "" {
		return history.Final{}, readErr
	}
	if l.fleet != nil {
		state, err := l.fleet.Final(ctx)
		if fleetErr := l.fleet.Err(); fleetErr != nil || err != nil && state.Unread == "" {
			return history.Final{}, errors.Join(err, fleetErr)
		}
		maps.Copy(final.Registers, state.Registers)
		final.Unread = cmp.Or(final.Unread, state.Unread)
		readErr = cmp.Or(readErr, err)
	}
	l.finishOutside(ctx, &final)
	return final, readErr
}

// Stop fetches the clients' last results, and deletes their pods.
func (l *Load) Stop(ctx context.Context) error {
	l.opts.Sampling(nil)
	if l.watch != nil {
		l.watch.Stop()
	}
	if l.outside != nil {
		l.outside.Stop()
	}
	ctx, cancel := context.WithTimeout(ctx, stopTimeout)
	defer cancel()
	var errs []error
	if l.fleet != nil {
		errs = append(errs, l.fleet.Stop(ctx))
	}
	if l.Prober != nil {
		errs = append(errs, l.Prober.Stop(ctx))
	}
	return errors.Join(errs...)
}
