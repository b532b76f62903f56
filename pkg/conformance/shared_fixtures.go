package conformance

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/vaultproof/vaultproof/pkg/target"
)

// clearTimeout limits each cleanup function that runs after all checks.
const clearTimeout = 3 * time.Minute

// Fixtures holds what the checks of a run share. The zero value is empty. Only the runner needs it.
type Fixtures struct {
	mu       sync.Mutex
	fixtures map[string]*sharedFixture
	undo     []func(context.Context) error
	health   healthWaiter
}

// sharedFixture is built by the first check that requests it, while the others wait.
type sharedFixture struct {
	mu    sync.Mutex
	built time.Time
	value any
	err   error
}

// decisionKey is the context key of the fixtures of one evaluation of the restart preconditions.
type decisionKey struct{}

// Share returns the fixture with the given name, and calls build if no check of the run has built it yet. An error
// from build is cached too, unless the calling check timed out or the machine was overloaded. build should register
// its cleanup with [Case.AtEnd] before it creates anything. Gates build their fixtures again before each disruption.
func Share[T any](ctx context.Context, r *Case, name string, build func(context.Context) (T, error)) (T, error) {
	cache, deciding := ctx.Value(decisionKey{}).(*Fixtures)
	if !deciding {
		cache = r.host.Fixtures
	}
	return share(ctx, cache.get(name), func(f *sharedFixture) bool { return f.built.IsZero() }, build)
}

// Keep is like [Share] for a fixture that gates can reuse, such as a token. It is built again after its lifetime, or
// after an error that is not a missing permission.
func Keep[T any](
	ctx context.Context, r *Case, name string, lifetime time.Duration, build func(context.Context) (T, error),
) (T, error) {
	return share(ctx, r.host.Fixtures.get(name), func(f *sharedFixture) bool {
		return time.Since(f.built) > lifetime || f.err != nil && !target.Denied(f.err)
	}, build)
}

func share[T any](
	ctx context.Context, fixture *sharedFixture, stale func(*sharedFixture) bool, build func(context.Context) (T, error),
) (T, error) {
	fixture.mu.Lock()
	defer fixture.mu.Unlock()
	if stale(fixture) {
		value, err := build(ctx)
		if err != nil && ctx.Err() != nil || IsOverloaded(err) {
			return value, err // the next check tries again
		}
		fixture.built, fixture.value, fixture.err = time.Now(), value, err
	}
	value, _ := fixture.value.(T)
	return value, fixture.err
}

// AtEnd runs f after the last check, however the run ends. The functions run in reverse order of registration. An
// error from f is reported as an infrastructure failure.
func (r *Case) AtEnd(f func(context.Context) error) {
	s := r.host.Fixtures
	s.mu.Lock()
	defer s.mu.Unlock()
	s.undo = append(s.undo, f)
}

func (s *Fixtures) get(name string) *sharedFixture {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.fixtures == nil {
		s.fixtures = map[string]*sharedFixture{}
	}
	if s.fixtures[name] == nil {
		s.fixtures[name] = &sharedFixture{}
	}
	return s.fixtures[name]
}

// Clear runs the cleanup functions in reverse order.
func (s *Fixtures) Clear(ctx context.Context) error {
	s.mu.Lock()
	undo := s.undo
	s.undo = nil
	s.mu.Unlock()
	var errs []error
	for _, f := range slices.Backward(undo) {
		each, cancel := context.WithTimeout(ctx, clearTimeout)
		errs = append(errs, f(each))
		cancel()
	}
	return errors.Join(errs...)
}

// Forget makes the next checks build their fixtures again. The cleanup functions remain.
func (s *Fixtures) Forget() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fixtures = nil
}

// Override returns a context in which [Share] uses these fixtures instead of those of the run.
func (s *Fixtures) Override(ctx context.Context) context.Context {
	return context.WithValue(ctx, decisionKey{}, s)
}
