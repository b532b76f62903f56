package promisecheck

import (
	"cmp"
	"fmt"
	"time"

	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// standing is how a state counts toward a promise. A state that no rule names is wrong.
type standing uint8

const (
	wrong standing = iota
	good
	exempt
	// unobserved time proves neither that the promise held nor that it was violated.
	unobserved
)

// lapse is a period in which the promised state was not observed.
type lapse struct {
	// subject is the pod or the Service, and what describes its state.
	subject, what string
	finding       report.Finding
	from, to      time.Time
	// length is the time that the state was wrong, and unknown the time that it was unobserved.
	length, unknown time.Duration
	bound           time.Duration
	// pod is the sealed pod, and exits counts by cause its containers that ended before they were unsealed.
	pod   string
	exits map[string]int
	// evidence explains the lapse. It may be empty.
	evidence string
}

// extend adds the time since the last event.
func (l *lapse) extend(r *replay, s standing, elapsed time.Duration) {
	l.to = r.now.Add(elapsed)
	if s == unobserved {
		l.unknown += elapsed
		return
	}
	if l.length == 0 {
		l.from = r.now
	}
	l.length += elapsed
}

// explainedBy reports whether the lapse might be within its bound on a machine without this contention.
func (l *lapse) explainedBy(contention float64) bool {
	return float64(l.length) <= float64(l.bound)*timeline.Slowdown(contention)
}

// undecided reports whether the lapse is too short to prove a violation. The margin on the contention keeps later
// samples from casting doubt on one.
func (l *lapse) undecided(events []timeline.Event) bool {
	return l.explainedBy(1.5 * timeline.MeanContention(events, l.from, l.to))
}

// result reports the lapses that exceed their bounds as findings of a check. bound names the main one. unverified is why
// the record cannot prove the promise, or "".
func (r *replay) result(lapses []*lapse, bound, check string) (p report.Promise, unverified string) {
	p = report.Promise{Name: r.promise, BoundMS: float64(r.bound(bound).Milliseconds())}
	if r.bound(bound) == 0 { // a program without the built-in checks has no bounds either
		return p, "the run recorded no restart and no fault"
	}
	unverified = r.value(timeline.Unverifiable, string(r.promise))
	for _, l := range lapses {
		p.LongestMS = max(p.LongestMS, float64(l.length.Milliseconds()))
		period := func(d time.Duration) string {
			return fmt.Sprintf("for %s from %s (bound %s)", d.Round(100*time.Millisecond), clock(l.from), l.bound)
		}
		if l.length <= l.bound {
			if l.length+l.unknown > l.bound {
				unverified = cmp.Or(unverified, "the run could not observe "+l.subject+" "+period(l.unknown))
			}
			continue
		}
		v := report.Violation{At: l.from, Check: check, Finding: l.finding}
		v.Observed = []string{l.what + ", " + period(l.length)}
		if l.evidence != "" {
			v.Observed[0] += "; " + l.evidence
		}
		contention := timeline.MeanContention(r.events, l.from, l.to)
		if l.explainedBy(contention) {
			v.Unjudged = fmt.Sprintf("the machine was overloaded (contention %.1f): run again with less load on it", contention)
		}
		p.Violations = append(p.Violations, v)
	}
	return p, unverified
}
