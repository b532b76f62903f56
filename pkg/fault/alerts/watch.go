// Package alerts watches the owner's Prometheus during faults: which alerts fire, and whether the run must stop.
// Not intended for use outside vaultproof.
package alerts

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"sync"
	"time"

	v1 "github.com/prometheus/client_golang/api/prometheus/v1"
	"github.com/prometheus/common/model"

	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
)

const (
	pollInterval, pollTimeout = time.Second, 5 * time.Second
	// longestGap is how long Prometheus may fail to answer. It is too short to hide an alert.
	longestGap = 10 * time.Second
)

// Watch records when each alert is pending and firing. It uses only the local clock. A nil Watch records nothing.
type Watch struct {
	api    v1.API
	stopIf string
	close  func()

	mu       sync.Mutex
	episodes []*episode
	active   map[model.Fingerprint]*episode
	answered time.Time // of the last complete poll
	err      error     // ends the watch
}

// episode is the life of one alert. A time is zero until that state is seen.
type episode struct {
	labels              model.LabelSet
	began, fired, ended time.Time
}

// alert returns the episode for a report.
func (e *episode) alert() report.Alert {
	alert := report.Alert{Name: string(e.labels[model.AlertNameLabel]), Labels: map[string]string{}, Resolved: !e.ended.IsZero()}
	for name, value := range e.labels {
		alert.Labels[string(name)] = string(value)
	}
	delete(alert.Labels, model.AlertNameLabel)
	return alert
}

// Start watches a server until Close is called, or returns nil if it has no address. stopIf is an optional PromQL
// expression. If the first poll fails, so does [Watch.Err].
func Start(ctx context.Context, server Server, stopIf string) *Watch {
	if server.Address == "" {
		return nil
	}
	w := &Watch{stopIf: stopIf, close: func() {}}
	client, err := newClient(server)
	if err != nil {
		w.err = fmt.Errorf("the address of Prometheus %w", err)
		return w
	}
	w.api = v1.NewAPI(client)
	w.start(ctx)
	return w
}

func (w *Watch) start(ctx context.Context) {
	w.poll(ctx)
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	var polling sync.WaitGroup
	polling.Go(func() {
		for w.Err() == nil && timeline.Sleep(ctx, pollInterval) == nil {
			w.poll(ctx)
		}
	})
	w.close = func() {
		cancel()
		polling.Wait()
	}
}

// Close ends the watch, and keeps its record.
func (w *Watch) Close() {
	if w != nil {
		w.close()
	}
}

// Err returns why the run must stop: the expression is true, or Prometheus does not answer.
func (w *Watch) Err() error {
	if w == nil {
		return nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.err
}

func (w *Watch) poll(ctx context.Context) {
	request, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	stop, err := w.evaluate(request)
	var now v1.AlertsResult
	if err == nil && !stop {
		now, err = w.api.Alerts(request)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case stop:
		w.err = fmt.Errorf("the stop expression %s is true", w.stopIf)
	case err == nil:
		w.record(now.Alerts)
	case ctx.Err() == nil && time.Since(w.answered) >= longestGap:
		w.err = queryError(err)
	}
}

// evaluate reports whether the expression returns a series, as an alerting rule does, or a scalar other than 0. A
// partial result also has an error, because it cannot show that the expression is false.
func (w *Watch) evaluate(ctx context.Context) (bool, error) {
	if w.stopIf == "" {
		return false, nil
	}
	value, warnings, _, err := w.api.Query(ctx, w.stopIf, time.Time{})
	if err != nil {
		return false, fmt.Errorf("evaluating the stop expression: %w", err)
	}
	switch value := value.(type) {
	case model.Vector:
		return len(value) > 0, checkComplete(warnings)
	case *model.Scalar:
		return value.Value != 0, checkComplete(warnings)
	}
	return false, errors.New("the stop expression must return an instant vector, as in up == 0")
}

func (w *Watch) record(alerts []v1.Alert) {
	w.answered = time.Now()
	active := map[model.Fingerprint]*episode{}
	for _, alert := range alerts {
		id := alert.Labels.Fingerprint()
		e := w.active[id]
		if e == nil {
			e = &episode{labels: alert.Labels, began: w.answered}
			w.episodes = append(w.episodes, e)
		}
		if alert.State == v1.AlertStateFiring && e.fired.IsZero() {
			e.fired = w.answered
		}
		active[id] = e
	}
	for id, e := range w.active {
		if active[id] == nil {
			e.ended = w.answered
		}
	}
	w.active = active
}

// queryError omits the URL of a failed request, which may contain credentials.
func queryError(err error) error {
	request, ok := errors.AsType[*url.Error](err)
	if ok {
		err = request.Err
	}
	return fmt.Errorf("Prometheus cannot be queried: %w", err)
}
