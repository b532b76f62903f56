//go:build e2e

package e2e

import (
	"cmp"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/suites/internal/e2e/restarts/load"
)

const (
	// maxDuration is the longest that a request may take during a planned restart. The HTTP/1.1 client needs a TLS
	// handshake for each waiting request, with which the longest took 2.1 s on two slow cores.
	maxDuration = 3 * time.Second
	// maxElectionTimeout is added if Raft's transfer gets no votes, because a pod must then wait for a timeout.
	maxElectionTimeout = 2 * time.Second
)

func round(d time.Duration) time.Duration { return d.Round(time.Millisecond) }

type requests []load.Request

func (all requests) String() string {
	return fmt.Sprintf("%d requests, %d failed, longest %s", len(all), all.failed(), round(all.longest()))
}

func (all requests) failed() (count int) {
	for _, r := range all {
		if r.Error != "" {
			count++
		}
	}
	return count
}

func (all requests) longest() (longest time.Duration) {
	for _, r := range all {
		longest = max(longest, r.Duration)
	}
	return longest
}

// through returns the requests of one route, in the order in which they started.
func (all requests) through(route load.Route) requests {
	some := slices.DeleteFunc(slices.Clone(all), func(r load.Request) bool { return r.Route != route.Name })
	slices.SortFunc(some, func(a, b load.Request) int { return a.Start.Compare(b.Start) })
	return some
}

func (all requests) logProblems(t *testing.T, limit time.Duration) {
	t.Helper()
	for _, r := range all {
		if r.Error == "" && r.Duration <= limit {
			continue
		}
		kind := "read"
		if r.Write {
			kind = "write"
		}
		t.Logf("%s %s through the %s took %s: %s",
			r.Start.UTC().Format(load.TimeFormat), kind, r.Route, round(r.Duration), cmp.Or(r.Error, "succeeded"))
	}
}

// result is what the clients observed in one series.
type result struct {
	routes   []load.Route
	duration time.Duration
	requests requests
	lost     []string
}

// verify logs the result, and requires that the clients kept their rate and that no acknowledged write was lost.
func (r result) verify(t *testing.T, series string) {
	t.Helper()
	t.Logf("RESULT %s: %s, %d lost writes", series, r.requests, len(r.lost))
	for _, route := range r.routes {
		sent := r.requests.through(route)
		t.Logf("RESULT   through the %s: %s", route.Name, sent)
		if want := int(0.95 * load.Rate * r.duration.Seconds()); len(sent) < want {
			t.Errorf("%d requests were sent through the %s, want at least %d", len(sent), route.Name, want)
		}
	}
	for _, lost := range r.lost {
		t.Error(lost)
	}
}

// requireNoFailure is like verify, and also requires that every request succeeded.
func (r result) requireNoFailure(t *testing.T, series string) {
	t.Helper()
	r.verify(t, series)
	if failed := r.requests.failed(); failed > 0 {
		t.Errorf("%d requests failed, want none", failed)
	}
}

// longestOutage returns the longest time from the start of a request until it or a later one on its route succeeded.
// If none did, the outage lasts until the last request ended.
func (r result) longestOutage() (longest time.Duration) {
	for _, route := range r.routes {
		var served time.Time
		for _, request := range slices.Backward(r.requests.through(route)) {
			end := request.Start.Add(request.Duration)
			if served.IsZero() || request.Error == "" && end.Before(served) {
				served = end
			}
			longest = max(longest, served.Sub(request.Start))
		}
	}
	return longest
}
