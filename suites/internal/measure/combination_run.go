package measure

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/fault/inject"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/target"
)

const (
	// failoverTimeout is how long an overlap waits for Vault to serve before it injects the next part anyway.
	failoverTimeout = 20 * time.Second
	// pacingInterval is how often a combination checks whether clients are served.
	pacingInterval = 250 * time.Millisecond
)

// combinationRun takes the parts of a combination, and of those within it, through the steps of a single fault.
type combinationRun struct {
	*combination
	load   *Load
	pacing Pacing
	// started has every part that was injected, and inEffect those that have not been undone.
	started, inEffect []*inject.Sequence
	due               time.Time // of the next repetition
}

// Inject returns when the last part has its witness. After an error or a panic, it undoes all parts.
func (c *combination) Inject(ctx context.Context) (injected fault.Injected, err error) {
	paced := pacedOf(c.state)
	if paced.Load == nil {
		return nil, fmt.Errorf("%w: Overlap and Sequence require the State that Inject passes", fault.ErrUnavailable)
	}
	r := &combinationRun{combination: c, load: paced.Load, pacing: paced.pacing}
	defer func() {
		if injected == nil {
			err = errors.Join(err, undoParts(ctx, r.inEffect))
		}
	}()
	err = r.inject(ctx, c)
	if err == nil {
		err = r.awaitLateWitnesses(ctx, 0)
	}
	if errors.Is(err, fault.ErrUnavailable) && len(r.started) > 0 { // which would claim that nothing was changed
		err = errors.New(err.Error())
	}
	if err != nil {
		return nil, err
	}
	return r, nil
}

func (r *combinationRun) Witness(context.Context) (fault.Witness, error) { return r.witness, nil }
func (r *combinationRun) Recover(ctx context.Context) error              { return undoParts(ctx, r.inEffect) }

func (r *combinationRun) inject(ctx context.Context, f fault.Fault) error {
	c, combined := f.(*combination)
	if !combined {
		return r.injectPart(ctx, f)
	}
	outer := len(r.inEffect) // the parts of an enclosing overlap
	for i := range c.parts {
		if i > 0 {
			next, err := r.chooseNext(ctx, c, i, outer)
			if err != nil {
				return fmt.Errorf("after %s: %w", describe(c.parts[i-1]), err)
			}
			c.parts[i] = next
		}
		if err := r.inject(ctx, c.parts[i]); err != nil {
			return err
		}
	}
	return nil
}

// chooseNext waits until a later part of a combination is due, and chooses it for the state of Vault at that time.
func (r *combinationRun) chooseNext(ctx context.Context, c *combination, i, outer int) (fault.Fault, error) {
	if c.kind == repetition {
		r.due = r.inEffect[outer].At.Add(c.interval)
		return c.parts[i], cmp.Or(timeline.Sleep(ctx, time.Until(r.due)-c.interval/2), r.endFrom(ctx, outer))
	}
	if c.kind == sequence {
		if err := r.holdAndUndo(ctx, outer); err != nil {
			return nil, err
		}
	}
	await := r.awaitFailover
	if len(r.inEffect) == 0 {
		await = r.awaitRecovery
	}
	if err := await(ctx); err != nil {
		return nil, err
	}
	next, err := chooseFault(r.state, c.choices[i])
	if err != nil {
		return nil, err
	}
	together := &combination{kind: overlap, parts: append(summarize(r.inEffect).Faults, next)}
	return next, inject.CheckData(ctx, r.load.vault, r.load.traits, together)
}

func (r *combinationRun) injectPart(ctx context.Context, f fault.Fault) error {
	l := r.load
	part := &inject.Sequence{Fault: f, Decider: l.decider, Guard: l.run.Guard, Log: l.log, Fenced: l.traits.Fence}
	alone := len(r.parts) == 1 && r.Kind() == f.Kind() // the timeline already has it as the entire fault
	if !alone {
		part.ID = fmt.Sprintf("%s.%d", l.nextID(), len(r.started)+1)
	}
	if r.pacing.Prepare != nil {
		r.pacing.Prepare(f)
	}
	part.Cue = func(ctx context.Context) error { return timeline.Sleep(ctx, time.Until(r.due)) } // after the gates
	err := part.Start(ctx)
	if err == nil {
		r.started, r.inEffect = append(r.started, part), append(r.inEffect, part)
	}
	if err == nil && !hasLateWitness(f) {
		err = r.awaitWitness(ctx, part)
	}
	if err != nil && !alone {
		err = fmt.Errorf("%s: %w", describe(f), err)
	}
	if err != nil {
		return err
	}
	for _, earlier := range r.inEffect[:len(r.inEffect)-1] {
		duration := fault.DurationOf(earlier.Fault)
		if duration > 0 && time.Since(earlier.At) > duration {
			return fmt.Errorf("%s expired after %s, before %s took effect: give it a longer duration",
				describe(earlier.Fault), duration, describe(f))
		}
	}
	r.notify()
	return nil
}

// awaitWitness adds the witness of a part to the evidence.
func (r *combinationRun) awaitWitness(ctx context.Context, part *inject.Sequence) error {
	if err := part.AwaitWitness(ctx); err != nil {
		return err
	}
	evidence := part.Witness.Evidence
	if part.ID != "" {
		offset := part.At.Sub(r.started[0].At).Round(100 * time.Millisecond)
		evidence = fmt.Sprintf("%s at %s: %s", describe(part.Fault), offset, evidence)
	}
	r.witness = fault.Witness{Evidence: strings.TrimPrefix(r.witness.Evidence+"; "+evidence, "; "), At: part.Witness.At}
	return nil
}

// hasLateWitness reports whether the witness of a fault appears only through another part.
func hasLateWitness(f fault.Fault) bool {
	if wrapper, ok := f.(interface{ Unwrap() fault.Fault }); ok {
		f = wrapper.Unwrap()
	}
	_, late := f.(*fault.CustodyOutage)
	return late
}

// awaitLateWitnesses completes the key store outages among the parts from an index on. So that a replaced pod starts
// during the outage, it first ends the drains, and gives each pod a minute to respond.
func (r *combinationRun) awaitLateWitnesses(ctx context.Context, from int) error {
	drains := slices.DeleteFunc(slices.Clone(r.inEffect[from:]), func(part *inject.Sequence) bool {
		_, isDrain := part.Fault.(*fault.NodeDrain)
		return !isDrain
	})
	allRespond := func() bool { return len(podsIn(r.load.log.Since(time.Now()), time.Now(), "unreachable")) == 0 }
	for _, part := range r.inEffect[from:] {
		if !hasLateWitness(part.Fault) || part.Witness != (fault.Witness{}) {
			continue
		}
		if err := undoParts(ctx, drains); err != nil {
			return err
		}
		if err := cmp.Or(r.flowUntil(ctx, time.Now().Add(time.Minute), allRespond), r.awaitWitness(ctx, part)); err != nil {
			return fmt.Errorf("%s: %w", describe(part.Fault), err)
		}
	}
	return nil
}

func summarize(parts []*inject.Sequence) (all InEffect) {
	for _, part := range parts {
		all.Faults = append(all.Faults, part.Fault)
		duration := fault.DurationOf(part.Fault)
		if duration == 0 {
			continue
		}
		expiry := part.At.Add(duration)
		all.Expires = timeline.Earlier(cmp.Or(all.Expires, expiry), expiry)
		_, isChaos := part.Fault.(*fault.Chaos)
		all.Timed = all.Timed || isChaos
	}
	return all
}

func (r *combinationRun) notify() {
	if r.pacing.OnChange != nil {
		r.pacing.OnChange(summarize(r.inEffect))
	}
}

// holdAndUndo ends the parts from an index on, when a single fault would end.
func (r *combinationRun) holdAndUndo(ctx context.Context, from int) error {
	pacing, parts, since := r.pacing, summarize(r.inEffect[from:]), time.Now()
	limit := since.Add(cmp.Or(pacing.Timeout, time.Minute))
	if parts.Timed || !parts.Expires.IsZero() && parts.Expires.Before(limit) {
		limit = parts.Expires
	}
	err := r.flowUntil(ctx, limit, func() bool {
		return !parts.Timed && r.load.Served(since) && (pacing.Served == nil || pacing.Served(since))
	})
	if err != nil {
		return err
	}
	return r.endFrom(ctx, from)
}

// endFrom undoes the parts from an index on once each has its witness, and removes them from those in effect.
func (r *combinationRun) endFrom(ctx context.Context, from int) error {
	if err := cmp.Or(r.awaitLateWitnesses(ctx, from), undoParts(ctx, r.inEffect[from:])); err != nil {
		return err
	}
	r.inEffect = r.inEffect[:from]
	r.notify()
	return nil
}

// undoParts undoes parts, the latest first, even if ctx has ended or one of them fails.
func undoParts(ctx context.Context, parts []*inject.Sequence) error {
	var errs []error
	for _, part := range slices.Backward(parts) {
		undoing, cancel := context.WithTimeout(context.WithoutCancel(ctx), undoTimeout)
		err := part.Undo(undoing)
		cancel()
		if err != nil {
			errs = append(errs, fmt.Errorf("cannot undo %s: %w", describe(part.Fault), err))
		} else if part.Ended.IsZero() {
			part.Over()
		}
	}
	return errors.Join(errs...)
}

// awaitFailover waits until Vault serves despite the parts in effect, and updates the state. It leaves the next part
// most of their remaining time.
func (r *combinationRun) awaitFailover(ctx context.Context) error {
	since, timeout := time.Now(), failoverTimeout
	if expires := summarize(r.inEffect).Expires; !expires.IsZero() {
		timeout = min(timeout, time.Until(expires)/3)
	}
	limit := since.Add(timeout)
	for {
		if err := r.flowUntil(ctx, limit, func() bool { return r.load.Served(since) }); err != nil {
			return err
		}
		pods, err := r.load.vault.State(ctx)
		if err != nil {
			return fmt.Errorf("reading the state of Vault's pods: %w", err)
		}
		if r.update(pods) || !time.Now().Before(limit) {
			return nil
		}
	}
}

// awaitRecovery applies the conditions of a first fault to the next part of a sequence, and updates the state.
func (r *combinationRun) awaitRecovery(ctx context.Context) error {
	pods, err := r.load.awaitRecovery(ctx)
	if err != nil {
		return err
	}
	inject.AwaitRouting(ctx, r.load.log)
	r.update(pods)
	return r.awaitFailover(ctx) // clients may not have reached the new leader yet
}

// flowUntil runs the load for at least one interval, until done returns true or limit has passed.
func (r *combinationRun) flowUntil(ctx context.Context, limit time.Time, done func() bool) error {
	for {
		err := r.load.clients.Flow(ctx, pacingInterval)
		if err != nil || done() || !time.Now().Before(limit) {
			return cmp.Or(context.Cause(ctx), err)
		}
	}
}

// update replaces the pods of the state, and reports whether exactly one is active. Otherwise the last active pod remains.
func (r *combinationRun) update(pods []target.PodState) bool {
	active, err := target.OnlyActive(pods)
	r.state.Pods = pods
	if err == nil {
		r.state.Active = active
	}
	return err == nil
}
