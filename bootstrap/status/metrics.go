package status

import (
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
)

// metrics is the Prometheus collector. Each scrape reads all gauges from one copy of the board's status.
type metrics struct {
	board    *Board
	registry *prometheus.Registry

	counters map[string]*prometheus.CounterVec // by name
}

// Counter names. Each has one label, except snapshotFailures, which has none.
const (
	custodyErrors    = "custody_errors_total"
	labelRepairs     = "label_repairs_total"
	labelErrors      = "label_errors_total"
	leaderMoves      = "leader_moves_total"
	snapshotFailures = "snapshot_failures_total"
)

func describe(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc("vaultproof_"+name, help, labels, nil)
}

var (
	sealedDesc   = describe("sealed", "1 if Vault responds and is sealed or uninitialized, or waits for its seal to start.")
	upDesc       = describe("vault_up", "1 if Vault responds to the sidecar.")
	activeDesc   = describe("active", "1 if Vault reports that it is the active node.")
	readyDesc    = describe("ready", "1 if Vault is unsealed and provisioning is not known to be incomplete.")
	heldDesc     = describe("held", "1 if a hold annotation prevents the sidecar from unsealing Vault.")
	degradedDesc = describe("degraded", "1 if Vault stays active although it commits late or is unreachable.")
	keysDesc     = describe("keys_invalid", "1 if the unseal keys or recovery keys in the key store are known not to match the active Vault.")
	unsealDesc   = describe("last_unseal_seconds", "Duration of the last unseal in seconds, measured from Vault's first sealed response.")
	stateDesc    = describe("state", "1 for the sidecar's current state.", "state")
	stateAtDesc  = describe("state_since_seconds", "Unix time at which the sidecar entered its current state.")
	pendingDesc  = describe("labels_pending", "Number of this pod's labels not yet written to the API server.")
	pendingAge   = describe("labels_pending_seconds", "Age in seconds of the oldest pending label; 0 if none is pending.")
	tokenTTLDesc = describe("token_ttl_seconds", "Seconds until a token in the key store expires; negative after expiry.", "token")
	snapAtDesc   = describe("snapshot_last_success_timestamp_seconds", "Unix time of the last snapshot that this sidecar stored and verified.")
	snapLateDesc = describe("snapshot_overdue_seconds", "Seconds by which the next snapshot is overdue; 0 if it is not overdue or this pod takes no snapshots.")
	snapSizeDesc = describe("snapshot_size_bytes", "Size in bytes of the last snapshot that this sidecar stored and verified.")
	futureDesc   = describe("snapshots_future", "Number of stored snapshots with a future timestamp; 0 if Vault is not active.")
	drillBadDesc = describe("snapshot_drill_failed", "1 if the last restore drill failed to restore its snapshot; 0 before the first drill or if Vault is not active.")
	drillDueDesc = describe("snapshot_drill_overdue_seconds", "Seconds by which the next restore drill is overdue; 0 if it is not overdue or no drills are expected.")
	drillLenDesc = describe("snapshot_drill_seconds", "Duration of the last restore drill in seconds, starting from an empty Vault.")
)

func newMetrics(b *Board) *metrics {
	m := &metrics{board: b, registry: prometheus.NewRegistry(), counters: map[string]*prometheus.CounterVec{}}
	m.registry.MustRegister(m)
	counter := func(name, help string, labels ...string) {
		m.counters[name] = prometheus.NewCounterVec(prometheus.CounterOpts{Namespace: "vaultproof", Name: name, Help: help}, labels)
		m.registry.MustRegister(m.counters[name])
	}
	counter(custodyErrors, "Number of steps that failed because of a key store error.", "kind")
	counter(labelRepairs, "Number of vault-active labels that this sidecar corrected.", "pod")
	counter(labelErrors, "Number of failed label requests to the API server.", "kind")
	counter(snapshotFailures, "Number of failed attempts to take a snapshot or to delete old snapshots afterward.")
	m.add(snapshotFailures, "", 0) // export it before the first failure
	counter(leaderMoves, "Number of times that this sidecar moved leadership away from its degraded Vault.")
	m.add(leaderMoves, "", 0) // increase() would miss the first move
	return m
}

// add counts under a label, or under none if that is empty.
func (m *metrics) add(name, label string, n int) {
	var labels []string
	if label != "" {
		labels = []string{label}
	}
	m.counters[name].WithLabelValues(labels...).Add(float64(n))
}

func (m *metrics) handler() http.Handler {
	return promhttp.HandlerFor(m.registry, promhttp.HandlerOpts{})
}

// Describe implements prometheus.Collector.
func (m *metrics) Describe(out chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{sealedDesc, upDesc, activeDesc, readyDesc, heldDesc, unsealDesc, stateDesc, stateAtDesc, pendingDesc, pendingAge,
		tokenTTLDesc, snapAtDesc, snapLateDesc, snapSizeDesc, futureDesc, drillBadDesc, drillDueDesc, drillLenDesc, degradedDesc, keysDesc,
		warningDesc} {
		out <- d
	}
}

// Collect implements prometheus.Collector.
func (m *metrics) Collect(out chan<- prometheus.Metric) {
	s := m.board.get()
	gauge := func(d *prometheus.Desc, v float64, labels ...string) {
		out <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
	}
	gauge(sealedDesc, flag((s.Answers && s.Sealed) || s.AwaitsStart))
	gauge(upDesc, flag(s.Answers))
	gauge(activeDesc, flag(s.Role == "active"))
	gauge(readyDesc, flag(s.Ready))
	gauge(heldDesc, flag(s.Hold != ""))
	gauge(degradedDesc, flag(s.Leadership.Degraded != ""))
	gauge(keysDesc, flag(s.Keys.Result == KeysInvalid))
	for kind := range s.Warnings {
		gauge(warningDesc, 1, string(kind))
	}
	if s.LastUnsealSeconds > 0 {
		gauge(unsealDesc, s.LastUnsealSeconds)
	}
	gauge(stateDesc, 1, s.State)
	gauge(stateAtDesc, float64(s.Since.UnixMilli())/1000)
	if l := s.Labels; l != nil {
		gauge(pendingDesc, float64(len(l.Pending)))
		age := 0.0
		if !l.PendingSince.IsZero() {
			age = m.board.now().Sub(l.PendingSince).Seconds()
		}
		gauge(pendingAge, age)
	}
	m.snapshots(s.Snapshot, gauge)
	for token, ttl := range s.TokenTTLSeconds {
		gauge(tokenTTLDesc, ttl, token)
	}
}

// snapshots collects the snapshot gauges. s may be nil.
func (m *metrics) snapshots(s *Snapshot, gauge func(d *prometheus.Desc, v float64, labels ...string)) {
	if s == nil {
		s = &Snapshot{}
	}
	stored := s.Stored
	if stored == nil {
		stored = &StoredSnapshots{}
	}
	gauge(snapLateDesc, m.late(s.Due))
	gauge(futureDesc, float64(stored.Future))
	gauge(drillDueDesc, m.late(stored.DrillDue))
	if !s.At.IsZero() {
		gauge(snapAtDesc, float64(s.At.Unix()))
		gauge(snapSizeDesc, float64(s.SizeBytes))
	}
	gauge(drillBadDesc, flag(stored.Drill != nil && stored.Drill.Error != ""))
	if stored.Drill != nil {
		gauge(drillLenDesc, stored.Drill.Seconds)
	}
}

// late is how many seconds ago something was due; 0 if it is not due yet, or never.
func (m *metrics) late(due time.Time) float64 {
	if due.IsZero() {
		return 0
	}
	return max(m.board.now().Sub(due).Seconds(), 0)
}

func flag(on bool) float64 {
	if on {
		return 1
	}
	return 0
}
