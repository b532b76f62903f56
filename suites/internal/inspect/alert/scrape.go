package alert

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"time"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/vaultproof/vaultproof/pkg/target"
)

const (
	// scrapeTimeout bounds one scrape.
	scrapeTimeout = 3 * time.Second
	// bodyLimit bounds how much of a response is read, in bytes.
	bodyLimit = 8 << 20
)

// endpoint is a scrape target.
type endpoint struct {
	client *http.Client
	url    string
	token  string // empty if none is needed
}

// endpointOf returns an endpoint that reaches a path of a pod through the API server and verifies its certificate. The
// connection is reused between scrapes.
func endpointOf(t *target.Target, pod string, port int, path string) (*endpoint, error) {
	scheme := "https" // the sidecar serves only HTTPS
	if port == target.VaultPort {
		scheme = t.Scheme()
	}
	transport := &http.Transport{
		MaxIdleConns: 1, IdleConnTimeout: time.Minute,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return t.DialPod(ctx, pod, port) },
	}
	if scheme == "https" {
		var err error
		if transport.TLSClientConfig, err = t.TLS(); err != nil {
			return nil, err
		}
	}
	return &endpoint{
		client: &http.Client{Transport: transport, CheckRedirect: noRedirect},
		url:    scheme + "://" + net.JoinHostPort(t.ServerName, strconv.Itoa(port)) + path,
	}, nil
}

// noRedirect ensures that the response comes from this pod.
func noRedirect(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }

// scrape sends one request and returns the metrics with the given names.
func (e *endpoint) scrape(ctx context.Context, names []string) (map[string]float64, error) {
	ctx, cancel := context.WithTimeout(ctx, scrapeTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, e.url, http.NoBody)
	if err != nil {
		return nil, fmt.Errorf("preparing a scrape: %w", err)
	}
	if e.token != "" {
		request.Header.Set("X-Vault-Token", e.token)
	}
	answer, err := e.client.Do(request)
	if err != nil {
		e.client.CloseIdleConnections()
		return nil, fmt.Errorf("scraping: %w", err)
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("scraping: unexpected status %s", answer.Status)
	}
	return samples(io.LimitReader(answer.Body, bodyLimit), names)
}

func (e *endpoint) close() { e.client.CloseIdleConnections() }

// samples parses the Prometheus text format. It drops summaries and histograms, which no rule uses.
func samples(body io.Reader, names []string) (map[string]float64, error) {
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(body)
	if err != nil {
		return nil, fmt.Errorf("parsing metrics: %w", err)
	}
	if len(families) == 0 {
		return nil, errors.New("the response contains no metrics")
	}
	found := map[string]float64{}
	for _, name := range names {
		for _, m := range families[name].GetMetric() {
			series := labels.NewBuilder(labels.EmptyLabels())
			for _, l := range m.GetLabel() {
				series.Set(l.GetName(), l.GetValue())
			}
			key := seriesName(name, series.Labels())
			switch {
			case m.GetGauge() != nil:
				found[key] = m.GetGauge().GetValue()
			case m.GetCounter() != nil:
				found[key] = m.GetCounter().GetValue()
			case m.GetUntyped() != nil:
				found[key] = m.GetUntyped().GetValue()
			}
		}
	}
	return found, nil
}

// seriesName returns name{labels} in PromQL notation.
func seriesName(name string, of labels.Labels) string {
	if of.IsEmpty() {
		return name
	}
	return name + of.String()
}
