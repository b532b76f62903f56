package size

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/url"
	"strings"

	"github.com/hashicorp/vault/api"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"github.com/vaultproof/vaultproof/pkg/report"
)

const maxMetricsBytes = 16 << 20

// gauges has the end of each gauge's name, whose prefix is configurable. Except for the leases, a pod reports them
// only after it has been active for 10 to 20 minutes.
var gauges = map[string]report.Quantity{
	"_identity_entity_count":       report.Entities,
	"_policy_configured_count":     report.Policies,
	"_identity_num_entities":       report.Entities,
	"_identity_entity_alias_count": report.Aliases,
	"_token_count":                 report.Tokens,
	"_expire_num_leases":           report.Leases,
}

type gauge struct {
	Name  string
	Value float64
}

// RecentGauges returns the counts that the active pod has published in the last 10 seconds.
func RecentGauges(ctx context.Context, c *api.Client) (Counts, error) {
	return readGauges(ctx, c, nil, parseJSON)
}

// retainedGauges also returns older counts, unless Vault has disabled the Prometheus format.
func retainedGauges(ctx context.Context, c *api.Client) (Counts, error) {
	counts, err := readGauges(ctx, c, url.Values{"format": {"prometheus"}}, parsePrometheus)
	if err != nil {
		return RecentGauges(ctx, c)
	}
	return counts, nil
}

func readGauges(ctx context.Context, c *api.Client, query url.Values, parse func(io.Reader) ([]gauge, error)) (Counts, error) {
	counts := Counts{}
	response, err := c.Logical().ReadRawWithDataWithContext(ctx, "sys/metrics", query)
	if err != nil {
		return counts, fmt.Errorf("reading sys/metrics: %w", err)
	}
	defer response.Body.Close()
	all, err := parse(io.LimitReader(response.Body, maxMetricsBytes))
	if err != nil {
		return counts, fmt.Errorf("parsing sys/metrics: %w", err)
	}
	for suffix, q := range gauges {
		var sum int64 // of all labels
		for _, g := range all {
			if strings.HasSuffix(strings.ReplaceAll(g.Name, ".", "_"), suffix) {
				sum += int64(g.Value)
				counts[q] = max(counts[q], sum)
			}
		}
	}
	return counts, nil
}

func parseJSON(body io.Reader) ([]gauge, error) {
	var metrics struct{ Gauges []gauge }
	err := json.NewDecoder(body).Decode(&metrics)
	return metrics.Gauges, err
}

func parsePrometheus(body io.Reader) (all []gauge, err error) {
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(body)
	for name, family := range families {
		for _, series := range family.GetMetric() {
			if series.Gauge != nil {
				all = append(all, gauge{name, series.Gauge.GetValue()})
			}
		}
	}
	return all, err
}
