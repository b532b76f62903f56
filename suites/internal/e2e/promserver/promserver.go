// Package promserver runs a Prometheus on this machine for end-to-end tests.
package promserver

import (
	"context"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/prometheus/client_golang/api"
	v1 "github.com/prometheus/client_golang/api/prometheus/v1"
	"github.com/prometheus/common/model"

	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// Server is a Prometheus.
type Server struct {
	URL string
	api v1.API
}

// Start runs a Prometheus with a scrape configuration and a rule file until the test ends.
func Start(t *testing.T, config string, rules []byte) Server {
	t.Helper()
	dir, address := t.TempDir(), testprogram.Address(t)
	testutil.WriteFile(t, filepath.Join(dir, "prometheus.yml"), "rule_files: [rules.yaml]\n"+config)
	testutil.WriteFile(t, filepath.Join(dir, "rules.yaml"), string(rules))
	server := exec.CommandContext(t.Context(), "prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=data",
		"--log.level=warn", "--web.listen-address="+address)
	server.Dir, server.Stderr = dir, t.Output()
	testutil.Must(t, server.Start())
	t.Cleanup(func() { _ = server.Wait() }) // the context has killed it
	client, err := api.NewClient(api.Config{Address: "http://" + address})
	testutil.Must(t, err)
	return Server{"http://" + address, v1.NewAPI(client)}
}

// Series returns the current result of a query.
func (s Server) Series(ctx context.Context, query string) (model.Vector, error) {
	value, _, _, err := s.api.Query(ctx, query, time.Time{})
	series, _ := value.(model.Vector)
	return series, err
}

// Firing returns the labels of each alert with a name that is firing. A new Prometheus writes the series ALERTS only from
// its third evaluation.
func (s Server) Firing(ctx context.Context, name model.LabelValue) (firing []model.LabelSet, _ error) {
	result, err := s.api.Alerts(ctx)
	for _, alert := range result.Alerts {
		if alert.State == v1.AlertStateFiring && alert.Labels[model.AlertNameLabel] == name {
			firing = append(firing, alert.Labels)
		}
	}
	return firing, err
}
