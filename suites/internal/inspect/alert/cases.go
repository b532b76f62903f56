package alert

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/prometheus/common/model"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/yaml"

	"github.com/vaultproof/vaultproof/deploy/monitoring"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

// Case is a test case: synthetic series, and when a rule must fire on them.
type Case struct {
	Name  string `json:"name"`
	Alert string `json:"alert"`
	// Series maps names with labels to values, in the notation of Prometheus rule tests.
	Series map[string]string `json:"series"`
	// Fires is the time from the first value until the alert fires; empty if it must not fire.
	Fires string `json:"fires"`
}

// Cases are the cases of a file.
type Cases struct {
	// Interval between two values, and between two evaluations.
	Interval string `json:"interval"`
	Cases    []Case `json:"cases"`
}

// StockCases returns the cases that are shipped with the rules.
func StockCases() (Cases, error) {
	text, err := monitoring.Cases()
	if err != nil {
		return Cases{}, fmt.Errorf("reading the alert rule test cases: %w", err)
	}
	return ParseCases(text)
}

// ParseCases reads a file of cases.
func ParseCases(file []byte) (Cases, error) {
	var c Cases
	if err := yaml.UnmarshalStrict(file, &c); err != nil {
		return c, fmt.Errorf("reading the alert rule test cases: %w", err)
	}
	return c, nil
}

// beginning is the arbitrary start time of synthetic series.
var beginning = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// Prove runs every case against the rules. Each rule must fire exactly when its cases expect it, and must have one case in
// which it fires and one in which it does not.
func Prove(ctx context.Context, rules Rules, cases Cases) error {
	every, err := duration(cases.Interval)
	if err != nil {
		return fmt.Errorf("invalid test case interval: %w", err)
	}
	fires, silent := sets.New[string](), sets.New[string]()
	var errs []error
	for _, c := range cases.Cases {
		rule, ok := rules.Named(c.Alert)
		if !ok {
			errs = append(errs, fmt.Errorf("test case %q refers to unknown alert %s", c.Name, c.Alert))
			continue
		}
		if err := c.run(ctx, rule, every); err != nil {
			errs = append(errs, fmt.Errorf("alert %s, case %q: %w", c.Alert, c.Name, err))
			continue
		}
		if c.Fires != "" {
			fires.Insert(c.Alert)
		} else {
			silent.Insert(c.Alert)
		}
	}
	for _, r := range rules {
		if !fires.Has(r.Alert) || !silent.Has(r.Alert) {
			errs = append(errs, fmt.Errorf("alert %s needs a test case that fires (found: %t) and one that does not (found: %t)",
				r.Alert, fires.Has(r.Alert), silent.Has(r.Alert)))
		}
	}
	return errors.Join(errs...)
}

// run replays one case and checks the result.
func (c Case) run(ctx context.Context, rule Rule, every time.Duration) error {
	series, end, err := c.series(every)
	if err != nil {
		return err
	}
	fired, err := Replay(ctx, Rules{rule}, series, Span{From: beginning, To: end, Every: every})
	if err != nil {
		return err
	}
	switch {
	case c.Fires == "" && len(fired) > 0:
		return fmt.Errorf("fired after %s with %v, want no alert", fired[0].At.Sub(beginning), fired[0].Labels)
	case c.Fires == "":
		return nil
	case len(fired) == 0:
		return fmt.Errorf("never fired, want an alert after %s", c.Fires)
	}
	want, err := duration(c.Fires)
	if err != nil {
		return err
	}
	if got := fired[0].At.Sub(beginning); got != want {
		return fmt.Errorf("fired after %s, want %s", got, want)
	}
	return nil
}

// series builds the series of a case, and returns when the longest one ends.
func (c Case) series(every time.Duration) (*Series, time.Time, error) {
	series, end := NewSeries(), beginning
	for name, text := range c.Series {
		metric, values, err := promQLParser.ParseSeriesDesc(name + " " + text)
		if err != nil {
			return nil, end, fmt.Errorf("series %s with values %q: %w", name, text, err)
		}
		for i, v := range values {
			at := beginning.Add(time.Duration(i) * every)
			end = timeline.Later(end, at)
			if !v.Omitted {
				series.add(metric, at, v.Value)
			}
		}
	}
	return series, end, nil
}

func duration(text string) (time.Duration, error) {
	d, err := model.ParseDuration(text)
	if err != nil {
		return 0, fmt.Errorf("invalid duration %q (example: 1m30s): %w", text, err)
	}
	return time.Duration(d), nil
}
