package alert

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
)

const (
	// lookback is how long a sample stays current if no newer one follows, as in Prometheus.
	lookback = 5 * time.Minute
	// maxSamples bounds one evaluation.
	maxSamples = 1 << 22
	// evaluationTimeout bounds one evaluation.
	evaluationTimeout = 30 * time.Second
)

// Firing is one alert that fired.
type Firing struct {
	Alert string
	// Labels of the alert, from the series and the rule.
	Labels map[string]string
	// Since is when the rule's expression began to hold, At when the alert fired.
	Since, At time.Time
	// Until is when it was resolved; zero if it was still firing at the end.
	Until time.Time
}

// Span is a period to evaluate.
type Span struct {
	From, To time.Time
	// Every is the evaluation interval.
	Every time.Duration
}

// Replay evaluates the rules over the series with Prometheus' engine, as Prometheus would have during the span, and returns
// the alerts that fired, sorted by time.
func Replay(ctx context.Context, rules Rules, series *Series, span Span) ([]Firing, error) {
	engine := promql.NewEngine(promql.EngineOpts{
		MaxSamples: maxSamples, Timeout: evaluationTimeout, LookbackDelta: lookback, Parser: promQLParser,
		NoStepSubqueryIntervalFn: func(int64) int64 { return span.Every.Milliseconds() },
		EnableAtModifier:         true, EnableNegativeOffset: true,
	})
	defer engine.Close()
	var fired []Firing
	for _, r := range rules {
		holds, err := evaluate(ctx, engine, series, r.Expr, span)
		if err != nil {
			return nil, fmt.Errorf("evaluating alert %s: %w", r.Alert, err)
		}
		state := &watch{rule: r, active: map[uint64]*pending{}}
		for i, found := range holds {
			if err := state.step(found, span.From.Add(time.Duration(i)*span.Every)); err != nil {
				return nil, err
			}
		}
		fired = append(fired, state.end()...)
	}
	slices.SortStableFunc(fired, func(a, b Firing) int { return a.At.Compare(b.At) })
	return fired, nil
}

// evaluate returns, for each evaluation in the span, the series for which the expression holds.
func evaluate(ctx context.Context, engine *promql.Engine, series *Series, expr string, span Span) ([][]labels.Labels, error) {
	if span.To.Before(span.From) {
		return nil, nil
	}
	holds := make([][]labels.Labels, span.To.Sub(span.From)/span.Every+1)
	// One range query is many times faster. However, it changes the meaning of @ start() and @ end(), and may fail where
	// instant queries do not.
	if !strings.Contains(expr, "@") && queryFullRange(ctx, engine, series, expr, span, holds) == nil {
		return holds, nil
	}
	for i := range holds {
		vector, err := once(ctx, engine, series, expr, span.From.Add(time.Duration(i)*span.Every))
		if err != nil {
			return nil, err
		}
		for _, sample := range vector {
			holds[i] = append(holds[i], sample.Metric)
		}
	}
	return holds, nil
}

// queryFullRange adds the results of one range query to holds. It adds nothing if the query fails.
func queryFullRange(ctx context.Context, engine *promql.Engine, series *Series, expr string, span Span, holds [][]labels.Labels) error {
	// The engine counts in whole milliseconds, in which the span could contain one more evaluation.
	last := span.From.Add(time.Duration(len(holds)-1) * span.Every)
	query, err := engine.NewRangeQuery(ctx, series, nil, expr, span.From, last, span.Every)
	if err != nil {
		return fmt.Errorf("preparing the query: %w", err)
	}
	defer query.Close()
	matrix, err := query.Exec(ctx).Matrix()
	if err != nil {
		return err
	}
	for _, found := range matrix {
		for _, point := range found.Floats {
			i := (point.T - span.From.UnixMilli()) / span.Every.Milliseconds()
			holds[i] = append(holds[i], found.Metric)
		}
	}
	return nil
}

func once(ctx context.Context, engine *promql.Engine, series *Series, expr string, at time.Time) (promql.Vector, error) {
	query, err := engine.NewInstantQuery(ctx, series, nil, expr, at)
	if err != nil {
		return nil, fmt.Errorf("preparing the query: %w", err)
	}
	defer query.Close()
	return query.Exec(ctx).Vector()
}

// watch tracks the state of one rule's alerts. It implements For and KeepFiring as Prometheus' rules package does; importing
// that package would pull in every Prometheus notifier and cloud client.
type watch struct {
	rule   Rule
	active map[uint64]*pending
	fired  []Firing
}

// pending is an alert whose expression holds or held.
type pending struct {
	labels    labels.Labels
	since     time.Time
	at        time.Time // when it fired; zero while pending
	goneSince time.Time // set while only KeepFiring keeps it firing
}

func (w *watch) step(holds []labels.Labels, at time.Time) error {
	seen := map[uint64]bool{}
	for _, series := range holds {
		alert := w.labelled(series)
		key := alert.Hash()
		if seen[key] {
			return fmt.Errorf("alert %s: the expression returns two series with the labels %s, which Prometheus rejects", w.rule.Alert, alert)
		}
		seen[key] = true
		if w.active[key] == nil {
			w.active[key] = &pending{labels: alert, since: at}
		}
		w.active[key].goneSince = time.Time{}
	}
	for key, p := range w.active {
		switch {
		case seen[key] && p.at.IsZero() && at.Sub(p.since) >= w.rule.For:
			p.at = at
		case seen[key]:
		case p.at.IsZero():
			delete(w.active, key)
		default:
			if p.goneSince.IsZero() {
				p.goneSince = at
			}
			if at.Sub(p.goneSince) >= w.rule.KeepFiring {
				w.record(p, at)
				delete(w.active, key)
			}
		}
	}
	return nil
}

// labelled returns the labels of the alert for a series.
func (w *watch) labelled(series labels.Labels) labels.Labels {
	b := labels.NewBuilder(series).Del(model.MetricNameLabel)
	for name, v := range w.rule.Labels {
		b.Set(name, v)
	}
	return b.Labels()
}

func (w *watch) record(p *pending, until time.Time) {
	w.fired = append(w.fired, Firing{Alert: w.rule.Alert, Labels: p.labels.Map(), Since: p.since, At: p.at, Until: until})
}

// end records the alerts that are still firing, and returns all that fired.
func (w *watch) end() []Firing {
	for _, p := range w.active {
		if !p.at.IsZero() {
			w.record(p, time.Time{})
		}
	}
	return w.fired
}
