package ops

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/hashicorp/vault/api"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

const (
	// nearlyThrashing is the live heap's share of GOMEMLIMIT at which a warning begins, as in VaultMemoryFilling.
	nearlyThrashing = 0.7
	// heapSamples after a collection find the low point even if a busy Vault collects several times between two.
	heapSamples, heapInterval = 15, 2 * time.Second
	// heapTimeout covers those samples, and the two minutes after which Go collects in an idle process.
	heapTimeout = 3 * time.Minute

	maxMetricsBytes = 16 << 20
)

var errNoHeapMetrics = errors.New("sys/metrics does not report Go's heap: set prometheus_retention_time in the telemetry block")

// parseGoLimit returns the bytes of a GOMEMLIMIT such as 3GiB, or 0 if it is empty or "off".
func parseGoLimit(text string) int64 {
	limit, err := resource.ParseQuantity(strings.TrimSuffix(text, "B"))
	if err != nil {
		return 0
	}
	return limit.Value()
}

func nearsGoLimit(used, goLimit int64) bool {
	return goLimit > 0 && float64(used) > nearlyThrashing*float64(goLimit)
}

// activeHeapForecast evaluates the heap of the active pod, if goLimits has it. A standby does not serve sys/metrics.
func activeHeapForecast(ctx context.Context, r *conformance.Case, goLimits map[string]int64) (result assess.Result) {
	active, err := r.Target.Active(ctx)
	if err == nil && goLimits[active.Pod.Name] > 0 {
		pod := active.Pod.Name
		err = walk.ReadOn(ctx, r, pod, func(c *api.Client) (err error) {
			read := func(ctx context.Context) (heapSample, error) { return readHeap(ctx, c) }
			result, err = heapForecast(ctx, pod, goLimits[pod], read)
			return err
		})
	}
	if errors.Is(err, errNoHeapMetrics) {
		r.Omit("Vault's live heap (%v)", err)
		return result
	}
	result.Unchecked("Vault's live heap", err)
	return result
}

// heapSample is the size of Go's heap in bytes, including garbage, and the time of the last collection.
type heapSample struct {
	bytes       int64
	collectedAt float64
}

func readHeap(ctx context.Context, c *api.Client) (heapSample, error) {
	// The JSON format is up to 10 seconds old, and would miss the low point.
	response, err := c.Logical().ReadRawWithDataWithContext(ctx, "sys/metrics", url.Values{"format": {"prometheus"}})
	if response != nil {
		defer response.Body.Close()
	}
	if vaultclient.HasStatus(err, http.StatusBadRequest) {
		return heapSample{}, errNoHeapMetrics
	}
	if err != nil {
		return heapSample{}, fmt.Errorf("reading sys/metrics: %w", err)
	}
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(io.LimitReader(response.Body, maxMetricsBytes))
	if err != nil {
		return heapSample{}, fmt.Errorf("parsing sys/metrics: %w", err)
	}
	heap := families["go_memstats_heap_alloc_bytes"].GetMetric()
	collected := families["go_memstats_last_gc_time_seconds"].GetMetric()
	if len(heap) == 0 || len(collected) == 0 {
		return heapSample{}, errNoHeapMetrics
	}
	return heapSample{int64(heap[0].GetGauge().GetValue()), collected[0].GetGauge().GetValue()}, nil
}

// heapForecast warns if the heap stays near GOMEMLIMIT after a garbage collection. Garbage may fill a healthy heap up
// to that limit, so a single high sample proves nothing, whereas a single low one ends the measurement.
func heapForecast(ctx context.Context, pod string, goLimit int64, read func(context.Context) (heapSample, error)) (result assess.Result, err error) {
	ctx, cancel := context.WithTimeout(ctx, heapTimeout)
	defer cancel()
	first, err := read(ctx)
	if err != nil {
		return result, err
	}
	lowest := first.bytes
	for samples := 0; nearsGoLimit(lowest, goLimit); {
		if samples == heapSamples {
			result.Warn("Vault in pod %s still has a heap of %d MiB after garbage collection, and slows down as it nears its "+
				"GOMEMLIMIT of %d MiB: raise GOMEMLIMIT and resources.limits.memory", pod, lowest>>20, goLimit>>20)
			break
		}
		if timeline.Sleep(ctx, heapInterval) != nil {
			return result, fmt.Errorf("waiting for a garbage collection in pod %s: %w", pod, ctx.Err())
		}
		sample, err := read(ctx)
		if err != nil {
			return result, err
		}
		lowest = min(lowest, sample.bytes)
		if sample.collectedAt != first.collectedAt {
			samples++
		}
	}
	return result, nil
}
