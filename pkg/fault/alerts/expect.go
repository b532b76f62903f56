package alerts

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	v1 "github.com/prometheus/client_golang/api/prometheus/v1"
	"github.com/prometheus/common/model"

	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// resolveTimeout covers a scrape and an evaluation at Prometheus' default interval of one minute.
const resolveTimeout = 2 * time.Minute

// ErrNotFired marks the errors of this package that are failures. Any other error is inconclusive.
var ErrNotFired = errors.New("an expected alert did not fire")

// During returns the alerts of a fault that lasted from one time to another. It first waits for them to resolve, until
// ctx ends or two minutes after the fault.
func (w *Watch) During(ctx context.Context, from, to time.Time) *report.Alerts {
	if w == nil {
		return nil
	}
	for {
		alerts, current := w.during(from, to)
		open := slices.ContainsFunc(alerts.Fired, func(a report.Alert) bool { return !a.Resolved })
		if current && !open || w.Err() != nil || time.Since(to) > resolveTimeout || timeline.Sleep(ctx, pollInterval) != nil {
			return alerts
		}
	}
}

// AwaitQuiet waits up to two minutes while one of the named alerts is pending or firing, as it can be after an earlier
// restart. It would prove nothing about the next fault.
func (w *Watch) AwaitQuiet(ctx context.Context, names []string) {
	for start := time.Now(); len(names) > 0 && w.Err() == nil && w.isActive(names) && time.Since(start) < resolveTimeout; {
		if timeline.Sleep(ctx, pollInterval) != nil {
			return
		}
	}
}

func (w *Watch) isActive(names []string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, e := range w.active {
		if slices.Contains(names, string(e.labels[model.AlertNameLabel])) {
			return true
		}
	}
	return false
}

// during also reports whether Prometheus has answered since the end of the fault.
func (w *Watch) during(from, to time.Time) (_ *report.Alerts, current bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	alerts := &report.Alerts{}
	for _, e := range w.episodes {
		alert := report.Alert{Name: string(e.labels[model.AlertNameLabel]), Labels: map[string]string{}, Resolved: !e.ended.IsZero()}
		for name, value := range e.labels {
			alert.Labels[string(name)] = string(value)
		}
		delete(alert.Labels, model.AlertNameLabel)
		switch {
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
func (w *Watch) RequireRules(ctx context.Context, names []string) error {
	if len(names) == 0 {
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
	missing := slices.Clone(names)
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

// Expect returns an error unless each of the named alerts fired during a fault. It ignores their labels, because an
// application's alert has another namespace than Vault.
func Expect(alerts *report.Alerts, names []string) (inconclusive error) {
	var missing []string
	for _, name := range names {
		named := func(a report.Alert) bool { return a.Name == name }
		switch {
		case slices.ContainsFunc(alerts.Fired, named):
		case alerts.Incomplete != "":
			inconclusive = fmt.Errorf("cannot tell whether alert %s fired: %s", name, alerts.Incomplete)
		case slices.ContainsFunc(alerts.Earlier, named):
			inconclusive = fmt.Errorf("alert %s was pending or firing before the fault, so it proves nothing: "+
				"repeat the run when it has resolved", name)
		default:
			missing = append(missing, name)
		}
	}
	if len(missing) > 0 {
		return fmt.Errorf("%w: %s", ErrNotFired, strings.Join(missing, ", "))
	}
	return inconclusive
}
