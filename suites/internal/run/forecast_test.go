package run

import (
	"bytes"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

func TestForecastFollowsThePace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		first, second := chaosCheck("RES-01", "resilience", nil), chaosCheck("RES-02", "resilience", nil)
		p := watch(&out, []registered{first, second}, map[string]time.Duration{"RES-01": 2 * time.Minute, "RES-02": 10 * time.Minute}, progressOptions{})
		defer p.stop()
		p.begin(first)
		time.Sleep(6 * time.Minute)
		if got, want := p.remaining(time.Now()), 12*time.Minute+finishDuration; got != want {
			t.Errorf("with an overdue check %s are left, want %s", got, want)
		}
		p.end(report.Check{ID: "RES-01", Status: report.Passed, Seconds: 360})
		if got, want := p.remaining(time.Now()), 20*time.Minute+finishDuration; got != want {
			t.Errorf("after a slow check %s are left, want %s", got, want)
		}
		p.stopRefresh() // it writes to out
		if want := "RES-01 is still running after 3m30s, estimated 2m0s; the run needs at least 11 min more"; !strings.Contains(out.String(), want) {
			t.Errorf("the output is\n%s\nwant %q in it", &out, want)
		}
	})
}

func TestForecastIncludesTheTokenExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		setup, expiry := checkOf("TEN-02", conformance.Disturbs, nil), checkOf("TEN-01", conformance.Disturbs, nil)
		setup.Check.Area, expiry.Check.Area = tenancyArea, tenancyArea
		expiry.Check.Estimate.TokenExpiry = 11*time.Minute + 20*time.Second
		withCatalogue(t, expiry.Check)
		p := watch(&out, []registered{setup, expiry}, map[string]time.Duration{"TEN-02": 22 * time.Second}, progressOptions{})
		defer p.stop()
		p.begin(setup)
		time.Sleep(20 * time.Second)
		p.end(report.Check{ID: "TEN-02", Status: report.Passed, Seconds: 20})
		p.begin(expiry)
		time.Sleep(5 * time.Minute)
		if got, want := p.remaining(time.Now()), 6*time.Minute+finishDuration; got != want {
			t.Errorf("%s are left, want %s", got, want)
		}
		p.stopRefresh() // it writes to out
		for _, want := range []string{"2 checks, about 12 min", "TEN-01 is waiting for a token to expire, about 11 min"} {
			if !strings.Contains(out.String(), want) {
				t.Errorf("the output is\n%s\nwant %q in it", &out, want)
			}
		}
	})
}

func TestForecastCountsSharedTrialsOnce(t *testing.T) {
	checks := []registered{chaosCheck("ACT-06", "routing", nil), chaosCheck("RES-04", "resilience", nil)}
	checks[0].Check.Estimate.TrialsOf = "RES-04"
	withCatalogue(t, checks[0].Check)
	for _, first := range checks {
		p := watch(io.Discard, checks, map[string]time.Duration{"ACT-06": 2 * time.Minute, "RES-04": 2 * time.Minute}, progressOptions{})
		before := p.remaining(time.Now()).Round(time.Second)
		p.begin(first)
		p.end(report.Check{ID: first.Check.ID, Status: report.Passed, Seconds: 120})
		if after := p.remaining(time.Now()).Round(time.Second); before != 2*time.Minute+finishDuration || after != finishDuration {
			t.Errorf("%s are left before %s and %s after it, want the trials counted once", before, first.Check.ID, after)
		}
		p.stop()
	}
}

func TestEveryNodeIsDrainedEvenWithOneTrial(t *testing.T) {
	drain := chaosCheck("RES-03", "resilience", nil)
	drain.Check.Trials, drain.Check.Duration, drain.Check.Estimate.EveryPod = 5, 100*time.Second, true
	for _, c := range []struct{ flag, replicas, want int }{{1, 3, 3}, {0, 3, 5}, {0, 7, 7}, {20, 3, 20}} {
		s := given{opts: conformance.Options{Trials: c.flag}, traits: target.Traits{Replicas: c.replicas}}.runner()
		if got := s.plan.trials(drain); got != c.want {
			t.Errorf("--trials %d on %d pods: %d drains, want %d", c.flag, c.replicas, got, c.want)
		}
		if got, least := s.plan.estimate(drain), time.Duration(c.want)*20*time.Second; got < least {
			t.Errorf("--trials %d on %d pods: the estimate is %s, want at least %s", c.flag, c.replicas, got, least)
		}
	}
}

// chaosCheck is a check of the kind Chaos with an area and a body.
func chaosCheck(id, area string, body conformance.Body) registered {
	c := checkOf(id, conformance.Disturbs, body)
	c.Kind, c.Check.Area = conformance.Chaos, area
	return c
}
