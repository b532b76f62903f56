package alert

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/util/annotations"
)

// stale is the value by which Prometheus marks the end of a series.
var stale = math.Float64frombits(value.StaleNaN)

// Series is a set of in-memory time series that rules can be replayed over.
type Series struct {
	byLabels map[uint64]*promql.Series
}

// NewSeries returns an empty set.
func NewSeries() *Series { return &Series{byLabels: map[uint64]*promql.Series{}} }

// add appends a sample. The samples of a series must be in time order; a second sample at the same time is dropped, as in
// Prometheus.
func (s *Series) add(metric labels.Labels, at time.Time, v float64) {
	series := s.byLabels[metric.Hash()]
	if series == nil {
		series = &promql.Series{Metric: metric}
		s.byLabels[metric.Hash()] = series
	}
	ms := at.UnixMilli()
	if n := len(series.Floats); n > 0 && series.Floats[n-1].T >= ms {
		return
	}
	series.Floats = append(series.Floats, promql.FPoint{T: ms, F: v})
}

// Has reports whether a metric of that name has any sample.
func (s *Series) Has(name string) bool {
	for _, series := range s.byLabels {
		if series.Metric.Get(model.MetricNameLabel) == name {
			return true
		}
	}
	return false
}

// Querier implements storage.Queryable.
func (s *Series) Querier(int64, int64) (storage.Querier, error) {
	return querier{storage.NoopQuerier(), s}, nil
}

// querier implements only Select, because rule evaluation does not query label names or values.
type querier struct {
	storage.Querier
	series *Series
}

// Select implements storage.Querier. It returns entire series; the engine selects the time range.
func (q querier) Select(_ context.Context, sorted bool, _ *storage.SelectHints, matchers ...*labels.Matcher) storage.SeriesSet {
	var found []*promql.Series
	for _, series := range q.series.byLabels {
		if !slices.ContainsFunc(matchers, func(m *labels.Matcher) bool { return !m.Matches(series.Metric.Get(m.Name)) }) {
			found = append(found, series)
		}
	}
	if sorted {
		slices.SortFunc(found, func(a, b *promql.Series) int { return labels.Compare(a.Metric, b.Metric) })
	}
	return &seriesSet{series: found}
}

type seriesSet struct {
	series []*promql.Series
	next   int
}

// Next and the following methods implement storage.SeriesSet.
func (s *seriesSet) Next() bool {
	s.next++
	return s.next <= len(s.series)
}
func (s *seriesSet) At() storage.Series              { return promql.NewStorageSeries(*s.series[s.next-1]) }
func (*seriesSet) Err() error                        { return nil }
func (*seriesSet) Warnings() annotations.Annotations { return nil }
