package supervisor

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/vaultproof/vaultproof/bootstrap/internal/hosts"
)

const (
	// maxAloneRounds lets an active Vault run for about five seconds without its sidecar.
	maxAloneRounds = 3
	// hungRounds is how long a sidecar may miss its heartbeat, for example on a busy node. With maxAloneRounds, that is
	// at most 14 s. The kubelet removes the pod from the Service after 20 s.
	hungRounds = 4
	// statusPort is where a peer's sidecar serves its report; see package degraded.
	statusPort = "8210"
	// peers is the number of followers without which a stop would cost the quorum.
	peers = 2
	// transferTime is how long Vault takes to transfer leadership after SIGTERM.
	transferTime = time.Second
)

// yieldWithoutSidecar stops a Raft leader whose sidecar is down or hangs. Such a pod leaves the Service, and a newly elected
// Vault does not even become active. It cannot be unsealed again without the sidecar, so both peers must be fit.
func (w *watcher) yieldWithoutSidecar(ctx context.Context) error {
	if w.sidecarPort() != closed && w.missedHeartbeats < hungRounds {
		w.aloneRounds = 0
		return nil
	}
	followers, err := w.followers()
	if err != nil {
		return fmt.Errorf("the sidecar is not running, and Vault's Raft connections cannot be read: %w", err)
	}
	w.aloneRounds++
	if len(followers) < peers {
		w.aloneRounds = 0
	}
	unfit := func(address string) bool { return !w.isFit(ctx, address) }
	if w.aloneRounds < maxAloneRounds || slices.ContainsFunc(followers, unfit) {
		return nil
	}
	_, err = w.control.SetRole(false)
	err = errors.Join(err, w.signal(unix.SIGTERM))
	w.logf("the sidecar is not running, so Vault stops and another pod takes over")
	time.Sleep(transferTime)
	// Vault would block its clients while it waits for the registrar.
	return errors.Join(err, w.signal(unix.SIGQUIT))
}

// isFit reports whether a peer's sidecar confirms that its Vault could serve, and could reach the third pod.
func (c container) isFit(ctx context.Context, address string) bool {
	var report struct{ Available, FastDisk, ReachesRaft bool }
	// All pods share one certificate, which does not name their IP addresses.
	err := c.askVault(ctx, &report, "read", "-format=raw", "-address=https://"+net.JoinHostPort(address, statusPort),
		"-tls-server-name=127.0.0.1", "peer-report", "thorough=true", "pod="+c.getenv("VAULT_K8S_POD_NAME"))
	return err == nil && report.Available && report.FastDisk && report.ReachesRaft
}

// watchHeartbeat counts the rounds since the sidecar last touched the hosts file. It also removes the entries of a sidecar
// that has stopped doing so, because they would override DNS with outdated addresses.
func (w *watcher) watchHeartbeat() error {
	file := w.path("/etc/hosts")
	before := w.hostsTouched
	w.hostsTouched = modified(file)
	if !w.hostsTouched.Equal(before) {
		w.hasHeartbeat, w.missedHeartbeats = !before.IsZero(), 0
		return nil
	}
	if w.hasHeartbeat { // a sidecar without HOSTS_FILE has none
		w.missedHeartbeats++
	}
	if before.IsZero() {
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
