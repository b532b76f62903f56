package history

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/anishathalye/porcupine"
	"golang.org/x/sync/errgroup"
)

// Verdict is the outcome of a linearizability check.
type Verdict string

// The verdicts.
const (
	// IsLinearizable: an order of the operations explains every response.
	IsLinearizable Verdict = "linearizable"
	// Violation: no such order exists.
	Violation Verdict = "violation"
	// Undecided: the time ran out. It is not a pass.
	Undecided Verdict = "unknown"
)

// Result is the result of checking a history.
type Result struct {
	// OK is true only for IsLinearizable.
	OK      bool
	Verdict Verdict
	// Key is the first key, by name, that violates the model or, if none does, the first that is undecided.
	Key string
	// Info describes the result in one sentence.
	Info string
	// Keys and Ops count what was checked. Unknown counts the Ops with an unknown outcome.
	Keys, Ops, Unknown int

	failed porcupine.LinearizationInfo
	before int // the key's version before the failed segment
}

// keyTimeout bounds the check of one segment of a key. An earlier deadline of ctx takes precedence.
const keyTimeout = 5 * time.Minute

// Linearizable checks every key that was read and written as a compare-and-set register that initially does not exist.
// Failed operations and reads without a response carry no information and are excluded. A write with an unknown outcome
// may take effect at any time after its call, or never.
//
// Keys are checked separately and in segments, so memory use grows with the concurrency of a history, not its length.
//
// The deadline of ctx bounds the check: keys that are not decided by then are Undecided. An error means that the history
// itself cannot be evaluated. That includes an empty history, which would prove nothing.
func Linearizable(ctx context.Context, ops []Op) (Result, error) {
	if err := validate(ops); err != nil {
		return Result{}, err
	}
	registers := byKey(ops, func(op Op) bool {
		return op.Outcome == OK && (op.Kind == Read || op.Kind == Write) || op.Outcome == Unknown && op.Kind == Write
	})
	if len(registers) == 0 {
		return Result{}, errors.New("cannot evaluate the history: no operation received a response")
	}
	names := slices.Sorted(maps.Keys(registers))

	var mu sync.Mutex
	result := Result{Verdict: IsLinearizable, OK: true, Keys: len(names)}
	bad := map[string]keyResult{}
	var group errgroup.Group
	group.SetLimit(runtime.GOMAXPROCS(0))
	for _, name := range names {
		group.Go(func() error {
			if err := distinct(ops, registers[name]); err != nil {
				return err
			}
			r := checkKey(ctx, ops, registers[name])
			mu.Lock()
			defer mu.Unlock()
			result.Ops += r.ops
			result.Unknown += r.unknown
			if r.verdict != IsLinearizable {
				bad[name] = r
			}
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		return Result{}, err
	}

	for _, want := range []Verdict{Violation, Undecided} {
		for _, name := range names {
			if r, ok := bad[name]; ok && r.verdict == want {
				result.explain(ctx, name, bad)
				return result, nil
			}
		}
	}
	result.Info = fmt.Sprintf("%d operations on %d keys are linearizable", result.Ops, result.Keys)
	return result, nil
}

// keyResult is the result for one key.
type keyResult struct {
	verdict Verdict
	// ops counts the checked operations, unknown those with an unknown outcome.
	ops, unknown int
	broken       segment // the segment that is not linearizable
	suspicion    string  // where the reader should look first
}

// checkKey checks the operations at the given positions, which all belong to one key.
func checkKey(ctx context.Context, ops []Op, positions []int32) keyResult {
	own := make([]Op, len(positions))
	for i, p := range positions {
		own[i] = ops[p]
	}
	own = settle(own)
	r := keyResult{verdict: IsLinearizable, ops: len(own)}
	for _, op := range own {
		if op.Outcome == Unknown {
			r.unknown++
		}
	}
	for _, s := range segments(bounds(own)) {
		timeout, ok := remaining(ctx)
		if !ok {
			r.verdict = Undecided
			return r
		}
		r.verdict = verdictOf(porcupine.CheckOperationsTimeout(registerAt(s.before), operations(s.ops), timeout))
		if r.verdict != IsLinearizable {
			r.broken, r.suspicion = s, suspect(own)
			return r
		}
	}
	return r
}

// explain fills in what is known about the key that failed.
func (r *Result) explain(ctx context.Context, name string, bad map[string]keyResult) {
	first := bad[name]
	r.OK, r.Verdict, r.Key = false, first.verdict, name
	count := 0
	for _, other := range bad {
		if other.verdict == first.verdict {
			count++
		}
	}
	if first.verdict == Undecided {
		r.Info = fmt.Sprintf("the linearizability check reached its time limit with %d of %d keys undecided; the first is %s", count, r.Keys, name)
		return
	}
	r.Info = fmt.Sprintf("%d of %d keys are not linearizable; the first is %s (%d operations): %s",
		count, r.Keys, name, first.ops, first.suspicion)
	// A second pass over the failed segment collects the data for the visualization.
	if timeout, ok := remaining(ctx); ok {
		r.before = first.broken.before
		_, r.failed = porcupine.CheckOperationsVerbose(registerAt(first.broken.before), operations(first.broken.ops), timeout)
	}
}

// remaining returns the timeout for the next check, or false if the time is up.
func remaining(ctx context.Context) (time.Duration, bool) {
	if ctx.Err() != nil {
		return 0, false
	}
	timeout := keyTimeout
	if deadline, ok := ctx.Deadline(); ok {
		timeout = min(timeout, time.Until(deadline))
	}
	return timeout, timeout > 0 // porcupine treats 0 as no timeout
}

func verdictOf(r porcupine.CheckResult) Verdict {
	switch r {
	case porcupine.Ok:
		return IsLinearizable
	case porcupine.Illegal:
		return Violation
	default:
		return Undecided
	}
}

// validate checks that every operation is valid.
func validate(ops []Op) error {
	for i := range ops {
		if err := ops[i].Validate(); err != nil {
			return fmt.Errorf("evaluating the history: operation %d (%s): %w", i+1, ops[i].Kind, err)
		}
	}
	return nil
}

// distinct checks that no two of the operations at the given positions write the same value, because a value that is read
// must identify its write.
func distinct(ops []Op, positions []int32) error {
	writers := map[string]int32{}
	for _, p := range positions {
		op := &ops[p]
		if op.Kind != Write && op.Kind != Append {
			continue
		}
		if first, used := writers[op.Value]; used {
			return fmt.Errorf("evaluating the history: operations %d and %d both %s %q to %s; values must be unique",
				first+1, p+1, op.Kind, op.Value, op.Key)
		}
		writers[op.Value] = p
	}
	return nil
}
