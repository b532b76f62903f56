package clients

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestWatch(t *testing.T) {
	const budget = 30 * time.Second
	const testFails = Working + Pending + Broken + Unknown // not a valid state
	always := func(state State) func(time.Duration) State { return func(time.Duration) State { return state } }
	changes := func(from State, at time.Duration, to State) func(time.Duration) State {
		return func(since time.Duration) State {
			if since < at {
				return from
			}
			return to
		}
	}
	for name, c := range map[string]struct {
		before              State
		after               func(since time.Duration) State
		storedReviewer      bool
		apiDown, overloaded bool
		cancelAt            time.Duration
		electionFor         time.Duration
		failure, warning    string
		atMost              time.Duration
	}{
		"works at once":           {before: Working, after: always(Working)},
		"recovers":                {before: Working, after: changes(Broken, 20*time.Second, Working), atMost: 22 * time.Second},
		"stays broken":            {before: Working, after: always(Broken), failure: "did not recover within 30s: app: why", atMost: budget + maxPause},
		"never finishes":          {before: Working, after: always(Pending), failure: "app: why", atMost: budget + maxPause},
		"cached token review":     {before: Working, after: changes(Working, 10*time.Second, Broken), storedReviewer: true, failure: "app: why", atMost: time.Minute},
		"valid stored reviewer":   {before: Working, after: always(Working), storedReviewer: true, atMost: reviewCache},
		"broken before":           {before: Broken, after: always(Broken), storedReviewer: true, warning: "could not be shown to work before: app: why"},
		"cannot be tested":        {before: Working, after: always(Unknown), failure: "cannot determine", atMost: time.Minute},
		"API server is down":      {before: Working, after: always(Broken), apiDown: true, failure: "cannot determine", atMost: 2 * time.Minute},
		"pending and overloaded":  {before: Working, after: always(Pending), overloaded: true, failure: "cannot determine", atMost: time.Minute},
		"broken and overloaded":   {before: Working, after: always(Broken), overloaded: true, failure: "did not recover", atMost: time.Minute},
		"too slow and overloaded": {before: Working, after: changes(Broken, 45*time.Second, Working), overloaded: true, failure: "did not recover", atMost: time.Minute},
		"broken, then untestable": {before: Working, after: changes(Broken, 29*time.Second, Unknown), failure: "did not recover within 30s: app: why", atMost: time.Minute},
		"broken, then an error":   {before: Working, after: changes(Broken, 29*time.Second, testFails), failure: "did not recover within 30s: app: why", atMost: time.Minute},
		"broken, then canceled":   {before: Working, after: always(Broken), cancelAt: 10 * time.Second, failure: "cannot determine", atMost: 10 * time.Second},
		"election does not count": {before: Working, after: changes(Broken, 45*time.Second, Working), electionFor: 20 * time.Second, atMost: time.Minute},
	} {
		synctest.Test(t, func(t *testing.T) {
			var disrupted time.Time
			w := &Watch{budget: budget, storedReviewer: c.storedReviewer, warned: map[string]bool{}}
			w.groups = []*group{{logsIn: true, source: stateless(func(context.Context) ([]Status, error) {
				if disrupted.IsZero() {
					return []Status{{"app", c.before, "why"}}, nil
				}
				if c.after(time.Since(disrupted)) == testFails {
					return nil, errors.New("timeout")
				}
				return []Status{{"app", c.after(time.Since(disrupted)), "why"}, {"created later", Broken, "why"}}, nil
			})}}
			if c.overloaded {
				w.overload = func(_, _ time.Time) string { return "the machine stalled" }
			}
			w.reach = func(context.Context) error {
				if c.apiDown {
					return errors.New("connection refused")
				}
				return nil
			}
			w.serving = func(context.Context) error {
				if time.Since(disrupted) < c.electionFor {
					return errors.New("no active pod")
				}
				return nil
			}
			if got := w.Before(t.Context()); got != (c.before == Working) {
				t.Errorf("%s: Before returned %t", name, got)
			}
			disrupted = time.Now()
			ctx, cancel := context.WithTimeout(t.Context(), cmp.Or(c.cancelAt, time.Hour))
			defer cancel()
			err := w.After(ctx, true)
			if errors.Is(err, ErrUnverified) != (c.failure == "cannot determine") {
				t.Errorf("%s: got %v, want it inconclusive only if the recovery cannot be determined", name, err)
			}
			if (err == nil) != (c.failure == "") || err != nil && (!strings.Contains(err.Error(), c.failure) || strings.Contains(err.Error(), "created later")) {
				t.Errorf("%s: got %v, want %q", name, err, c.failure)
			}
			if got := strings.Join(w.Warnings(), "\n"); (got == "") != (c.warning == "") || !strings.Contains(got, c.warning) {
				t.Errorf("%s: got the warnings %q, want %q", name, got, c.warning)
			}
			if took := time.Since(disrupted); took > c.atMost {
				t.Errorf("%s: took %s, want at most %s", name, took, c.atMost)
			}
		})
	}
}

func TestUnverifiedLoginsCauseAWarning(t *testing.T) {
	w := &Watch{warned: map[string]bool{}}
	w.addLogins([]Mount{
		{Path: "stored/", Location: Internal, ReviewerKnown: true, Reviewer: true}, {Path: "tenant/", ReviewerKnown: true, Reviewer: true},
		{Path: "self/", Location: Internal, ReviewerKnown: true, NoLocalCredentials: true},
	}, nil)
	got := strings.Join(w.Warnings(), "\n")
	for _, want := range []string{"auth/stored/ are not verified after disruptions: pass --test-logins", "auth/self/ are not verified"} {
		if !strings.Contains(got, want) || strings.Contains(got, "tenant") || len(w.groups) > 0 {
			t.Errorf("got %q and %d groups, want %q", got, len(w.groups), want)
		}
	}
}
