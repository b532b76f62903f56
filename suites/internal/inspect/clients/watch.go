package clients

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

const (
	// reviewCache is how long the API server keeps accepting a token after its pod is gone: 10 s, and a margin.
	reviewCache = 11 * time.Second
	// baselineTimeout limits the wait for an operator before a disruption.
	baselineTimeout = 20 * time.Second
	// baselineAge is how long a result serves as the state before the next disruption.
	baselineAge = 30 * time.Second
	// firstPause doubles after each round of tests, up to maxPause.
	firstPause, maxPause = 250 * time.Millisecond, 2 * time.Second
	// minRounds gives an operator time for one sync even if the budget is very short.
	minRounds = 4
)

// ErrUnverified means that clients neither recovered nor were shown to be broken.
var ErrUnverified = errors.New("cannot determine whether these clients recovered")

// A source tests one kind of clients.
type source interface {
	// begin discards the evidence so far. disrupted is false for the tests before a disruption.
	begin(disrupted bool)
	// test tests every client once. A client that it omits no longer exists.
	test(ctx context.Context) ([]Status, error)
}

// group is a source with its state.
type group struct {
	source
	// what names the clients in a warning, such as "the agent injector".
	what string
	// logsIn is true if the clients may depend on a Kubernetes auth mount.
	logsIn bool
	// working has the clients that worked at the last test.
	working map[string]bool
}

// Watch verifies that the clients that worked before a disruption work again after it. It is not safe for
// concurrent use.
type Watch struct {
	groups []*group
	budget time.Duration
	// storedReviewer is true if logins may depend on a token that is bound to a pod.
	storedReviewer bool
	// reach requests something from the API server, and serving from the active pod.
	reach, serving func(context.Context) error
	// overload returns the evidence that the machine was overloaded between two instants. It is optional.
	overload func(from, to time.Time) string

	tested time.Time
	// partial is true if a client did not work before the disruption. It may work before the next one.
	partial  bool
	warnings []string
	warned   map[string]bool
}

// Warnings returns the warnings since the last call. Each one is returned only once.
func (w *Watch) Warnings() []string {
	warnings := w.warnings
	w.warnings = nil
	return warnings
}

func (w *Watch) warn(format string, args ...any) {
	if warning := fmt.Sprintf(format, args...); !w.warned[warning] {
		w.warned[warning], w.warnings = true, append(w.warnings, warning)
	}
}

// Before records which clients work, and reports whether there are any.
func (w *Watch) Before(ctx context.Context) bool {
	if w.tested.IsZero() || time.Since(w.tested) > baselineAge {
		deadline := time.Now().Add(baselineTimeout)
		w.partial = false
		for _, g := range w.groups {
			w.baseline(ctx, g, deadline)
		}
		w.tested = time.Now()
	}
	return slices.ContainsFunc(w.groups, func(g *group) bool { return len(g.working) > 0 })
}

func (w *Watch) baseline(ctx context.Context, g *group, deadline time.Time) {
	g.begin(false)
	g.working = map[string]bool{}
	statuses, err := g.test(ctx)
	pending := func(s Status) bool { return s.State == Pending }
	for pause := firstPause; slices.ContainsFunc(statuses, pending) && time.Now().Before(deadline) && timeline.Sleep(ctx, pause) == nil; pause = min(2*pause, maxPause) {
		statuses, err = g.test(ctx)
	}
	// A pending client does not count: testing it again would cost the timeout every time.
	w.partial = w.partial || err != nil || slices.ContainsFunc(statuses, func(s Status) bool { return s.State == Unknown || s.State == Broken })
	if err != nil {
		w.warn("cannot test %s before the disruption: %s", g.what, oneLine(err.Error()))
	}
	var excluded []string
	for _, s := range statuses {
		if s.State == Working {
			g.working[s.Client] = true
		} else {
			excluded = append(excluded, s.String())
		}
	}
	if len(excluded) > 0 {
		w.warn("these clients are not verified after disruptions, because they could not be shown to work before: %s", List(excluded, "; "))
	}
}

// After waits until the clients that worked at [Watch.Before] work again. Its error names those that do not within the
// budget. It wraps ErrUnverified if the result is inconclusive. podsReplaced is false only if no pod can have been
// deleted.
func (w *Watch) After(ctx context.Context, podsReplaced bool) error {
	w.tested = time.Time{}
	if podsReplaced && w.storedReviewer && slices.ContainsFunc(w.groups, func(g *group) bool { return g.logsIn && len(g.working) > 0 }) {
		_ = timeline.Sleep(ctx, reviewCache) // await reports a cancellation
	}
	open := map[*group]map[string]Status{}
	for _, g := range w.groups {
		if len(g.working) > 0 {
			g.begin(true)
			open[g] = nil
		}
	}
	began := time.Now()
	counted := w.await(ctx, open)
	if len(open) == 0 {
		if !w.partial {
			w.tested = time.Now()
		}
		return nil
	}
	var overload string
	if w.overload != nil {
		overload = w.overload(began, time.Now())
	}
	var stopped, untested []string
	for _, g := range w.groups {
		for _, client := range slices.Sorted(maps.Keys(open[g])) {
			// An overloaded machine explains a missing result, but not an error response.
			if s := open[g][client]; s.State == Unknown || counted < w.budget || s.State == Pending && overload != "" {
				untested = append(untested, s.String())
			} else {
				stopped = append(stopped, s.String())
			}
		}
	}
	switch {
	case len(stopped) > 0:
		if len(untested) > 0 {
			w.warn("%v: %s", ErrUnverified, List(untested, "; "))
		}
		return fmt.Errorf("clients stopped working, and did not recover within %s: %s", w.budget, List(stopped, "; "))
	case counted < w.budget && ctx.Err() != nil:
		return fmt.Errorf("%w, because the check was stopped: %s", ErrUnverified, List(untested, "; "))
	case counted < w.budget:
		return fmt.Errorf("%w, because Vault or the API server was unavailable for too long: %s", ErrUnverified, List(untested, "; "))
	case overload != "":
		return fmt.Errorf("%w on an overloaded machine, where %s: %s", ErrUnverified, overload, List(untested, "; "))
	}
	return fmt.Errorf("%w: %s", ErrUnverified, List(untested, "; "))
}

// await tests the open groups until their clients work or the budget is spent, and leaves the clients that do not work
// in open. It returns the time that counts against the budget. That excludes rounds in which Vault had no active pod or
// the API server was unreachable, because no client is to blame for those.
func (w *Watch) await(ctx context.Context, open map[*group]map[string]Status) (counted time.Duration) {
	deadline := time.Now().Add(2*w.budget + baselineTimeout)
	for pause, round := firstPause, 1; ; pause, round = min(2*pause, maxPause), round+1 {
		started := time.Now()
		for _, g := range w.groups {
			if last, isOpen := open[g]; isOpen {
				open[g] = g.retest(ctx, last)
				if len(open[g]) == 0 {
					delete(open, g)
				}
			}
		}
		if len(open) == 0 || counted >= w.budget && round >= minRounds || time.Now().After(deadline) {
			return counted
		}
		if timeline.Sleep(ctx, pause) != nil {
			return counted
		}
		if w.reach(ctx) == nil && w.serving(ctx) == nil {
			counted += time.Since(started)
		}
	}
}

// retest returns the clients that worked before and do not now. last is its previous result. A broken client stays
// broken until a test shows that it works or no longer exists.
func (g *group) retest(ctx context.Context, last map[string]Status) map[string]Status {
	statuses, err := g.test(ctx)
	if err != nil {
		statuses = nil
		for client := range g.working {
			if _, failed := last[client]; failed || last == nil {
				statuses = append(statuses, Status{client, Unknown, oneLine(err.Error())})
			}
		}
	}
	failing := map[string]Status{}
	for _, s := range statuses {
		if !g.working[s.Client] || s.State == Working {
			continue
		}
		if before, failed := last[s.Client]; failed && before.State == Broken && s.State != Broken {
			s = before
		}
		failing[s.Client] = s
	}
	return failing
}
