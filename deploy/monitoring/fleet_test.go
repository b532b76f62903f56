package monitoring

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/testkit/testalerts"
)

const (
	// scrapeEvery is the scrape interval, in seconds, that the "for" durations of the stock rules assume.
	scrapeEvery = 15
	// staleAfter is how many seconds Prometheus keeps the last values of a removed target: 2.1 intervals (scrape.go,
	// endOfRunStaleness).
	staleAfter = 32

	// The jobs that the rules refer to.
	sidecarJob, vaultJob = "vault-sidecar", "vault"
)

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

// scraped returns the series that Prometheus would have for the fleet, with one value for each second. phase shifts its
// scrapes, and delay all series.
func (f fleet) scraped(phase, delay int) map[string]string {
	all := samples{}
	for i, pod := range slices.Sorted(maps.Keys(f.pods)) {
		sidecar := &scrapes{samples: all, job: sidecarJob, pod: pod}
		vault := &scrapes{samples: all, job: vaultJob, pod: pod}
		for second := (phase + 5*i) % scrapeEvery; second < f.seconds; second += scrapeEvery {
			sidecar.take(second+delay, f.pod(pod, second))
			vault.take(second+delay, f.vault(pod, second))
		}
	}
	series := map[string]string{}
	for name, values := range all {
		series[name] = strings.Join(values, " ")
	}
	return series
}

// samples has the value of each series at each second, in promtool's notation.
type samples map[string][]string

// add drops a value that is not the newest, as Prometheus does.
func (s samples) add(series string, second int, value string) {
	if gap := second - len(s[series]); gap >= 0 {
		s[series] = slices.Concat(s[series], slices.Repeat([]string{"_"}, gap), []string{value})
	}
}

// scrapes holds the scrape state of one target.
type scrapes struct {
	samples
	job, pod string

	address string
	at      int      // second of the last scrape
	present []string // series in the last scrape
}

func (s *scrapes) take(second int, f found) {
	if f.address != s.address {
		s.end(s.at+staleAfter, nil)
	}
	s.address = f.address
	if f.address == "" {
		return
	}
	s.at = second
	done, values := second, map[string]float64{"up": 0}
	if f.slow {
		done += 10
	}
	if f.samples != nil {
		values = maps.Clone(f.samples)
		values["up"] = 1
	}
	var now []string
	for metric, value := range values {
		name, own, _ := strings.Cut(strings.TrimSuffix(metric, "}"), "{")
		series := fmt.Sprintf(`%s{job=%q,namespace="vault",pod=%q,instance=%q,%s}`, name, s.job, s.pod, s.address, own)
		s.add(series, done, strconv.FormatFloat(value, 'f', -1, 64))
		now = append(now, series)
	}
	s.end(done, now)
}

// end marks the series that have disappeared as stale.
func (s *scrapes) end(second int, now []string) {
	for _, series := range s.present {
		if !slices.Contains(now, series) {
			s.add(series, second, "stale")
		}
	}
	s.present = now
}

// fires returns an error unless exactly these alerts fire. The "for" durations must work for all phases of scraping and
// evaluation.
func (f fleet) fires(t *testing.T, rules testalerts.Rules, alerts ...string) error {
	var scenarios []testalerts.Scenario
	for phase := 0; phase < scrapeEvery; phase += 5 {
		for _, delay := range []int{0, 7} {
			scenarios = append(scenarios, testalerts.Scenario{
				Name: fmt.Sprintf("phase %d, delay %d", phase, delay), Series: f.scraped(phase, delay), Interval: time.Second,
				FiredBy: map[time.Duration][]string{time.Duration(f.seconds+delay) * time.Second: alerts},
			})
		}
	}
	return rules.Test(t, scrapeEvery*time.Second, scenarios...)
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
