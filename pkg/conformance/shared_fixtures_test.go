package conformance

import (
	"context"
	"errors"
	"strings"
	"testing"
)

func TestSharedFixtureIsBuiltOnce(t *testing.T) {
	shared := &Fixtures{}
	made := 0
	build := func(context.Context) (int, error) { made++; return 7, nil }
	for range 2 {
		if got, err := Share(t.Context(), &Case{host: Host{Fixtures: shared}}, "seven", build); got != 7 || err != nil {
			t.Errorf("got %d (%v), want 7", got, err)
		}
	}
	if made != 1 {
		t.Errorf("built %d times, want once", made)
	}
}

func TestFixtureErrorIsCachedUnlessTheContextEnded(t *testing.T) {
	r := &Case{host: Host{Fixtures: &Fixtures{}}}
	over, cancel := context.WithCancel(t.Context())
	cancel()
	built := 0
	build := func(ctx context.Context) (string, error) {
		built++
		if err := ctx.Err(); err != nil {
			return "", err
		}
		return "", errors.New("broken")
	}
	if _, err := Share(over, r, "x", build); !errors.Is(err, context.Canceled) {
		t.Errorf("with a canceled context: %v", err)
	}
	for range 2 {
		if _, err := Share(t.Context(), r, "x", build); err == nil || err.Error() != "broken" {
			t.Errorf("with a live context: %v", err)
		}
	}
	if built != 2 {
		t.Errorf("built %d times, want once for each context", built)
	}
}

func TestSharedFixturesAreCleanedUpInReverseOrder(t *testing.T) {
	r := &Case{host: Host{Fixtures: &Fixtures{}}}
	order := ""
	r.AtEnd(func(context.Context) error { order += "a"; return nil })
	r.AtEnd(func(context.Context) error { order += "b"; return errors.New("b stays") })
	err := r.host.Fixtures.Clear(t.Context())
	if order != "ba" {
		t.Errorf("cleaned up in the order %q, want ba", order)
	}
	if err == nil || !strings.Contains(err.Error(), "b stays") {
		t.Errorf("got %v, want the error of b", err)
	}
	if err := r.host.Fixtures.Clear(t.Context()); err != nil || order != "ba" {
		t.Errorf("a second cleanup ran: %q (%v)", order, err)
	}
}
