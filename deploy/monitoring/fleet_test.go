package alert

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
)

// scrapeEvery is the scrape interval, in seconds, that the "for" durations of the stock rules assume.
const scrapeEvery = 15

// found is the result of scraping one target.
type found struct {
	// address of the target; empty if there is none.
	address string
	// samples by series; nil if the target does not respond.
	samples map[string]float64
	// slow means that a scrape fails only after its 10 s timeout, as with a powered-off node.
	slow bool
}

// stage is a pod's state from a given second on.
type stage struct {
	from int
	found
}

// fleet simulates three pods over time, as Prometheus sees them.
type fleet struct {
	seconds int
	pods    map[string][]stage // of the sidecar's target
	active  []turn
}

// turn records when a pod became active. An empty pod means that none is active.
type turn struct {
	from int
	pod  string
}

// pod returns the state of a sidecar target at a given second. The turns determine whether it is active, as long as its
// Vault is unsealed.
func (f fleet) pod(name string, second int) found {
	i := slices.IndexFunc(f.pods[name], func(s stage) bool { return s.from > second })
	if i < 0 {
		i = len(f.pods[name])
	}
	is := f.pods[name][i-1].found
	if is.samples != nil {
		is.samples = maps.Clone(is.samples)
		if f.leads(second).pod == name && is.samples["vaultproof_ready"] == 1 {
			is.samples["vaultproof_active"] = 1
		}
	}
	return is
}

func (f fleet) leads(second int) turn {
	var last turn
	for _, t := range f.active {
		if t.from <= second {
			last = t
		}
	}
	return last
}

// vault returns the state of a pod's Vault target, which is scraped while the pod is active. A new leader reports a failure
// tolerance of 0 for a few seconds.
func (f fleet) vault(name string, second int) found {
	is, leads := f.pod(name, second), f.leads(second)
	if leads.pod != name {
		return found{}
	}
	if is.samples == nil || is.samples["vaultproof_ready"] != 1 {
		return found{address: is.address, slow: is.slow}
	}
	tolerance := 1.0
	for other := range f.pods {
		if f.pod(other, second).samples["vaultproof_ready"] != 1 {
			tolerance = 0
		}
	}
	if second-leads.from < 6 {
		tolerance = 0
	}
	is.samples = map[string]float64{"vault_autopilot_failure_tolerance": tolerance, "vault_audit_sink_success": 9,
		"vault_audit_log_request_failure": 0, "vault_audit_log_response_failure": 0}
	return is
}

// scraped returns the series that Prometheus would have for the fleet; phase shifts its scrapes. As in Prometheus, the last
// values of a removed target remain for 2.1 intervals (scrape.go, endOfRunStaleness).
func (f fleet) scraped(phase int) *Series {
	series := NewSeries()
	for i, pod := range slices.Sorted(maps.Keys(f.pods)) {
		sidecar := &scrapes{series: series, job: SidecarJob, pod: pod}
		vault := &scrapes{series: series, job: VaultJob, pod: pod}
		for second := (phase + 5*i) % scrapeEvery; second < f.seconds; second += scrapeEvery {
			sidecar.take(second, f.pod(pod, second))
			vault.take(second, f.vault(pod, second))
		}
	}
	return series
}

// scrapes holds the scrape state of one target.
type scrapes struct {
	series   *Series
	job, pod string

	address string
	at      time.Time                // time of the last scrape
	present []labels.Labels          // series in the last scrape
	metrics map[string]labels.Labels // of this address, by name
}

func (s *scrapes) take(second int, f found) {
	if f.address != s.address {
		s.metrics = map[string]labels.Labels{}
		s.end(s.at.Add(scrapeEvery*2*time.Second+scrapeEvery*time.Second/10), nil)
	}
	if s.address = f.address; f.address == "" {
		return
	}
	s.at = beginning.Add(time.Duration(second) * time.Second)
	done, up := s.at, 0.0
	if f.slow {
		done = done.Add(10 * time.Second)
	}
	if f.samples != nil {
		up = 1
	}
	now := []labels.Labels{s.metric("up")}
	s.series.add(now[0], done, up)
	for _, name := range slices.Sorted(maps.Keys(f.samples)) {
		metric := s.metric(name)
		s.series.add(metric, done, f.samples[name])
		now = append(now, metric)
	}
	s.end(done, now)
	s.present = now
}

// end marks the series that have disappeared as stale.
func (s *scrapes) end(at time.Time, now []labels.Labels) {
	for _, metric := range s.present {
		if !slices.ContainsFunc(now, func(l labels.Labels) bool { return labels.Equal(l, metric) }) {
			s.series.add(metric, at, stale)
		}
	}
	s.present = nil
}

func (s *scrapes) metric(name string) labels.Labels {
	if known, ok := s.metrics[name]; ok {
		return known
	}
	metric, err := promQLParser.ParseMetric(name)
	if err != nil {
		panic(err) // a bug in this file
	}
	s.metrics[name] = labels.NewBuilder(metric).Set("job", s.job).Set("namespace", "vault").Set("pod", s.pod).Set("instance", s.address).Labels()
	return s.metrics[name]
}

// alerts returns the alerts that fire at any phase of scraping and evaluation. The "for" durations must work for all phases.
func (f fleet) alerts(t *testing.T, rules Rules) []string {
	t.Helper()
	names := map[string]bool{}
	for phase := 0; phase < scrapeEvery; phase += 5 {
		series := f.scraped(phase)
		for offset := 0; offset < scrapeEvery; offset += 8 {
			from := beginning.Add(time.Duration(offset) * time.Second)
			fired, err := Replay(t.Context(), rules, series, Span{From: from, To: from.Add(time.Duration(f.seconds) * time.Second), Every: scrapeEvery * time.Second})
			if err != nil {
				t.Fatal(err)
			}
			for _, alert := range fired {
				names[alert.Alert] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(names))
}

// healthy returns a pod that is serving, with changes applied to its sidecar's metrics.
func healthy(address string, changes map[string]float64) found {
	samples := map[string]float64{
		"vaultproof_vault_up": 1, "vaultproof_sealed": 0, "vaultproof_active": 0, "vaultproof_held": 0, "vaultproof_ready": 1,
		"vaultproof_labels_pending_seconds": 0, "vaultproof_last_unseal_seconds": 0.4, `vaultproof_token_ttl_seconds{token="provisioner"}`: 80000,
		"vaultproof_certificate_ttl_seconds": 2e6, "vaultproof_storage_free_bytes": 9e9, "vaultproof_storage_size_bytes": 1e10,
		"vaultproof_memory_used_bytes": 2e8, "vaultproof_memory_limit_bytes": 4e9,
	}
	maps.Copy(samples, changes)
	return found{address: address, samples: samples}
}

var (
	silentVault = map[string]float64{"vaultproof_vault_up": 0, "vaultproof_ready": 0}
	sealedVault = map[string]float64{"vaultproof_sealed": 1, "vaultproof_ready": 0}
)

// healthyFleet returns a fleet in which nothing happens.
func healthyFleet(seconds int) fleet {
	f := fleet{seconds: seconds, pods: map[string][]stage{}, active: []turn{{0, "vault-2"}}}
	for n := range 3 {
		f.pods[fmt.Sprintf("vault-%d", n)] = []stage{{0, healthy(address(n, 0), nil)}}
	}
	return f
}

// address returns the address of a pod's n-th incarnation.
func address(pod, generation int) string { return fmt.Sprintf("10.0.%d.%d:8210", generation, pod) }

// rollout replaces the pods from the highest ordinal down, each as soon as the previous one is ready. Each time, the active
// pod hands over to the pod that is replaced next.
func rollout(pull int) fleet {
	f := healthyFleet(600)
	at := 60
	for n := 2; n >= 0; n-- {
		pod, old, renewed := fmt.Sprintf("vault-%d", n), address(n, 0), address(n, 1)
		f.active = append(f.active, turn{at + 1, cmp.Or(map[int]string{2: "vault-1", 1: "vault-0"}[n], "vault-2")})
		gone := at + 12
		there := gone + 3 + pull
		f.pods[pod] = append(f.pods[pod],
			stage{at + 4, healthy(old, silentVault)}, stage{gone - 2, found{address: old}}, stage{gone, found{}},
			stage{gone + 3, found{address: renewed}}, stage{there, healthy(renewed, silentVault)},
			stage{there + 5, healthy(renewed, sealedVault)}, stage{there + 7, healthy(renewed, nil)})
		at = there + 10
	}
	return f
}

// restarts kills every Vault in place, one after the other.
func restarts() fleet {
	f := healthyFleet(400)
	for n := 2; n >= 0; n-- {
		pod, at, is := fmt.Sprintf("vault-%d", n), 120+60*(2-n), address(n, 0)
		f.active = append(f.active, turn{at, ""}, turn{at + 3, fmt.Sprintf("vault-%d", (n+2)%3)})
		f.pods[pod] = append(f.pods[pod], stage{at, healthy(is, silentVault)}, stage{at + 5, healthy(is, sealedVault)}, stage{at + 7, healthy(is, nil)})
	}
	return f
}
