package conformance

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"
)

// clearTimeout limits each cleanup function that runs after all checks.
const clearTimeout = 3 * time.Minute

// fixtureCache holds the fixtures that several checks of a run share.
type fixtureCache struct {
	mu       sync.Mutex
	fixtures map[string]*sharedFixture
	undo     []func(context.Context) error
}

// sharedFixture is built by the first check that requests it, while the others wait.
type sharedFixture struct {
	mu    sync.Mutex
	built bool
	value any
	err   error
}

// Share returns the fixture with the given name, and calls build if no check of the run has built it yet. An error
// from build is cached too, unless the calling check timed out or the machine was overloaded. build should register
// its cleanup with [Case.AtEnd] before it creates anything.
func Share[T any](ctx context.Context, r *Case, name string, build func(context.Context) (T, error)) (T, error) {
	fixture := r.session.shared.get(name)
	fixture.mu.Lock()
	defer fixture.mu.Unlock()
	if !fixture.built {
		value, err := build(ctx)
		if err != nil && ctx.Err() != nil || IsOverloaded(err) {
			return value, err // the next check tries again
		}
		fixture.built, fixture.value, fixture.err = true, value, err
	}
	value, _ := fixture.value.(T)
	return value, fixture.err
}

// AtEnd runs f after the last check, however the run ends. The functions run in reverse order of registration. An
// error from f is reported as an infrastructure failure.
func (r *Case) AtEnd(f func(context.Context) error) { r.session.shared.add(f) }

func (s *fixtureCache) get(name string) *sharedFixture {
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

func (s *fixtureCache) add(f func(context.Context) error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.undo = append(s.undo, f)
}

// clear runs the cleanup functions in reverse order.
func (s *fixtureCache) clear(ctx context.Context) error {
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
