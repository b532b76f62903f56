package alert

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/record/leak"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// Every is the scrape interval. Prometheus commonly uses 15 s; a shorter interval also captures faults of a few seconds.
const Every = 5 * time.Second

// Recorder scrapes all Vault pods until it is stopped.
type Recorder struct {
	target *target.Target
	names  []string
	// token reads Vault's metrics, and is never printed. It is empty if it could not be created.
	token string

	stop context.CancelFunc
	over sync.WaitGroup

	mu   sync.Mutex
	file *os.File
	err  error // the first error writing a scrape
}

// Start begins recording the metrics that the rules use to path. Without a token for Vault's own metrics, only those of the
// sidecars are recorded, and the Vault scrapes state the reason. The recorder runs until Stop, even if ctx is canceled.
func Start(ctx context.Context, t *target.Target, rules Rules, path string) (_ *Recorder, err error) {
	port, err := t.SidecarPort(ctx)
	if err != nil {
		return nil, err
	}
	pods, err := t.Pods(ctx)
	if err != nil {
		return nil, err
	}
	if len(pods) == 0 || t.SidecarContainer == "" {
		return nil, fmt.Errorf("cannot record metrics: no pod of StatefulSet %s has the bootstrap sidecar", t.StatefulSet)
	}
	r := &Recorder{target: t, names: rules.Metrics()}
	why := ""
	err = t.WithProvisioner(ctx, func(c *api.Client) (err error) {
		r.token, err = grant(ctx, c)
		return err
	})
	if err != nil {
		why = "creating a token to read Vault's metrics: " + err.Error()
	}
	if r.file, err = os.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600); err != nil {
		return nil, errors.Join(fmt.Errorf("creating the file for recorded metrics: %w", err), r.withdraw(ctx))
	}
	runCtx, stop := context.WithCancel(context.WithoutCancel(ctx))
	r.stop = stop
	for _, pod := range pods {
		s, err := newScraper(r, pod.Name, port, why)
		if err != nil {
			return nil, errors.Join(err, r.Stop(ctx))
		}
		r.over.Go(func() { s.run(runCtx) })
	}
	return r, nil
}

// Secrets returns the recorder's secrets, which no file of a run may contain.
func (r *Recorder) Secrets() []leak.Needle {
	if r.token == "" {
		return nil
	}
	return []leak.Needle{{Name: "metrics-token", Value: []byte(r.token)}}
}

// Stop ends the recording and removes the recorder's access to Vault.
func (r *Recorder) Stop(ctx context.Context) error {
	r.stop()
	r.over.Wait()
	return errors.Join(r.err, r.file.Close(), r.withdraw(ctx))
}

func (r *Recorder) withdraw(ctx context.Context) error {
	if r.token == "" {
		return nil
	}
	err := r.target.WithProvisioner(ctx, func(c *api.Client) error { return revoke(ctx, c, r.token) })
	if err != nil {
		return fmt.Errorf("removing the metrics recorder's access to Vault: %w", err)
	}
	return nil
}

func (r *Recorder) write(s Scrape) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.err == nil {
		r.err = writeScrape(r.file, s)
	}
}

// scraper scrapes one pod: its sidecar always, and its Vault while it is active.
type scraper struct {
	pod            string
	names          []string
	sidecar, vault source
	// noToken is why Vault cannot be scraped; empty if it can.
	noToken string
	write   func(Scrape)

	active, wasActive bool
}

// source returns the metrics with the requested names.
type source interface {
	scrape(ctx context.Context, names []string) (map[string]float64, error)
	close()
}

func newScraper(r *Recorder, pod string, port int, noToken string) (*scraper, error) {
	sidecar, err := endpointOf(r.target, pod, port, "/metrics")
	if err != nil {
		return nil, err
	}
	vault, err := endpointOf(r.target, pod, target.VaultPort, "/v1/sys/metrics?format=prometheus")
	if err != nil {
		return nil, err
	}
	vault.token = r.token
	return &scraper{pod: pod, names: r.names, sidecar: sidecar, vault: vault, noToken: noToken, write: r.write}, nil
}

func (s *scraper) run(ctx context.Context) {
	defer s.sidecar.close()
	defer s.vault.close()
	tick := time.NewTicker(Every)
	defer tick.Stop()
	for {
		s.scrapeOnce(ctx)
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// scrapeOnce scrapes the pod once. A scrape that is canceled by the end of the recording does not count as failed.
func (s *scraper) scrapeOnce(ctx context.Context) {
	at := time.Now()
	found, err := s.sidecar.scrape(ctx, s.names)
	if ctx.Err() != nil {
		return
	}
	s.write(result(SidecarJob, s.pod, at, found, err))
	if err == nil {
		s.wasActive, s.active = s.active, found["vaultproof_active"] == 1
	}
	switch {
	case s.active:
		at = time.Now()
		err = errors.New(s.noToken)
		if s.noToken == "" {
			found, err = s.vault.scrape(ctx, s.names)
		}
		if ctx.Err() == nil {
			s.write(result(VaultJob, s.pod, at, found, err))
		}
	case s.wasActive:
		s.write(Scrape{At: at, Job: VaultJob, Pod: s.pod, Gone: true})
		s.wasActive = false
	}
}

func result(job, pod string, at time.Time, found map[string]float64, err error) Scrape {
	if err != nil {
		return Scrape{At: at, Job: job, Pod: pod, Error: err.Error()}
	}
	return Scrape{At: at, Job: job, Pod: pod, Up: true, Samples: found}
}
