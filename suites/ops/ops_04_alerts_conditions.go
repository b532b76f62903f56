package ops

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/trial"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/alert"
)

// condition is an alertable state that the run's probe observed independently of the metrics.
type condition struct {
	what string
	span
	// alerts lists the alerts of which one must fire if the condition lasts, for pod if that is set.
	alerts []string
	pod    string
	// uncertain means that the condition may have held. It permits an alert but does not require one.
	uncertain bool
}

// The alerts for each kind of condition.
var (
	sealAlerts     = []string{"VaultSealed", "VaultHeld"}
	noActiveAlerts = []string{"VaultNoActive"}
	twoActive      = []string{"VaultTwoActive"}
)

// observed returns the conditions in the part of the timeline during which the probe ran.
func observed(events []timeline.Event) (found []condition) {
	events = probed(events)
	// add records the periods in which a condition held, and then those in which it may have held.
	add := func(c condition, kind timeline.Kind, certain, possible func(states map[string]string) bool) {
		for _, s := range spans(events, kind, certain) {
			c.span = s
			found = append(found, c)
		}
		for _, s := range spans(events, kind, possible) {
			c.span, c.uncertain = s, true
			found = append(found, c)
		}
	}
	add(condition{what: "no pod was active", alerts: noActiveAlerts}, timeline.Leader,
		func(s map[string]string) bool { return count(s, "active") == 0 && count(s, "unreachable") == 0 },
		func(s map[string]string) bool { return count(s, "active") == 0 })
	add(condition{what: "two pods were active", alerts: twoActive}, timeline.Leader,
		func(s map[string]string) bool { return count(s, "active") > 1 },
		func(s map[string]string) bool { return count(s, "active")+count(s, "unreachable") > 1 })
	for _, pod := range timeline.Subjects(events, timeline.Seal) {
		add(condition{what: "pod " + pod + " was sealed", alerts: sealAlerts, pod: pod}, timeline.Seal,
			func(s map[string]string) bool { return s[pod] == "sealed" },
			func(s map[string]string) bool { return s[pod] != "" && s[pod] != "unsealed" })
	}
	return found
}

// probed returns the events up to the last test request. The probe stops with the load, but other events continue.
func probed(events []timeline.Event) []timeline.Event {
	for i, e := range slices.Backward(events) {
		if e.Kind == timeline.Operation {
			return events[:i+1]
		}
	}
	return nil
}

// watched returns the period in which the probe observed every pod.
func watched(events []timeline.Event) span {
	events = probed(events)
	var s span
	for _, pod := range timeline.Subjects(events, timeline.Seal) {
		first := slices.IndexFunc(events, func(e timeline.Event) bool { return e.Kind == timeline.Seal && e.Subject == pod })
		s.from = timeline.Later(s.from, events[first].At)
	}
	if len(events) > 0 {
		s.to = events[len(events)-1].At
	}
	return s
}

// spans returns the periods in which holds is true for the states of all subjects of a kind. A state lasts until the
// subject's next event, and an open period ends at the last event.
func spans(events []timeline.Event, kind timeline.Kind, holds func(map[string]string) bool) []span {
	states := map[string]string{}
	var found []span
	var since, last time.Time
	for _, e := range events {
		last = e.At
		if e.Kind != kind {
			continue
		}
		states[e.Subject] = e.Value
		switch now := holds(states); {
		case now && since.IsZero():
			since = e.At
		case !now && !since.IsZero():
			found = append(found, span{since, e.At})
			since = time.Time{}
		}
	}
	if !since.IsZero() {
		found = append(found, span{since, last})
	}
	return found
}

func count(states map[string]string, value string) int {
	n := 0
	for _, v := range states {
		if v == value {
			n++
		}
	}
	return n
}

// waits returns the longest "for" duration of the condition's alert rules.
func (c condition) waits(rules alert.Rules) time.Duration {
	var longest time.Duration
	for _, name := range c.alerts {
		if rule, ok := rules.Named(name); ok {
			longest = max(longest, rule.For)
		}
	}
	return longest
}

// requiresAlert reports whether the condition lasted long enough that an alert must have fired.
func (c condition) requiresAlert(rules alert.Rules) bool {
	return !c.uncertain && c.to.Sub(c.from) > c.waits(rules)+alertLatency
}

// covers reports whether an alert that fired is about this condition.
func (c condition) covers(f alert.Firing) bool {
	return slices.Contains(c.alerts, f.Alert) && (c.pod == "" || f.Labels["pod"] == c.pod) &&
		!f.Since.After(c.to.Add(alertLatency)) && (f.Until.IsZero() || !f.Until.Before(c.from))
}

// coverLastingConditions verifies that every lasting condition fired an alert in time, and that there was at least one.
func coverLastingConditions(conditions []condition, rules alert.Rules) OmegaMatcher {
	return conformance.Matcher(func(fired []alert.Firing) error {
		var errs []error
		alertsRequired := 0
		for _, c := range conditions {
			if !c.requiresAlert(rules) {
				continue
			}
			alertsRequired++
			deadline := c.from.Add(c.waits(rules) + alertLatency)
			if !slices.ContainsFunc(fired, func(f alert.Firing) bool { return c.covers(f) && !f.At.After(deadline) }) {
				errs = append(errs, fmt.Errorf("%s from %s to %s, but by %s none of the alerts %s had fired on the recorded metrics; expected one within %s",
					c.what, trial.Clock(c.from), trial.Clock(c.to), trial.Clock(deadline), strings.Join(c.alerts, ", "), deadline.Sub(c.from)))
			}
		}
		if alertsRequired == 0 {
			errs = append(errs, errors.New("no condition outlasted an alert's `for` duration, so alerting was not tested"))
		}
		return errors.Join(errs...)
	})
}

// includeNoFalseAlarm verifies that seal and leader alerts fired only when the probe observed a certain or possible matching
// condition. It ignores alerts outside the watched period.
func includeNoFalseAlarm(conditions []condition, watched span) OmegaMatcher {
	return conformance.Matcher(func(fired []alert.Firing) error {
		var errs []error
		for _, f := range fired {
			if !slices.Contains(slices.Concat(sealAlerts, noActiveAlerts, twoActive), f.Alert) || f.Since.Before(watched.from) || f.Since.After(watched.to) {
				continue
			}
			if !slices.ContainsFunc(conditions, func(c condition) bool { return c.covers(f) }) {
				errs = append(errs, fmt.Errorf("false alarm: alert %s fired at %s for %s, but the probe observed no matching condition at that time", f.Alert, trial.Clock(f.At), subjectOf(f)))
			}
		}
		return errors.Join(errs...)
	})
}
