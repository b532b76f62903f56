package alert

import (
	"encoding/json"
	"fmt"
	"io"
	"math"
	"os"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

// File is the name of the recording in a run's directory: newline-delimited JSON, one Scrape per line.
const File = "metrics.ndjson"

// The jobs that the rules refer to.
const (
	SidecarJob = "vault-sidecar"
	VaultJob   = "vault"
)

// Scrape is the result of scraping one target once.
type Scrape struct {
	At  time.Time `json:"at"`
	Job string    `json:"job"`
	Pod string    `json:"pod"`
	// Up reports whether the target responded with metrics. If not, Error is the reason.
	Up    bool   `json:"up"`
	Error string `json:"error,omitempty"`
	// Gone means that the target was removed and not scraped, such as a Vault that is no longer active.
	Gone bool `json:"gone,omitempty"`
	// Samples by series, name{labels}, without job, namespace and pod.
	Samples map[string]float64 `json:"samples,omitempty"`
}

// Recording holds the metrics that a run recorded.
type Recording struct {
	Series *Series
	// From and To are the first and the last scrape.
	From, To time.Time
	// Refused holds the last error of a Vault scrape, by pod.
	Refused map[string]string
}

// Load reads the recording at path, and labels its series with namespace.
func Load(path, namespace string) (*Recording, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("opening the recorded metrics: %w", err)
	}
	defer f.Close()
	return read(f, namespace)
}

// longestScrape limits the length of a line, in bytes. A Vault with many mounts exports several thousand series.
const longestScrape = 16 << 20

// read parses a recording. It treats a truncated last line as the end.
func read(r io.Reader, namespace string) (*Recording, error) {
	p := &player{namespace: namespace, recording: &Recording{Series: NewSeries(), Refused: map[string]string{}}, present: map[string]map[uint64]labels.Labels{}}
	if err := bounded.EachJSON(r, longestScrape, "the recorded metrics", "scrape", p.play); err != nil {
		return nil, err
	}
	return p.recording, nil
}

// player converts scrapes to series as Prometheus does: it adds the target's labels, the "up" series, and a stale marker
// where a series ends.
type player struct {
	namespace string
	recording *Recording
	present   map[string]map[uint64]labels.Labels // of the last scrape, by target and by the labels' hash
}

func (p *player) play(s Scrape) error {
	rec := p.recording
	if rec.From.IsZero() || s.At.Before(rec.From) {
		rec.From = s.At
	}
	rec.To = timeline.Later(rec.To, s.At)
	if s.Error != "" && s.Job == VaultJob {
		rec.Refused[s.Pod] = s.Error
	}
	now := make(map[uint64]labels.Labels, len(s.Samples)+1)
	if !s.Gone {
		up := 0.0
		if s.Up {
			up = 1
		}
		metric := p.metric(labels.FromStrings(model.MetricNameLabel, "up"), s)
		rec.Series.add(metric, s.At, up)
		now[metric.Hash()] = metric
	}
	for name, v := range s.Samples {
		metric, err := promQLParser.ParseMetric(name)
		if err != nil {
			return fmt.Errorf("series %s: %w", name, err)
		}
		metric = p.metric(metric, s)
		rec.Series.add(metric, s.At, v)
		now[metric.Hash()] = metric
	}
	target := s.Job + "/" + s.Pod
	for hash, before := range p.present[target] {
		if _, still := now[hash]; !still {
			rec.Series.add(before, s.At, stale)
		}
	}
	p.present[target] = now
	return nil
}

func (p *player) metric(of labels.Labels, s Scrape) labels.Labels {
	return labels.NewBuilder(of).Set("job", s.Job).Set("namespace", p.namespace).Set("pod", s.Pod).Labels()
}

// Blind returns the rules that use a metric which the recording does not have, with that metric:
// such a rule never fires. Counters in onDemand are left out.
func (r *Recording) Blind(rules Rules) map[string]string {
	blind := map[string]string{}
	for _, rule := range rules {
		for _, name := range rule.Metrics {
			if !onDemand[name] && !r.Series.Has(name) {
				blind[rule.Alert] = name
			}
		}
	}
	return blind
}

// onDemand holds metrics that have no series until their first event, so their absence is normal.
var onDemand = map[string]bool{
	"vaultproof_label_errors_total":   true,
	"vaultproof_label_repairs_total":  true,
	"vaultproof_custody_errors_total": true,
	"vault_audit_sink_failure":        true,
	"vaultproof_last_unseal_seconds":  true, // after the first unseal that this sidecar saw
	"go_gc_gomemlimit_bytes":          true, // older versions of Vault never export it
}

// writeScrape appends a scrape to a stream, as one line.
func writeScrape(out io.Writer, s Scrape) error {
	for name, v := range s.Samples {
		if math.IsNaN(v) || math.IsInf(v, 0) {
			delete(s.Samples, name) // JSON cannot represent it, and no rule needs it
		}
	}
	line, err := json.Marshal(s)
	if err != nil {
		return fmt.Errorf("encoding a scrape: %w", err)
	}
	if _, err := out.Write(append(line, '\n')); err != nil {
		return fmt.Errorf("writing a scrape: %w", err)
	}
	return nil
}
