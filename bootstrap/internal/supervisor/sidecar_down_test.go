package supervisor

import (
	"context"
	"net/http"
	"net/http/httptest"
	"os"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"golang.org/x/sys/unix"

	"github.com/vaultproof/vaultproof/bootstrap/internal/control"
)

// fakePeers are the sidecars "first" and "second".
type fakePeers struct {
	// down has the peers that do not respond.
	down              map[string]bool
	keyStoreDown, cut bool

	mu        sync.Mutex
	notified  bool
	stepDowns int
}

func (p *fakePeers) RoundTrip(request *http.Request) (*http.Response, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	out := httptest.NewRecorder()
	switch path := request.URL.Path; {
	case p.down[request.URL.Host]:
		return nil, unix.ECONNREFUSED
	case path == control.AlonePath:
		p.notified = true
	case path == control.StepDownPath && p.keyStoreDown:
		out.WriteHeader(http.StatusServiceUnavailable)
	case path == control.StepDownPath:
		p.stepDowns++
	case p.cut:
		_, _ = out.WriteString(`{"available": true, "fastDisk": true}`)
	default:
		_, _ = out.WriteString(`{"available": true, "fastDisk": true, "reachesRaft": true}`)
	}
	return out.Result(), nil
}

func TestAPodWithoutItsSidecarDoesNotLead(t *testing.T) {
	const never, standby, fromTheStart = 0, -1, 0
	both := []socket{{remotePort: 8201, remoteIP: "10.0.0.1"}, {remotePort: 8201, remoteIP: "10.0.0.2"}}
	for name, c := range map[string]struct {
		hangs, loops     bool
		activeAt         time.Duration
		peers            *fakePeers
		followers        []socket
		badFile          string
		stepsDown, stops time.Duration
	}{
		"a standby":                 {activeAt: standby, peers: &fakePeers{}},
		"an active Vault":           {activeAt: fromTheStart, peers: &fakePeers{}, followers: both, stepsDown: 4 * time.Second},
		"its sidecar hangs":         {hangs: true, peers: &fakePeers{}, followers: both, stepsDown: 10 * time.Second},
		"its sidecar crash-loops":   {loops: true, peers: &fakePeers{}, followers: both, stepsDown: 5 * time.Second},
		"elected with one follower": {activeAt: 2 * time.Second, peers: &fakePeers{down: map[string]bool{"first": true}}, stepsDown: 2 * time.Second},
		"no peer has a sidecar":     {peers: &fakePeers{down: map[string]bool{"first": true, "second": true}}, followers: both},

		"no key store":                     {peers: &fakePeers{keyStoreDown: true}, followers: both, stops: 7 * time.Second},
		"no key store, and one follower":   {peers: &fakePeers{keyStoreDown: true}, followers: both[:1]},
		"no key store, and a broken link":  {peers: &fakePeers{keyStoreDown: true, cut: true}, followers: both},
		"no key store, and a damaged file": {peers: &fakePeers{keyStoreDown: true}, followers: both, badFile: keyFile},
		"its announcement hangs in the sidecar": {
			hangs: true, activeAt: standby, peers: &fakePeers{keyStoreDown: true}, followers: both, stops: 13 * time.Second,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFake(t)
				f.env["KUBERNETES_SERVICE_HOST"] = "127.0.0.1"
				f.out, f.connections = t.Output(), c.followers
				f.write(sockets, heading+vaultListens)
				if c.hangs {
					f.write(sockets, heading+vaultListens+sidecarListens)
				}
				if c.badFile != "" {
					f.write(c.badFile, "")
				}
				w := sidecarWatch{container: f.container, connect: func() peers {
					return peers{[]string{"https://first", "https://second"}, &http.Client{Transport: c.peers}}
				}}
				f.beat(t.Context(), &w, 2)
				began := time.Now()
				var steppedDown, stopped time.Duration
				for ; time.Since(began) < time.Minute && steppedDown+stopped == never; time.Sleep(sidecarPoll) {
					now := time.Since(began)
					if now == c.activeAt {
						f.setRole(true)
					}
					if c.loops && now%(3*time.Second) == 0 {
						f.write(sockets, heading+vaultListens)
					} else if c.loops && now%(3*time.Second) == 2*time.Second {
						f.write(sockets, heading+vaultListens+sidecarListens)
						f.Expect(os.Chtimes(f.path("/etc/hosts"), time.Time{}, time.Now())).To(Succeed())
					}
					_ = w.poll(t.Context()) // explains why Vault keeps leading
					synctest.Wait()
					if c.peers.stepDowns > 0 {
						steppedDown = now
					}
					if len(f.signals) > 0 {
						stopped = now
					}
				}
				f.Expect(steppedDown).To(BeNumerically("~", c.stepsDown, 3*sidecarPoll))
				f.Expect(stopped).To(BeNumerically("~", c.stops, 3*sidecarPoll))
				f.Expect(c.peers.stepDowns).To(BeNumerically("<=", 1))
				f.Expect(c.peers.notified).To(Equal(len(c.peers.down) < quorumPeers))
			})
		})
	}
}

// beat polls n times, each after a heartbeat of the sidecar.
func (f *fake) beat(ctx context.Context, w *sidecarWatch, n int) {
	if f.read("/etc/hosts") == "" {
		f.write("/etc/hosts", "127.0.0.1\tlocalhost\n")
	}
	for second := range int64(n) {
		f.Expect(os.Chtimes(f.path("/etc/hosts"), time.Time{}, time.Unix(second+1, 0))).To(Succeed())
		f.Expect(w.poll(ctx)).To(Succeed())
	}
}

func TestHostsEntriesEndWithTheSidecar(t *testing.T) {
	const (
		kubelet = "# Kubernetes-managed hosts file.\n127.0.0.1\tlocalhost\n"
		sidecar = "# Vault peers, maintained by the bootstrap sidecar\n10.0.1.2\tvault-1.vault-internal\n"
	)
	f := newFake(t)
	f.write("/etc/hosts", kubelet+sidecar)
	w := sidecarWatch{container: f.container}
	f.beat(t.Context(), &w, 2*abandonPolls)
	for range abandonPolls {
		f.Expect(f.read("/etc/hosts")).To(Equal(kubelet + sidecar))
		f.Expect(w.poll(t.Context())).To(Succeed())
	}
	f.Expect(f.read("/etc/hosts")).To(Equal(kubelet))
}
