package fence

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/registrar"
	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
	"github.com/vaultproof/vaultproof/bootstrap/kube"
	"github.com/vaultproof/vaultproof/bootstrap/status"
)

// Label is the label that Vault's service registration maintains and Services select on.
const Label = registrar.Active

const (
	// every is the interval between idle rounds.
	every = 2 * time.Second
	// soon is the initial delay before retrying a failed round. It doubles up to backOff.
	soon    = 50 * time.Millisecond
	backOff = time.Second
	// activationPoll is the polling interval while Vault becomes active, for at most activationTimeout.
	activationPoll    = 25 * time.Millisecond
	activationTimeout = 30 * time.Second
	// requestTimeout bounds one request to a Vault.
	requestTimeout = time.Second
	// settle is how long to wait for the remaining pods once there is a majority. A running Vault responds in a few
	// milliseconds.
	settle = 50 * time.Millisecond
	// grace is how long Vault must have been active before its own missing label is repaired,
	// because Vault's registration sets it first. With a registrar there is no such wait.
	grace = time.Second
	// peerDelay is how long after the local pod's label the fence clears those of other pods. If two pods change in
	// quick succession, the EndpointSlice controller has not yet observed its first update, considers its cache stale,
	// and delays the Service by a second (kubernetes, pkg/controller/endpointslice, defaultSyncBackOff).
	peerDelay = 100 * time.Millisecond
	// successorWait is how long a pod keeps its label after a step-down, unless its successor clears it sooner. It
	// covers an election, which takes up to four seconds if it needs two rounds.
	successorWait = 5 * time.Second
	// roundLimit is the age at which labels are too old to act on. It is only
	// exceeded if this process was stopped in the middle of a round.
	roundLimit = 5 * time.Second
	// logAfter is how long a failure must last to be logged. Every election causes shorter ones.
	logAfter = time.Second
)

// LeaderAsker queries one Vault for the current leader.
type LeaderAsker interface {
	Leader(ctx context.Context) (vault.Leader, error)
}

// Own is the local Vault.
type Own interface {
	LeaderAsker
	SealStatus(ctx context.Context) (vault.Seal, error)
	Health(ctx context.Context) (vault.Health, error)
}

// Kube reads and labels pods. *kube.Client implements it.
type Kube interface {
	Pod(ctx context.Context, name string) (kube.Pod, error)
	SetLabels(ctx context.Context, p kube.Pod, labels map[string]string) error
}

// Options configure a Fence.
type Options struct {
	Pod   string   // this pod
	Pods  []string // all pods of the StatefulSet, including this one
	Kube  Kube
	Self  Own
	Peers map[string]LeaderAsker // by pod name, without this one
	// Registration holds Vault's announcements to the registrar; nil if Vault labels
	// its own pod.
	Registration *registrar.Memory
	Board        *status.Board // receives metrics and /status updates
	Log          *slog.Logger
}

// Askers converts a map of concrete clients to a map of LeaderAskers.
func Askers[T LeaderAsker](clients map[string]T) map[string]LeaderAsker {
	out := make(map[string]LeaderAsker, len(clients))
	for pod, c := range clients {
		out[pod] = c
	}
	return out
}

// Fence reconciles the labels from one pod.
type Fence struct {
	o        Options
	majority int // of all pods
	wake     chan struct{}
	hint     atomic.Bool // the last value passed to Role

	// Accessed only by Run's goroutine.
	leading          bool       // the local Vault reported active in the last round
	activeSince      time.Time  // first of the consecutive rounds that found it active
	labeledAt        time.Time  // the last write of the local label, by Vault or the fence
	solo             soloStreak // the streak that includes the last round
	wroteOwn         bool       // the previous round set the local label, so this one verifies it
	failures         int        // consecutive failed rounds
	problem          problem
	wrongSince       map[string]time.Time // by pod: when its wrong label was first seen
	lastAnnouncement uint64               // sequence number of the last announcement processed
	carrier          carrier
}

// New returns a Fence.
func New(o Options) (*Fence, error) {
	if !slices.Contains(o.Pods, o.Pod) {
		return nil, fmt.Errorf("pod %s is not one of the pods whose labels the sidecar maintains (%v): list all pods in --peers", o.Pod, o.Pods)
	}
	for pod := range o.Peers {
		if pod == o.Pod || !slices.Contains(o.Pods, pod) {
			return nil, fmt.Errorf("pod %s is not a peer of %s in %v: list all pods in --peers", pod, o.Pod, o.Pods)
		}
	}
	return &Fence{o: o, majority: len(o.Pods)/2 + 1, wake: make(chan struct{}, 1), wrongSince: map[string]time.Time{}}, nil
}

// Role notifies the fence of Vault's role. A change starts a round immediately. Role never blocks and is safe for
// concurrent use. It is only a hint: each round queries Vault itself.
func (f *Fence) Role(active bool) {
	if f.hint.Swap(active) == active {
		return
	}
	select {
	case f.wake <- struct{}{}:
	default: // a round is due anyway
	}
}

// Run reconciles the labels until ctx is done.
func (f *Fence) Run(ctx context.Context) {
	for ctx.Err() == nil {
		r := f.round(ctx)
		if ctx.Err() != nil {
			return
		}
		f.publish(ctx, r)
		f.pause(ctx, f.next(r))
	}
}

// next returns the delay before the next round.
func (f *Fence) next(r result) time.Duration {
	if r.problem.kind != "" {
		f.failures++
		return min(soon<<min(f.failures-1, 10), backOff)
	}
	f.failures = 0
	return min(r.again, every)
}

// pause waits d, less if the role changes, Vault announces something or ctx
// ends.
func (f *Fence) pause(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-f.wake:
		f.failures = 0
	case <-f.o.Registration.News():
		f.failures = 0
	case <-ctx.Done():
	}
}

// problem describes why a round failed.
type problem struct {
	kind   string // a kube.Kind, noMajority or disputed
	text   string
	since  time.Time
	logged bool
}

// publish reports a round's result in the log, /status and metrics.
func (f *Fence) publish(ctx context.Context, r result) {
	now := time.Now()
	switch {
	case r.problem.kind == "":
		if f.problem.logged {
			f.o.Log.Info("label updates for the Vault pods have recovered", "pod", f.o.Pod, "trouble", f.problem.kind,
				"lastedMs", now.Sub(f.problem.since).Milliseconds())
		}
		f.problem = problem{}
	case r.problem.kind != f.problem.kind:
		f.problem = r.problem
		f.problem.since = now
	default:
		f.problem.text = r.problem.text
	}
	if f.problem.kind != "" && !f.problem.logged && now.Sub(f.problem.since) >= logAfter {
		f.problem.logged = true
		f.o.Log.Log(ctx, f.problem.level(), "cannot update the labels of the Vault pods", "pod", f.o.Pod,
			"trouble", f.problem.kind, "why", f.problem.text, "remedy", f.problem.remediation())
	}
	f.o.Board.SetLabels(r.desired, f.problem.text)
}

func (t problem) level() slog.Level {
	if t.kind == kube.Kind(kube.ErrForbidden) || t.kind == kube.Kind(kube.ErrInvalid) {
		return slog.LevelError // not transient
	}
	if t.kind == kube.Kind(kube.ErrConflict) {
		return slog.LevelInfo // the kubelet keeps updating the status of a new pod
	}
	return slog.LevelWarn
}

// remediation returns advice for the administrator.
func (t problem) remediation() string {
	switch t.kind {
	case kube.Kind(kube.ErrForbidden):
		return "grant this pod's service account permission to get and patch all Vault pods (a Role with their resourceNames), or disable label correction with --fence=false"
	case kube.Kind(kube.ErrInvalid):
		return "check for an admission webhook or policy that rejects Vault's labels on these pods"
	case kube.Kind(kube.ErrUnavailable):
		return "none if the API server is down, because the sidecar retries until it responds; otherwise check the NetworkPolicy between this pod and the API server"
	case disputed:
		return "none if this lasts only seconds, because one of the two pods is about to step down; otherwise check that --peers lists pods of a single cluster, each with its own api_addr"
	case noMajority:
		return "check the peers: this Vault reports that it is active, but too few of them agree or respond; if it is meant to be the only pod, delete the stale pods that still have the label " + Label
	}
	return "none: the sidecar retries"
}
