package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/bootstrap/status"
	"github.com/vaultproof/vaultproof/bootstrap/supervisortest"
	"github.com/vaultproof/vaultproof/deploy"
	"github.com/vaultproof/vaultproof/fixtures/realvault"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager/secretmanagertest"
	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

var must = testutil.Must

// TestMain raises the default of -parallel, which is the number of CPUs. The Makefile cannot pass the flag
// to all packages, because Ginkgo rejects it.
func TestMain(m *testing.M) {
	if err := flag.Set("test.parallel", "4"); err != nil {
		panic(err)
	}
	keys.WatchInterval = time.Second
	m.Run()
}

// parallel overlaps a test that mostly waits for Vault with others, unless latency is being measured.
func parallel(t *testing.T) {
	if os.Getenv(measure) == "" {
		t.Parallel()
	}
}

// rig is a cluster of real Vault processes on loopback, with a real key store and TLS, but without Kubernetes.
type rig struct {
	*realvault.Environment
	*realvault.Custody
	pods []*pod
	http *http.Client
}

// pod is one Vault process and its sidecar.
type pod struct {
	*realvault.Vault
	rig        *rig
	container  supervisortest.Container
	statusPort int
	stop       func() error    // the sidecar
	log        testutil.Buffer // the sidecar's log, across restarts
	env        []string        // of the Vault container, in addition to the test's
	extra      []string        // flags
	rebuilds   atomic.Int32    // times that the storage was emptied
}

func newRig(t *testing.T, n int) *rig { return newRigOf(t, n, "") }

// newRigOf uses the given program, if any, instead of the default Vault.
func newRigOf(t *testing.T, n int, vault string) *rig {
	t.Helper()
	env := realvault.New(t)
	r := &rig{Environment: env, Custody: env.Custody(), http: &http.Client{Timeout: 3 * time.Second,
		Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: env.Roots, ServerName: "localhost"}}}}
	r.File("extra.hcl", nil)
	for _, v := range r.Vaults(n) {
		v.Binary = cmp.Or(vault, v.Binary)
		p := &pod{Vault: v, rig: r, statusPort: testprogram.Port(t)}
		must(t, os.MkdirAll(p.markers(), 0o700))
		must(t, os.MkdirAll(r.Path(p.Name+".d"), 0o700))
		must(t, os.MkdirAll(r.Path("audit"), 0o700))
		p.container = supervisortest.New(t, map[string]string{
			"/bin/vault": p.Binary, "/vault/data": p.Data(), "/vault/tls": r.Dir, "/vault/audit": r.Path("audit"),
			"/vault/config/vault.hcl": p.Config(), "/vault/config/extra.hcl": r.Path("extra.hcl"),
			// The sidecar puts its certificate there, where it plays the API server for Vault.
			"/var/run/secrets/kubernetes.io/serviceaccount": r.Dir,
		})
		r.pods = append(r.pods, p)
	}
	t.Cleanup(func() {
		for _, p := range r.pods {
			if p.stop != nil {
				if err := p.stop(); err != nil {
					t.Errorf("stopping the sidecar of %s: %v", p.Name, err)
				}
			}
			p.Kill()
		}
		if t.Failed() {
			for _, p := range r.pods {
				t.Logf("sidecar of %s:\n%s", p.Name, p.log.String())
			}
		}
	})
	return r
}

// markers is the folder of the volume that the sidecar mounts.
func (p *pod) markers() string { return filepath.Join(p.Data(), "bootstrap") }

// startVault runs what the StatefulSet runs in Vault's container.
func (p *pod) startVault() {
	p.rig.T.Helper()
	must(p.rig.T, p.Run(p.container.Command(deploy.FS, p.env...)))
}

// kubelet restarts Vault's container whenever the storage is to be emptied, as
// the deletion of the pod would, until the test ends.
func (p *pod) kubelet() {
	stop, done := make(chan struct{}), make(chan struct{})
	p.rig.T.Cleanup(func() { close(stop); <-done })
	go func() {
		defer close(done)
		tick := time.NewTicker(25 * time.Millisecond)
		defer tick.Stop()
		for {
			select {
			case <-stop:
				return
			case <-tick.C:
			}
			if _, err := os.Stat(filepath.Join(p.markers(), "rebuild")); err == nil {
				p.Kill()
				p.startVault()
				p.rebuilds.Add(1)
				testutil.Within(settle, func() bool {
					_, err := os.Stat(filepath.Join(p.markers(), "rebuild"))
					return errors.Is(err, os.ErrNotExist)
				})
			}
		}
	}()
}

func (p *pod) args() []string {
	r := p.rig
	return append([]string{"-vault-addr", p.URL(), "-vault-ca", r.Path("ca.crt"), "-pod-name", p.Name,
		"-custody-endpoint", r.Custody.Endpoint, "-custody-project", secretmanagertest.Project,
		"-custody-audience", secretmanagertest.Audience, "-custody-ca", r.Path("custody-ca.crt"), "-custody-token-file", r.Path("token"),
		"-listen", p.statusAddress(), "-tls-cert", r.Path("tls.crt"), "-tls-key", r.Path("tls.key"),
		"-control-dir", string(p.container.Control()), "-storage-dir", p.markers(), "-keep-root-token", "-log-level", "debug", "-shed-after", "0s",
		"-last-good-dir", p.lastGood()}, p.extra...)
}

func (p *pod) lastGood() string { return p.rig.Path(p.Name + ".last-good") }

// statusAddress has the same IP address as Vault's listener.
func (p *pod) statusAddress() string {
	host, _, _ := strings.Cut(p.Listen, ":")
	return fmt.Sprintf("%s:%d", host, p.statusPort)
}

// connectArgs are the flags that locate Vault and the key store.
func (p *pod) connectArgs() []string {
	args := p.args()
	return slices.Concat(args[:4], args[6:slices.Index(args, "-listen")], // without -pod-name
		[]string{"-control-dir", string(p.container.Control())})
}

// startSidecar runs the sidecar in the test's process, as main would.
func (p *pod) startSidecar() {
	ctx, cancel := context.WithCancel(context.WithoutCancel(p.rig.T.Context()))
	done := make(chan error, 1)
	go func() { done <- run(ctx, p.args(), &p.log) }()
	p.stop = func() error {
		p.stop = nil
		cancel()
		select {
		case err := <-done:
			return err
		case <-time.After(15 * time.Second): // less than --stop-grace and awaitSealedFor
			return fmt.Errorf("it did not end within 15 s")
		}
	}
}

func (p *pod) status() (s status.Status, err error) {
	resp, err := p.rig.http.Get("https://" + p.statusAddress() + "/status")
	if err != nil {
		return s, err
	}
	defer resp.Body.Close()
	return s, json.NewDecoder(resp.Body).Decode(&s)
}

// readyz returns the status code of the readiness probe.
func (p *pod) readyz() (int, error) {
	resp, err := p.rig.http.Get("https://" + p.statusAddress() + "/readyz")
	if err != nil {
		return 0, err
	}
	return resp.StatusCode, resp.Body.Close()
}

// awaitProbe polls the readiness probe until it returns want. A single probe can time out on a busy machine.
func (p *pod) awaitProbe(t *testing.T, want int) {
	t.Helper()
	var got int
	var err error
	if !testutil.Within(settle, func() bool { got, err = p.readyz(); return err == nil && got == want }) {
		t.Errorf("/readyz of %s is %d (%v), want %d", p.Name, got, err, want)
	}
}

// await polls until the pod's status matches, or fails the test with the last status.
func (p *pod) await(what string, within time.Duration, fits func(status.Status) bool) status.Status {
	p.rig.T.Helper()
	var s status.Status
	var err error
	if !testutil.Within(within, func() bool { s, err = p.status(); return err == nil && fits(s) }) {
		p.rig.T.Fatalf("%s: not %s within %s; status %+v, error %v", p.Name, what, within, s, err)
	}
	return s
}

func (r *rig) active() *pod {
	r.T.Helper()
	var found *pod
	if !testutil.Within(20*time.Second, func() bool {
		for _, p := range r.pods {
			if p.Active() {
				found = p
				return true
			}
		}
		return false
	}) {
		r.T.Fatal("no Vault is active")
	}
	return found
}

// voters names the voters that the active Vault's raft knows.
func (r *rig) voters() []string {
	_, voters, _ := r.active().Raft(r.secret(r.Ring.Root())) // none until it responds
	return voters
}

// secret reads a secret from the key store.
func (r *rig) secret(id string) string {
	r.T.Helper()
	return r.Secret(r.T, id)
}

// versions counts all versions of all secrets.
func (r *rig) versions() map[string]int {
	r.T.Helper()
	ids, err := r.Operator().List(r.T.Context())
	must(r.T, err)
	out := map[string]int{}
	for _, id := range ids {
		v, err := r.Store.Versions(r.T.Context(), id)
		must(r.T, err)
		out[id] = len(v)
	}
	return out
}
