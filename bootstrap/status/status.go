// Package status serves /healthz, /readyz, /status and /metrics over HTTPS with the pod's certificate. It exposes no
// secrets.
// Not intended for use outside vaultproof.
package status

import (
	"context"
	"encoding/json"
	"log/slog"
	"maps"
	"net/http"
	"sync"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/machine"
	"github.com/vaultproof/vaultproof/bootstrap/internal/podtls"
)

// stuckAfter is how long a turn of the machine may take before the sidecar no
// longer counts as alive. It exceeds the longest step, sys/init.
//
// While the pod is ready, stuckWhileReady applies, because a restart would remove it from the Service. A slow key store
// can prolong a turn by seconds for each version of a secret.
const stuckAfter, stuckWhileReady = 3 * time.Minute, time.Hour

const (
	// hungAfter is how long Vault may be unresponsive after it starts, unless it is being restored. It matches the
	// liveness probe's threshold.
	hungAfter = 3 * time.Minute
	// probePause exceeds the longest gap between startup probes while Vault's container runs.
	probePause = 5 * time.Second
)

// Status is the /status response. It never contains a secret.
type Status struct {
	State       string    `json:"state"`
	Why         string    `json:"why"`
	Since       time.Time `json:"since"`     // of the state
	NextRetry   time.Time `json:"nextRetry"` // time of the next poll
	Pod         string    `json:"pod"`
	Role        string    `json:"role,omitempty"` // active, standby
	Answers     bool      `json:"answers"`        // Vault answers
	Sealed      bool      `json:"sealed"`
	Initialised bool      `json:"initialised"`
	Provisioned bool      `json:"provisioned"` // checked by this sidecar; active pod only
	// Ready means that Vault is unsealed and not known to lack provisioning. /readyz ignores provisioning.
	Ready bool `json:"ready"`
	// Restore means that a restore is incomplete, so Vault lacks its data.
	Restore bool `json:"restore,omitempty"`
	// Initializing means that a Vault with auto-unseal is being initialized or restored.
	Initializing bool `json:"initializing,omitempty"`
	// AwaitsStart means that a Vault with auto-unseal is not started, because of a hold or a problem with its key.
	AwaitsStart bool `json:"awaitsStart,omitempty"`
	// LastUnsealSeconds from Vault's first sealed answer to unsealed.
	LastUnsealSeconds float64 `json:"lastUnsealSeconds,omitempty"`
	// Hold is the reason given by an admin to leave a sealed Vault sealed.
	Hold string `json:"hold,omitempty"`

	// The board maintains the following fields; Set ignores them.

	// Labels is nil if the sidecar does not manage labels.
	Labels *Labels `json:"labels,omitempty"`
	// Snapshot is nil until it is known when one is due.
	Snapshot *Snapshot `json:"snapshot,omitempty"`
	// Leadership is omitted until this pod has been active.
	Leadership Leadership `json:"leadership,omitzero"`
	// Keys is omitted unless this pod is active.
	Keys Keys `json:"keys,omitzero"`
	// Warnings has the cause and the fix of each problem that does not stop Vault from serving.
	Warnings map[WarningKind]string `json:"warnings,omitempty"`
	// TokenTTLSeconds is the current TTL of each token by name; negative after expiry.
	TokenTTLSeconds map[string]float64 `json:"tokenTTLSeconds,omitempty"`
}

// Labels is the status of the fence.
type Labels struct {
	// Desired value of the label by pod, as far as this pod knows.
	Desired map[string]string `json:"desired"`
	// Repaired counts by pod.
	Repaired map[string]int `json:"repaired"`
	// LastError is empty while all is well.
	LastError string `json:"lastError,omitempty"`
	// Pending holds this pod's labels that are not yet written to the API server, since PendingSince.
	Pending      map[string]string `json:"pending,omitempty"`
	PendingSince time.Time         `json:"pendingSince,omitzero"`
}

// Snapshot is the status of scheduled snapshots.
type Snapshot struct {
	// Name, At and SizeBytes describe the last snapshot that this sidecar stored and verified, if any.
	Name      string    `json:"name,omitempty"`
	At        time.Time `json:"at,omitzero"`
	SizeBytes int64     `json:"sizeBytes,omitempty"`
	// LastError is the last attempt's error, and Next the time of the next attempt. Due is when the next snapshot is or
	// was due; failures do not change it. All three are set only on the active pod.
	LastError string    `json:"lastError,omitempty"`
	Next      time.Time `json:"next,omitzero"`
	Due       time.Time `json:"due,omitzero"`
	// Stored is nil until the store has been read, which only the active pod does.
	Stored *StoredSnapshots `json:"stored,omitempty"`
}

// StoredSnapshots is the status of the snapshot store.
type StoredSnapshots struct {
	Future int `json:"future,omitempty"` // how many are dated in the future
	// Drill is nil before the first drill. DrillDue is when the next one is or was due; zero if drills are disabled.
	Drill    *Drill    `json:"drill,omitempty"`
	DrillDue time.Time `json:"drillDue,omitzero"`
}

// Drill is the result of the last restore drill.
type Drill struct {
	Snapshot string    `json:"snapshot"`
	At       time.Time `json:"at"`
	Seconds  float64   `json:"seconds"`
	Error    string    `json:"error,omitempty"`    // empty if it was restored
	Restored string    `json:"restored,omitempty"` // the newest snapshot that restored
}

// Board holds the current status.
type Board struct {
	mu      sync.Mutex
	status  Status
	turned  time.Time
	holding bool
	around  Surroundings
	now     func() time.Time

	// probed is the time of Vault's last startup probe, and probing the start of the current series of probes.
	probing, probed time.Time
	// readyAt is when /readyz last succeeded.
	readyAt time.Time

	past     Past // from the previous process; cleared by the first Set
	labels   *Labels
	snapshot *Snapshot
	leader   Leadership
	keys     Keys
	warnings map[WarningKind]string
	expiries map[string]time.Time // of tokens, by name
	metrics  *metrics
	counts   map[string]map[string]int // totals across re-execs, by counter and label
}

// NewBoard returns a board for a sidecar that has just started.
func NewBoard(pod string) *Board {
	b := &Board{now: time.Now, counts: map[string]map[string]int{}, warnings: map[WarningKind]string{}}
	b.metrics = newMetrics(b)
	b.turned = b.now()
	b.status = Status{Pod: pod, State: "starting", Why: "the sidecar has just started", Since: b.turned.UTC()}
	return b
}

// Set publishes s, preserving Since while the state is unchanged. holding means that keys exist only in memory, so the
// liveness probe must not fail.
func (b *Board) Set(s Status, holding bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.turned, b.holding = b.now(), holding
	s.Since = b.turned.UTC()
	switch {
	case s.State == b.status.State:
		s.Since = b.status.Since
	case s.State == b.past.State && !b.past.Since.IsZero():
		s.Since = b.past.Since
	}
	b.status, b.past = s, Past{}
}

// Handler serves the four paths.
func (b *Board) Handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) {
		b.mu.Lock()
		limit := stuckAfter
		if b.now().Sub(b.readyAt) < readyFor {
			limit = stuckWhileReady
		}
		alive := b.holding || b.now().Sub(b.turned) < limit
		b.mu.Unlock()
		answer(w, alive, map[string]any{"alive": alive})
	})
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, r *http.Request) {
		s := b.get()
		body := map[string]any{"ready": true, "state": s.State, "why": s.Why}
		err := b.unready(r.Context(), probeWait(r))
		if err == nil {
			b.wasReady()
		} else {
			body["ready"], body["because"] = false, err.Error()
		}
		answer(w, err == nil, body)
	})
	mux.HandleFunc("GET /status", func(w http.ResponseWriter, r *http.Request) {
		// Vault's startup probe requests /status?started. It is not a separate path because the probe must also pass with
		// a sidecar of an earlier release: nodes keep their cached image of a tag.
		var s Status
		ok := poll(r.Context(), recheckStatus, probeWait(r), func() bool {
			s = b.get()
			return !r.URL.Query().Has("started") || b.started(s) && !b.wronglyReady(r.Context())
		})
		answer(w, ok, s)
	})
	mux.Handle("GET /metrics", b.metrics.handler())
	return mux
}

// started reports whether the startup probe should pass, which lets the kubelet kill an unresponsive Vault. Until Vault
// has data, it may be loading a snapshot. A Vault that has never responded may have data and be hung. The kubelet probes
// only while the container runs, so a slow image pull does not count.
func (b *Board) started(s Status) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	now := b.now()
	if now.Sub(b.probed) > probePause {
		b.probing = now
	}
	b.probed = now
	hangs := s.State == string(machine.Connecting) && now.Sub(s.Since) >= hungAfter && now.Sub(b.probing) >= hungAfter
	// With auto-unseal, the container may be waiting for the sidecar, and restarting it would only add a backoff.
	hasData := s.Initialised && (s.Answers || !b.around.AutoUnseal)
	copying := b.around.Recovery != nil && b.around.Recovery.RecoveryRequested()
	return !s.Restore && !copying && (hasData || hangs)
}

func (b *Board) get() Status {
	b.mu.Lock()
	defer b.mu.Unlock()
	s := b.status
	s.Labels, s.TokenTTLSeconds = b.labels.copy(), nil
	s.Leadership = b.leader
	s.Keys = b.keys
	s.Warnings = maps.Clone(b.warnings)
	s.Snapshot = b.snapshot.forRole(s.Role)
	if len(b.expiries) > 0 {
		s.TokenTTLSeconds = map[string]float64{}
	}
	for name, at := range b.expiries {
		s.TokenTTLSeconds[name] = at.Sub(b.now()).Seconds()
	}
	return s
}

func answer(w http.ResponseWriter, ok bool, body any) {
	raw, err := json.Marshal(body)
	if err != nil {
		http.Error(w, "encoding the response: "+err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	if !ok {
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	_, _ = w.Write(append(raw, '\n')) // the caller may be gone
}

// Serve answers on address until ctx ends. The certificate is read again when
// its file changes.
func Serve(ctx context.Context, address, certFile, keyFile string, h http.Handler, log *slog.Logger) error {
	return podtls.Server{Address: address, CertFile: certFile, KeyFile: keyFile, What: "status requests", Flag: "--listen", Log: log}.Serve(ctx, h)
}
