package alerts

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	v1 "github.com/prometheus/client_golang/api/prometheus/v1"

	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// resolveTimeout covers a scrape and an evaluation at Prometheus' default interval of one minute.
const resolveTimeout = 2 * time.Minute

// ErrNotFired marks the errors of this package that are failures. Any other error is inconclusive.
var ErrNotFired = errors.New("an expected alert did not fire")

// During returns the alerts of a fault that lasted from one time to another. It waits for the first poll after the fault,
// but not for the alerts to resolve.
func (w *Watch) During(ctx context.Context, from, to time.Time) *report.Alerts {
	if w == nil {
		return nil
	}
	for {
		alerts, current := w.during(from, to)
		if current || w.Err() != nil || time.Since(to) > longestGap+pollTimeout || timeline.Sleep(ctx, pollInterval) != nil {
			return alerts
		}
	}
}

// AwaitQuiet waits up to two minutes while an expected alert is pending or firing, as it can be after an earlier fault.
// It would prove nothing about the next one. announce receives the step if there is a wait.
func (w *Watch) AwaitQuiet(ctx context.Context, expected []Selector, announce func(step string)) {
	name := w.firstActive(expected)
	if name == "" {
		return
	}
	announce(fmt.Sprintf("waiting up to %s for alert %s to resolve, because the next fault expects it", resolveTimeout, name))
	for start := time.Now(); w.Err() == nil && w.firstActive(expected) != "" && time.Since(start) < resolveTimeout; {
		if timeline.Sleep(ctx, pollInterval) != nil {
			return
		}
	}
}

// firstActive returns an expected alert that is pending or firing, or "".
func (w *Watch) firstActive(expected []Selector) string {
	if w == nil {
		return ""
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, s := range expected {
		for _, e := range w.active {
			if s.matches(e.alert()) {
				return s.text
			}
		}
	}
	return ""
}

// during also reports whether Prometheus has answered since the end of the fault.
func (w *Watch) during(from, to time.Time) (_ *report.Alerts, current bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	alerts := &report.Alerts{}
	for _, e := range w.episodes {
		switch alert := e.alert(); {
		case alert.Resolved && e.ended.Before(from):
		case e.began.Before(from):
			alerts.Earlier = append(alerts.Earlier, alert)
		case !e.fired.IsZero() && !e.fired.After(to):
			alert.AfterMS = float64(e.fired.Sub(from).Milliseconds())
			alerts.Fired = append(alerts.Fired, alert)
		}
	}
	current = !w.answered.Before(to)
	if !current {
		alerts.Incomplete = "the watch ended before the fault did"
	}
	if !current && w.err != nil {
		alerts.Incomplete = w.err.Error()
	}
	return alerts, current
}

// RequireRules returns ErrNotFired if Prometheus has no rule for one of the alerts. That needs no outage to find out.
func (w *Watch) RequireRules(ctx context.Context, expected []Selector) error {
	if len(expected) == 0 {
		return nil
	}
	if w == nil {
		return errors.New("an expected alert requires the address of Prometheus")
	}
	err := w.Err()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, longestGap)
	defer cancel()
	result, err := w.api.Rules(ctx, nil)
	if err != nil {
		return queryError(err)
	}
	var missing []string
	for _, s := range expected {
		missing = append(missing, s.name)
	}
	for _, group := range result.Groups {
		for _, rule := range group.Rules {
			alerting, _ := rule.(v1.AlertingRule)
			missing = slices.DeleteFunc(missing, func(name string) bool { return name == alerting.Name })
		}
	}
	if len(missing) > 0 {
		return fmt.Errorf("%w: Prometheus has no alerting rule named %s", ErrNotFired, strings.Join(missing, ", "))
	}
	return nil
}

// Expect returns an error unless each of the expected alerts fired during a fault.
func Expect(alerts *report.Alerts, expected []Selector) (inconclusive error) {
	var missing []string
	for _, s := range expected {
		switch {
		case slices.ContainsFunc(alerts.Fired, s.matches):
		case alerts.Incomplete != "":
			inconclusive = fmt.Errorf("cannot tell whether alert %s fired: %s", s.text, alerts.Incomplete)
		case slices.ContainsFunc(alerts.Earlier, s.matches):
			inconclusive = fmt.Errorf("alert %s was pending or firing before the fault, so it proves nothing: "+
				"repeat the run when it has resolved", s.text)
		default:
			missing = append(missing, s.describeMissing(alerts.Fired))
		}
	}
	if len(missing) > 0 {
		return fmt.Errorf("%w: %s", ErrNotFired, strings.Join(missing, ", "))
	}
	return inconclusive
}
