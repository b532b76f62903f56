package supervisor

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/vaultproof/vaultproof/bootstrap/internal/hosts"
)

// sidecarPoll is the interval at which the sidecar is checked. The limits count polls instead of time, so that they do not
// pass while the whole pod is frozen.
const sidecarPoll, pollsPerSecond = 200 * time.Millisecond, 5

// absence is how many polls found the registrar's port closed since the sidecar last ran steadily, and how many in a row
// found no new heartbeat.
type absence struct{ closed, silent int }

var (
	// down is longer than a re-exec, and than the pauses of a sidecar on a busy node.
	down = absence{closed: pollsPerSecond, silent: 4 * pollsPerSecond}
	// overdue leaves the kubelet time to restart the sidecar of an active Vault. It removes a pod whose sidecar hangs from
	// the Service after 20 s.
	overdue = absence{closed: 4 * pollsPerSecond, silent: 10 * pollsPerSecond}
)

func (a absence) reaches(limit absence) bool {
	return a.closed >= limit.closed || a.silent >= limit.silent
}

const (
	// steadyRun is the number of polls for which a sidecar must listen to end a crash loop.
	steadyRun = 3 * pollsPerSecond
	// abandonPolls without a heartbeat end the sidecar's entries in the hosts file.
	abandonPolls = 3 * pollsPerSecond
	// stepDownFor is how long the supervisor tries a step-down before it considers stopping Vault.
	stepDownFor = 3 * time.Second
	// quorumPeers is the number of followers without which a stop would cost the quorum.
	quorumPeers = 2
	// transferTime is how long Vault takes to transfer leadership.
	transferTime = time.Second
)

// sidecarWatch keeps a pod without its sidecar from leading. Such a pod leaves the Service, and its Vault could not be
// unsealed again.
type sidecarWatch struct {
	container
	connect func() peers

	absence
	// open counts the polls in a row that found the registrar's port open.
	open int
	// hostsTouched is the sidecar's last heartbeat, and unchanged counts the polls since then.
	hostsTouched time.Time
	unchanged    int
	hasHeartbeat bool

	// The following fields are set while the sidecar is down.
	downSince, notifiedAt time.Time
	peers                 peers
	endStandIn            context.CancelFunc
	standInEnded          chan struct{}
	// yieldingSince is when the first attempt to give up the current leadership began.
	yieldingSince time.Time
}

// watchSidecar never returns.
func (c container) watchSidecar(ctx context.Context) {
	w := sidecarWatch{container: c, connect: c.connectPeers}
	var loggedAt time.Time
	for ; ; time.Sleep(sidecarPoll) {
		err := w.poll(ctx)
		if err != nil && time.Since(loggedAt) > 10*time.Second {
			c.logf("supervisor: %v", err)
			loggedAt = time.Now()
		}
	}
}

func (w *sidecarWatch) poll(ctx context.Context) error {
	w.watchPort()
	err := w.watchHeartbeat()
	if !w.reaches(down) {
		w.sidecarRuns()
		return err
	}
	if w.downSince.IsZero() {
		w.sidecarIsDown(ctx)
	}
	if w.mustYield() {
		return errors.Join(err, w.yield(ctx))
	}
	w.yieldingSince = time.Time{}
	if time.Since(w.notifiedAt) >= time.Second {
		w.notifiedAt = time.Now()
		go func(p peers) { _, _ = p.notify(ctx) }(w.peers) // without it, a step-down follows the election
	}
	return err
}

func (w *sidecarWatch) sidecarIsDown(ctx context.Context) {
	w.logf("the sidecar is not running, so this pod votes but avoids leading")
	ended := make(chan struct{})
	ctx, w.endStandIn = context.WithCancel(ctx)
	w.downSince, w.peers, w.standInEnded = time.Now(), w.connect(), ended
	go func() {
		defer close(ended)
		err := w.standIn(ctx)
		if err != nil {
			w.logf("supervisor: standing in for the sidecar: %v", err)
		}
	}()
}

func (w *sidecarWatch) sidecarRuns() {
	if w.downSince.IsZero() {
		return
	}
	w.logf("the sidecar is running again")
	w.endStandIn()
	<-w.standInEnded
	w.peers.client.CloseIdleConnections()
	w.downSince, w.yieldingSince, w.standInEnded = time.Time{}, time.Time{}, nil
}

// mustYield does not wait for the sidecar's restart if Vault was elected without it, because no client is served. A
// leader whose announcement hangs in the sidecar shows only in its Raft connections.
func (w *sidecarWatch) mustYield() bool {
	if w.open > 0 && w.silent < down.silent {
		return false // the sidecar may be back
	}
	activeSince := w.control.ActiveSince()
	if !activeSince.IsZero() {
		return w.reaches(overdue) || activeSince.After(w.downSince)
	}
	followers, _ := w.followers() // without them, only the announcement counts
	return w.reaches(overdue) && len(followers) >= quorumPeers
}

// yield prefers a step-down, after which Vault still votes, so that one fit peer is enough. That needs the key store. A
// stop does not, but it needs both peers.
func (w *sidecarWatch) yield(ctx context.Context) error {
	if w.yieldingSince.IsZero() {
		w.yieldingSince = time.Now()
	}
	err := w.peers.stepDown(ctx)
	if err == nil {
		w.logf("the sidecar is not running, so Vault steps down and another pod takes over")
		time.Sleep(transferTime)
		return nil
	}
	err = fmt.Errorf("the sidecar is not running, and Vault cannot step down: %w", err)
	if time.Since(w.yieldingSince) < stepDownFor {
		return err
	}
	followers, unreadable := w.followers()
	if len(followers) < quorumPeers || !w.peers.canElect(ctx, w.getenv("VAULT_K8S_POD_NAME")) {
		return errors.Join(err, unreadable)
	}
	refusal := w.stopIfRestartable(unix.SIGTERM)
	if refusal != nil {
		return errors.Join(err, refusal)
	}
	w.logf("the sidecar is not running, so Vault stops and another pod takes over")
	_, err = w.control.SetRole(false)
	time.Sleep(transferTime)
	// Vault would block its clients if it waits for a registrar that hangs.
	return errors.Join(err, w.signal(unix.SIGQUIT))
}

// watchPort does not count the supervisor's own listener.
func (w *sidecarWatch) watchPort() {
	port, found := w.registrarPort()
	if !found {
		return
	}
	n, known := w.listeners(port)
	if w.standsIn() {
		n--
	}
	if known && n <= 0 {
		w.closed, w.open = w.closed+1, 0
		return
	}
	w.open++
	if w.open >= steadyRun {
		w.closed = 0
	}
}

func (w *sidecarWatch) standsIn() bool {
	select {
	case <-w.standInEnded:
		return false
	default:
		return w.standInEnded != nil
	}
}

// watchHeartbeat counts the polls since the sidecar last touched the hosts file. It also removes the entries of a sidecar
// that has stopped doing so, because they would override DNS with outdated addresses.
func (w *sidecarWatch) watchHeartbeat() error {
	file := w.path("/etc/hosts")
	before := w.hostsTouched
	w.hostsTouched = modified(file)
	if !w.hostsTouched.Equal(before) {
		w.hasHeartbeat, w.silent, w.unchanged = !before.IsZero(), 0, 0
		return nil
	}
	w.unchanged++
	if w.hasHeartbeat { // a sidecar without HOSTS_FILE has none
		w.silent = w.unchanged
	}
	if before.IsZero() || w.unchanged < abandonPolls {
		return nil // without the file, no entry overrides DNS
	}
	removed, err := hosts.Abandon(file)
	if removed {
		w.hostsTouched = modified(file)
		w.logf("the sidecar is not running, so Vault resolves its peers through DNS")
	}
	return err
}

// modified returns the zero time for a file that cannot be read.
func modified(file string) time.Time {
	info, err := os.Stat(file)
	if err != nil {
		return time.Time{}
	}
	return info.ModTime()
}
