package run

import (
	"cmp"
	"slices"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
)

const (
	// defaultDuration is the estimate for a check without a Duration.
	defaultDuration = 3 * time.Second
	// finishDuration is how long a run takes after its last check.
	finishDuration = 10 * time.Second
	// paceWeight is how much time at the expected pace is added to the observed one, so that the first short
	// checks do not decide the forecast.
	paceWeight = 2 * time.Minute
)

// exclusive reports whether no other check runs at the same time.
func exclusive(c registered) bool {
	return c.Kind == conformance.Chaos || c.Check.Last || c.Check.Concurrency == conformance.Disturbs
}

// expected is how long a check takes at the usual pace.
func (p *progress) expected(id string) time.Duration {
	owner := trialOwner(id)
	performer := p.performers[owner]
	if performer == "" && slices.ContainsFunc(p.left, func(c registered) bool { return c.Check.ID == owner }) {
		performer = owner
	}
	if performer != "" && performer != id {
		return time.Millisecond
	}
	return cmp.Or(p.takes[id], defaultDuration)
}

// noteBegin records the data that the forecast needs when a check starts.
func (p *progress) noteBegin(c registered, now time.Time) {
	id := c.Check.ID
	if p.areaBegan[c.Check.Area].IsZero() {
		p.areaBegan[c.Check.Area] = now
	}
	if owner := trialOwner(id); p.performers[owner] == "" && p.takes[id] > time.Millisecond {
		p.performers[owner] = id
	}
}

// notePace adds a finished check to the observed pace. It ignores checks that overlap, wait for a fixed time or end
// early.
func (p *progress) notePace(c registered, result report.Check) {
	if exclusive(c) && c.Check.Estimate.TokenExpiry == 0 && !c.Check.Estimate.Walk && result.Status == report.Passed {
		p.planned += p.expected(c.Check.ID)
		p.spent += time.Duration(result.Seconds * float64(time.Second))
	}
}

// paced is how long a check takes at the pace of this run.
func (p *progress) paced(id string) time.Duration {
	if estimateOf(id).Walk {
		return p.expected(id)
	}
	return time.Duration(float64(p.expected(id)) * float64(p.spent+paceWeight) / float64(p.planned+paceWeight))
}

// untilExpiry is how long a check must still wait for its token to expire.
func (p *progress) untilExpiry(id string, now time.Time) time.Duration {
	expiry := estimateOf(id).TokenExpiry
	began := p.areaBegan[lookup(id).Check.Area]
	switch {
	case expiry == 0, p.takes[id] == time.Millisecond: // or it will not run
		return 0
	case began.IsZero():
		return expiry
	}
	return max(began.Add(expiry).Sub(now), 0)
}

// remaining estimates the time until all checks have finished, allowing for those that run in parallel.
func (p *progress) remaining(now time.Time) time.Duration {
	var serial, parallel, longest, expiry time.Duration
	for _, c := range p.left {
		id := c.Check.ID
		takes := p.paced(id)
		if began, runs := p.running[id]; runs {
			takes = max(takes, p.untilExpiry(id, began)) - now.Sub(began)
			takes = max(takes, -takes/2) // a check that is overdue is not about to end
		}
		expiry = max(expiry, p.untilExpiry(id, now))
		if exclusive(c) {
			serial += takes
		} else {
			parallel += takes
			longest = max(longest, takes)
		}
	}
	return finishDuration + max(serial+max(parallel/maxParallel, longest), expiry)
}
