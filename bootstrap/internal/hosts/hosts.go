// Package hosts lets Vault find a restarted peer despite cached DNS records.
//
// Raft addresses its peers by name, and a new pod has a new IP address. Managed clusters cache DNS records for up to
// 30 seconds, so after a restart of all pods Vault would stay without quorum for that long. The sidecar therefore reads
// the peers' addresses from the API server, and lists those that changed recently in the pod's /etc/hosts.
//
// The kubelet's hosts file belongs to root. An init container copies it to a volume, from which both containers mount it.
//
// Entries override DNS, so they must not outlive the sidecar. It removes them when it exits. In case it is killed or
// frozen, it also touches the file every second, and the supervisor in Vault's container removes them once that stops.
package hosts

import (
	"context"
	"log/slog"
	"maps"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/delay"
)

const (
	// marker separates the kubelet's entries from the sidecar's.
	marker = "# Vault peers, maintained by the bootstrap sidecar\n"
	// overrideFor is how long an address overrides DNS: 30 s in the node's cache, after 30 s in the cluster's. DNS then
	// applies again, so that a sidecar that loses the API server leaves no outdated entry.
	overrideFor = time.Minute
	// pollEvery is the interval between two reads of the addresses, and pollStarting the one while a peer awaits its own.
	pollEvery, pollStarting = 2 * time.Second, 500 * time.Millisecond
	// heartbeatEvery is the interval at which the file is touched.
	heartbeatEvery = time.Second
)

// Abandon removes the entries of a sidecar that is not running, and reports whether the file had any.
func Abandon(path string) (bool, error) {
	content, err := os.ReadFile(path)
	kubelet, _, found := strings.Cut(string(content), marker)
	if err != nil || !found {
		return false, err
	}
	err = os.Truncate(path, int64(len(kubelet)))
	return err == nil, err
}

// Updater maintains the entries of the peers in a hosts file.
type Updater struct {
	Path string
	// Pod is the name of this pod, and Peers has the host name of each other pod.
	Pod   string
	Peers map[string]string
	// Address returns a pod's IP address, or the zero value if it has none yet.
	Address func(ctx context.Context, pod string) (netip.Addr, error)
	Log     *slog.Logger

	known map[string]address
}

// address is a peer's IP address, and the time until which it overrides DNS.
type address struct {
	ip    netip.Addr
	until time.Time
}

// Run updates the file until ctx is done. Every address counts as new at the start, because the sidecar may have missed a change.
func (u *Updater) Run(ctx context.Context) {
	u.known = map[string]address{}
	var heartbeat sync.WaitGroup
	defer heartbeat.Wait()
	heartbeat.Go(func() { u.heartbeat(ctx) })
	for failing := false; ctx.Err() == nil; {
		wait := u.read(ctx)
		err := u.write()
		if err != nil && !failing {
			u.Log.Warn("Vault finds restarted peers only through DNS, which may be cached", "pod", u.Pod, "error", err.Error())
		}
		failing = err != nil
		delay.Sleep(ctx, wait)
	}
}

// heartbeat touches the file until ctx is done. It runs separately, because a read can wait seconds for the API server.
func (u *Updater) heartbeat(ctx context.Context) {
	for ; ctx.Err() == nil; delay.Sleep(ctx, heartbeatEvery) {
		_ = os.Chtimes(u.Path, time.Time{}, time.Now()) // Run reports a file that cannot be written
	}
}

// Clear removes the entries. Call it after Run has returned.
func (u *Updater) Clear() {
	clear(u.known)
	if err := u.write(); err != nil {
		u.Log.Warn("cannot remove the peers from the hosts file", "pod", u.Pod, "error", err.Error())
	}
}

// read records the addresses that changed, and returns when to read them again. The fence reports API server errors.
func (u *Updater) read(ctx context.Context) (wait time.Duration) {
	wait = pollEvery
	for pod := range u.Peers {
		switch ip, err := u.Address(ctx, pod); {
		case err != nil:
		case !ip.IsValid():
			delete(u.known, pod)
			wait = pollStarting
		case ip != u.known[pod].ip:
			u.known[pod] = address{ip, time.Now().Add(overrideFor)}
		}
	}
	return wait
}

// write replaces the entries after the marker, if they have changed.
func (u *Updater) write() error {
	old, err := os.ReadFile(u.Path)
	if err != nil {
		return err
	}
	kubelet, _, _ := strings.Cut(string(old), marker)
	content := strings.TrimRight(kubelet, "\n") + "\n" + marker
	for _, pod := range slices.Sorted(maps.Keys(u.known)) {
		if a := u.known[pod]; time.Now().Before(a.until) {
			content += a.ip.String() + "\t" + strings.Join(u.names(pod, kubelet), " ") + "\n"
		}
	}
	// A mounted file cannot be replaced by a rename. Padding instead of truncating keeps the update to one write.
	content += strings.Repeat("\n", max(0, len(old)-len(content)))
	if content == string(old) {
		return nil
	}
	file, err := os.OpenFile(u.Path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer file.Close()
	_, err = file.WriteString(content)
	return err
}

// names returns a peer's host name, and its fully qualified name, which has the same domain as this pod's entry.
func (u *Updater) names(pod, kubelet string) []string {
	names := []string{u.Peers[pod]}
	for name := range strings.FieldsSeq(kubelet) {
		if domain, own := strings.CutPrefix(name, u.Pod+"."); own && !slices.Contains(names, pod+"."+domain) {
			names = append(names, pod+"."+domain)
		}
	}
	return names
}
