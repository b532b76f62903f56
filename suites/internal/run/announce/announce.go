// Package announce delivers a run's outcome to systems that outlive the run's pod and volume: as metrics in a file or
// a Pushgateway, and as JSON to a webhook.
package announce

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// Places are the destinations among a run's outputs: MetricsFile, and the URLs Pushgateway and Webhook, which may hold
// credentials. Empty ones are skipped.
type Places conformance.OutputOptions

const (
	// deliveryTimeout limits each of the two delivery attempts.
	deliveryTimeout = 10 * time.Second
	// pause is the delay between the attempts.
	pause = 2 * time.Second
)

// Check returns an error if a destination is invalid.
func (p Places) Check() error {
	if p.MetricsFile != "" {
		if filepath.Ext(p.MetricsFile) != ".prom" {
			return fmt.Errorf("invalid --metrics-file %s: node-exporter reads only files that end in .prom", p.MetricsFile)
		}
		if info, err := os.Stat(filepath.Dir(p.MetricsFile)); err != nil || !info.IsDir() {
			return fmt.Errorf("invalid --metrics-file %s: directory %s does not exist", p.MetricsFile, filepath.Dir(p.MetricsFile))
		}
	}
	return cmp.Or(checkURL("--pushgateway", p.Pushgateway), checkURL("--webhook", p.Webhook))
}

// Valid returns the places without the destinations that Check refuses.
func (p Places) Valid() Places {
	if (Places{MetricsFile: p.MetricsFile}).Check() != nil {
		p.MetricsFile = ""
	}
	if (Places{Pushgateway: p.Pushgateway}).Check() != nil {
		p.Pushgateway = ""
	}
	if (Places{Webhook: p.Webhook}).Check() != nil {
		p.Webhook = ""
	}
	return p
}

// checkURL does not print the address, which may be a secret.
func checkURL(name, address string) error {
	if address == "" {
		return nil
	}
	if u, err := url.Parse(address); err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
		return fmt.Errorf("invalid %s: must be a URL such as https://receiver.example.com/path", name)
	}
	return nil
}

// Notify delivers the outcome to all destinations. A failure is logged and does not affect the verdict. earlier
// are the previous runs, oldest first.
func (p Places) Notify(ctx context.Context, r *report.Report, earlier []*report.Report, page string) {
	logFailure := func(who string, err error) {
		if err != nil {
			slog.Warn("cannot deliver the result of the run; the verdict is not affected", "to", who, "why", err.Error())
		}
	}
	if p.MetricsFile != "" {
		logFailure(p.MetricsFile, writeMetrics(p.MetricsFile, r))
	}
	if p.Pushgateway != "" {
		logFailure("the Pushgateway", twice(ctx, p.Pushgateway, pause, func(ctx context.Context) error { return pushMetrics(ctx, p.Pushgateway, r) }))
	}
	if p.Webhook != "" {
		m := message(r, earlier, page)
		logFailure("the webhook", twice(ctx, p.Webhook, pause, func(ctx context.Context) error { return post(ctx, p.Webhook, m) }))
	}
}

// twice calls deliver and retries once if it fails.
func twice(ctx context.Context, address string, pause time.Duration, deliver func(context.Context) error) error {
	once := func() error {
		ctx, cancel := context.WithTimeout(ctx, deliveryTimeout)
		defer cancel()
		return withoutURL(deliver(ctx), address)
	}
	err := once()
	if err == nil || timeline.Sleep(ctx, pause) != nil {
		return err
	}
	return once()
}

// withoutURL removes the address, which may be a secret, from a request error.
func withoutURL(err error, address string) error {
	if request, ok := errors.AsType[*url.Error](err); ok {
		return request.Err
	}
	address = strings.TrimSuffix(address, "/")
	if err != nil && strings.Contains(err.Error(), address) {
		return errors.New(strings.ReplaceAll(err.Error(), address, "<URL>"))
	}
	return err
}

// client does not follow redirects, which could lead to a host that the user did not specify.
var client = &http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
