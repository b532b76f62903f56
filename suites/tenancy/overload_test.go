package tenancy

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vaultproof/vaultproof/fixtures/tenant/tenancy"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

func always(time.Time, time.Time) bool { return true }
func never(time.Time, time.Time) bool  { return false }

// verdictOf names what a check's error means.
func verdictOf(err error) string {
	switch {
	case err == nil:
		return "passed"
	case conformance.IsOverloaded(err):
		return "overloaded"
	case conformance.IsFailure(err):
		return "failed"
	}
	return "inconclusive"
}

func TestOverloadExcusesOnlySlowRequests(t *testing.T) {
	start := time.Now()
	var (
		slow     = timeline.Event{OK: true, Value: "vault-0", LatencyMS: 1500}
		timedOut = timeline.Event{LatencyMS: 2000, Detail: "context deadline exceeded"}
		noDial   = timeline.Event{LatencyMS: 600, Detail: "dial: timeout"}
		refused  = timeline.Event{LatencyMS: 1, Detail: "connection refused"}
		slow500  = timeline.Event{Value: "vault-0", LatencyMS: 1500, Detail: "status 500"}
		earlier  = func(from, _ time.Time) bool { return from.Before(start.Add(2 * time.Second)) }
	)
	for name, c := range map[string]struct {
		bad        timeline.Event // every request from second 3 on, for the given seconds
		seconds    int
		overloaded overloadFunc
		want       string
	}{
		"slow, overloaded":          {slow, 5, always, "overloaded"},
		"slow, idle":                {slow, 5, never, "failed"},
		"slow, after the overload":  {slow, 5, earlier, "failed"},
		"mostly slow, overloaded":   {slow, 14, always, "overloaded"},
		"timeouts, overloaded":      {timedOut, 5, always, "overloaded"},
		"timeouts, idle":            {timedOut, 5, never, "failed"},
		"dial timeouts, overloaded": {noDial, 5, always, "overloaded"},
		"dial timeouts, idle":       {noDial, 5, never, "failed"},
		"refused, overloaded":       {refused, 5, always, "failed"},
		"late errors, overloaded":   {slow500, 5, always, "failed"},
	} {
		res := trial.Result{At: start, End: start.Add(20 * time.Second)}
		for n := range 200 {
			e := timeline.Event{OK: true, Value: "vault-0", LatencyMS: 10}
			if n >= 30 && n < 30+10*c.seconds {
				e = c.bad
			}
			e.Kind, e.At = timeline.Operation, start.Add(time.Duration(n)*100*time.Millisecond)
			res.Events = append(res.Events, e)
		}
		err := sortLoad(res, c.overloaded).result(&conformance.Case{Budget: time.Second}, res)
		if got := verdictOf(err); got != c.want {
			t.Errorf("%s: %s (%v), want %s", name, got, err, c.want)
		}
	}
}

func TestSettingSlowRequestsAsideDoesNotReopenAnOutage(t *testing.T) {
	start := time.Now()
	res := trial.Result{At: start, End: start.Add(20 * time.Second)}
	for n := range 200 {
		e := timeline.Event{OK: true, Value: "vault-0", LatencyMS: 10}
		switch {
		case n == 195:
			e = timeline.Event{LatencyMS: 1, Detail: "connection reset"}
		case n > 195:
			e.LatencyMS = 1500
		}
		e.Kind, e.At = timeline.Operation, start.Add(time.Duration(n)*100*time.Millisecond)
		res.Events = append(res.Events, e)
	}
	for open, want := range map[bool]string{false: "overloaded", true: "failed"} {
		res.Outage.Open = open
		if err := sortLoad(res, always).result(&conformance.Case{Budget: time.Second}, res); verdictOf(err) != want {
			t.Errorf("the trial's outage has open=%t: %s (%v), want %s", open, verdictOf(err), err, want)
		}
	}
}

func TestOverloadExcusesOnlyLoginsThatTimeOut(t *testing.T) {
	start := time.Now()
	timedOut := outcome{began: start, took: requestTimeout, err: context.DeadlineExceeded}
	ping := func(after, took time.Duration) overloadFunc {
		return overloadBy([]outcome{{began: start.Add(after), took: took}})
	}
	for name, c := range map[string]struct {
		good       int
		bad        []outcome
		overloaded overloadFunc
		want       string
	}{
		"all succeed":                {leastLoginRate, nil, always, "passed"},
		"too few":                    {1, nil, never, "overloaded"},
		"timeout, slow ping":         {leastLoginRate, []outcome{timedOut}, ping(time.Second, time.Second), "overloaded"},
		"only timeouts":              {0, []outcome{timedOut}, always, "overloaded"},
		"timeout, fast ping":         {leastLoginRate, []outcome{timedOut}, ping(time.Second, time.Millisecond), "failed"},
		"timeout, earlier slow ping": {leastLoginRate, []outcome{timedOut}, ping(-2*time.Second, time.Second), "failed"},
		"rejected among timeouts":    {1, []outcome{timedOut, answered(403)}, always, "failed"},
		"connection refused":         {leastLoginRate, []outcome{{err: errors.New("connection refused")}}, always, "failed"},
	} {
		logins := append(slices.Repeat([]outcome{accepted("p")}, c.good), c.bad...)
		if err := matchResult(logins, haveNoFailedLogin(&conformance.Case{}, time.Second, c.overloaded)); verdictOf(err) != c.want {
			t.Errorf("%s: %s (%v), want %s", name, verdictOf(err), err, c.want)
		}
	}
}

func TestRetryOutlastsAnElectionButNotARejection(t *testing.T) {
	for name, c := range map[string]struct {
		status     int
		lasts      time.Duration
		wantStatus int
		wantTook   time.Duration
	}{
		"election":  {503, 30 * time.Second, 200, 30 * time.Second},
		"outage":    {503, time.Hour, 503, responseTimeout},
		"rejection": {403, time.Second, 403, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			err := retry(t.Context(), func() error {
				if time.Since(began) < c.lasts {
					return answered(c.status).err
				}
				return nil
			})
			if got, took := tenancy.Status(err), time.Since(began); got != c.wantStatus || took != c.wantTook {
				t.Errorf("%s: status %d after %s, want %d after %s", name, got, took, c.wantStatus, c.wantTook)
			}
		})
	}
}
