package status

import (
	"os"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/vaultproof/vaultproof/pkg/base/issuer"
)

var caDesc = describe("ca_ttl_seconds", "Seconds until the CA that Vault's pods or its clients trust expires.")

// WatchCA exports when the first of these CA bundles runs out. It ignores a file that is missing.
func (b *Board) WatchCA(files ...string) {
	b.metrics.registry.MustRegister(prometheus.CollectorFunc(func(out chan<- prometheus.Metric) {
		var ends []time.Time
		for _, file := range files {
			bundle, _ := os.ReadFile(file)
			ends = append(ends, issuer.LastExpiry(bundle))
		}
		ends = slices.DeleteFunc(ends, time.Time.IsZero)
		if len(ends) > 0 {
			left := time.Until(slices.MinFunc(ends, time.Time.Compare))
			out <- prometheus.MustNewConstMetric(caDesc, prometheus.GaugeValue, left.Seconds())
		}
	}))
}
