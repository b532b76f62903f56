package main

import (
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	bolt "go.etcd.io/bbolt"

	"github.com/vaultproof/vaultproof/bootstrap/internal/barrier"
	"github.com/vaultproof/vaultproof/bootstrap/internal/breakglass"
	"github.com/vaultproof/vaultproof/bootstrap/internal/seal"
	"github.com/vaultproof/vaultproof/bootstrap/internal/vaultdb"
	"github.com/vaultproof/vaultproof/bootstrap/status"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// A stall of the standbys ends Vault's rekey after its first write, which is committed nevertheless.
func loseLeadershipInARotation(t *testing.T) {
	r := newRotationRig(t, 3, "", false)
	r.startStandbys()
	r.tearAtCommit(t)
	active := r.active()
	active.wantKeys(status.KeysInvalid, "bootstrap rotate")
	testutil.WantError(t, "an early repeat", active.rotate(), "The sidecar repairs that")
	r.write("torn")
	stored := r.copy(active).keys

	// The pods are repaired one at a time, so Vault keeps its quorum.
	defer r.restartExited()()
	repaired := testutil.Within(3*settle, func() bool {
		down, repaired := 0, 0
		for _, p := range r.pods {
			s, err := p.Client("").Sys().SealStatus()
			if err != nil || s.Sealed {
				down++
			} else if p.opensWith(stored) {
				repaired++
			}
		}
		if down > 1 {
			t.Errorf("%d pods are down", down)
		}
		return repaired == len(r.pods) || t.Failed()
	})
	if !repaired {
		t.Fatal("not all pods were repaired")
	}
	r.active().wantVersions(1, "Rotate the keys again")
	r.wantWritten("torn")
	for _, name := range r.snapshots() {
		_, _, err := stored.Open(readSnapshot(t, name).Keys)
		if err != nil {
			t.Errorf("%s does not open: %v", name, err)
		}
	}

	// A standby is absent during a rotation of the encryption key, and restarts by itself after it has returned.
	for _, p := range r.pods {
		p.await("ready", settle, ready)
	}
	active = r.active()
	absent := r.pods[(indexOf(r.rig, active)+1)%len(r.pods)]
	absent.signal(syscall.SIGSTOP)
	root := active.Client(r.operator)
	must(t, root.Sys().Rotate())
	key, err := root.Sys().KeyStatus()
	must(t, err)
	_, err = root.Logical().Delete(fmt.Sprint("sys/raw/core/upgrade/", key.Term-1))
	must(t, err)
	absent.signal(syscall.SIGCONT)
	absent.await("warned", settle, func(s status.Status) bool {
		return strings.Contains(s.Warnings[status.RestartNeeded], "may lack Vault's newest encryption key")
	})
	absent.await("restarted", 2*settle, func(s status.Status) bool {
		return ready(s) && len(s.Warnings) == 0 && int(absent.container.Control().KeyState().Term) == key.Term
	})
}

// tearAtCommit runs a rotation whose rekey ends after its first write.
func (r *rotationRig) tearAtCommit(t *testing.T) {
	active := r.active()
	done, address := make(chan error, 1), r.stallAtCommit(active)
	go func() { done <- active.rotate("-vault-addr", address) }()
	for _, p := range r.pods {
		testutil.Eventually(t, "the standbys have the new encryption key", func() bool {
			log, _ := os.ReadFile(p.Log())
			return p == active || strings.Contains(string(log), "upgraded to new key term")
		})
	}
	stop := r.skipTheWait(active)
	err := <-done
	stop()
	testutil.WantError(t, "the rotation", err, "Vault wrote only part of a key rotation. The sidecar repairs that")
}

func TestRotationRefusesRawLogsAndReportsOutdatedKeys(t *testing.T) {
	parallel(t)
	r := newRotationRig(t, 1, "", false)
	p := r.pods[0]
	r.wantRawDeviceRefused(t, p, p.Client(r.operator))

	// The key store refuses the last new key, so the old keys stay in effect.
	r.Fault(secretmanager.Fault{Mode: secretmanager.FaultDeny, Method: "AddSecretVersion", Secret: r.Ring.Share(4)})
	stop := r.skipTheWait(p)
	testutil.WantError(t, "a rotation that cannot store a key", p.rotate(), "run it again")
	stop()
	r.Heal()
	p.wantVersions(1, "vault-unseal-share-3 version 1, vault-unseal-share-4 version 1. Rotate the keys again")
}

// tearEachWrite completes rotations, and undoes some writes of each rekey in the storage of all pods.
func (r *rotationRig) tearEachWrite(t *testing.T) {
	writes := []string{barrier.RootKeyPath, barrier.KeyringPath, barrier.RootKeyCopyPath, barrier.SealKeyCopyPath}
	// In the last case, Raft has applied the rest of the rekey after a repair.
	for i, missing := range [][]string{writes[1:], writes[2:], writes[3:], writes[:1]} {
		name, active := fmt.Sprint("write-", i), r.active()
		r.write(name)
		var before barrier.Entries
		stop := r.skipTheWait(active)
		must(t, active.rotate("-vault-addr", r.beforeCommit(active, func(commit func()) {
			before, _ = vaultdb.Read(active.database()) // empty values fail the test below
			commit()
		})))
		stop()
		after, err := vaultdb.Read(active.database())
		must(t, err)
		if missing[0] == barrier.RootKeyPath {
			must(t, r.Ring.SaveRootKey(t.Context(), after[barrier.RootKeyPath]))
		}
		for _, p := range r.pods {
			testutil.Eventually(t, "the rekey is replicated", func() bool {
				entries, _ := vaultdb.Read(p.database())
				return bytes.Equal(entries[barrier.SealKeyCopyPath], after[barrier.SealKeyCopyPath])
			})
		}
		for _, p := range r.pods {
			must(t, p.stop())
			p.Kill()
			p.undo(before, missing)
		}
		for _, p := range r.pods {
			p.startVault()
			p.startSidecar()
		}
		r.pods[0].await("warned", settle, func(s status.Status) bool {
			return strings.Contains(s.Warnings[status.RestartNeeded], "The sidecar repairs that")
		})
		stop = r.restartExited()
		for _, p := range r.pods {
			p.await("repaired", 3*settle, func(s status.Status) bool {
				examined := p.container.Control().KeyState()
				return ready(s) && s.Warnings[status.RestartNeeded] == "" && examined.Rekey != "" && examined.Problem == ""
			})
		}
		stop()
		r.active().await("provisioned", settle, provisioned)
		r.active().wantKeys(status.KeysVerified, "")
		r.wantWritten(name)
	}
}

// wantRawDeviceRefused verifies that neither rotate nor break-glass sends a key while an audit device has log_raw.
func (r *rig) wantRawDeviceRefused(t *testing.T, p *pod, root *api.Client, flags ...string) {
	must(t, root.Sys().EnableAuditWithOptions("raw", &api.EnableAuditOptions{Type: "file",
		Options: map[string]string{"file_path": r.Path("audit/raw.log"), "log_raw": "true"}}))
	const advice = "vault audit disable raw/"
	testutil.WantError(t, "a rotation with log_raw", p.rotate(), advice)
	// As a copy, the command generates a root token even if the key store has one.
	args := slices.Concat(p.connectArgs(), flags, []string{"-copy"})
	err := breakglass.Main(t.Context(), args, func(string) (string, bool) { return "", false }, slog.New(slog.DiscardHandler))
	testutil.WantError(t, "break-glass with log_raw", err, advice)
	must(t, root.Sys().DisableAudit("raw"))
}

// wantVersions verifies the version that Vault needs of the first secret, and the warning about it, if any.
func (p *pod) wantVersions(version int, warning string) {
	t := p.rig.T
	t.Helper()
	p.await("provisioned", settle, provisioned)
	p.wantKeys(status.KeysVerified, "")
	s := p.await("checked", settle, func(s status.Status) bool { return s.Keys.Result != "" })
	if len(s.Keys.Versions) != p.rig.Ring.Shares || s.Keys.Versions[p.rig.Ring.Share(0)] != version {
		t.Errorf("Vault needs the versions %v, want %d of the first of all secrets", s.Keys.Versions, version)
	}
	got := s.Warnings[status.OutdatedKeys]
	if !strings.Contains(got, warning) || warning == "" && got != "" {
		t.Errorf("the warning is %q, want %q", got, warning)
	}
}

func (r *rotationRig) startStandbys() {
	for _, p := range r.pods[1:] {
		p.startVault()
		p.startSidecar()
	}
	testutil.Eventually(r.T, "all pods vote", func() bool {
		_, voters, _ := r.active().Raft(r.operator)
		return len(voters) == len(r.pods)
	})
}

// beforeCommit returns the address of a proxy to Vault, which leaves the last request of a rekey to a function.
func (r *rotationRig) beforeCommit(p *pod, intercept func(commit func())) string {
	to, err := url.Parse(p.URL())
	must(r.T, err)
	pair, err := tls.LoadX509KeyPair(r.Path("tls.crt"), r.Path("tls.key"))
	must(r.T, err)
	proxy := httputil.NewSingleHostReverseProxy(to)
	proxy.Transport = r.http.Transport
	var submitted atomic.Int32
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		forward := func() { proxy.ServeHTTP(w, request) }
		if request.URL.Path == "/v1/sys/rekey/verify" && submitted.Add(1) == 3 {
			intercept(forward)
		} else {
			forward()
		}
	}))
	server.TLS = &tls.Config{Certificates: []tls.Certificate{pair}}
	server.StartTLS()
	r.T.Cleanup(server.Close)
	return server.URL
}

// stallAtCommit is beforeCommit with the other pods paused, until the active one has lost its leadership.
func (r *rotationRig) stallAtCommit(active *pod) string {
	return r.beforeCommit(active, func(commit func()) {
		for _, p := range r.pods {
			if p != active {
				p.signal(syscall.SIGSTOP)
				defer p.signal(syscall.SIGCONT)
			}
		}
		commit()
	})
}

func (p *pod) signal(signal syscall.Signal) {
	err := p.Process().Signal(signal)
	if err != nil {
		p.rig.T.Errorf("sending %s to %s: %v", signal, p.Name, err)
	}
}

// restartExited restarts each Vault that exits, as the kubelet does, until stop is called.
func (r *rotationRig) restartExited() (stop func()) {
	var stopped atomic.Bool
	var wg sync.WaitGroup
	wg.Go(func() {
		for ; !stopped.Load(); time.Sleep(100 * time.Millisecond) {
			for _, p := range r.pods {
				if p.Process().Exited() {
					p.restartVault()
				}
			}
		}
	})
	return func() {
		stopped.Store(true)
		wg.Wait()
	}
}

func (p *pod) database() string { return filepath.Join(p.Data(), "vault.db") }

func (p *pod) opensWith(keys seal.Keys) bool {
	entries, _ := vaultdb.Read(p.database()) // no keys open missing entries
	_, _, err := keys.Open(entries)
	return err == nil
}

// undo puts earlier values back into the storage of a stopped Vault.
func (p *pod) undo(before barrier.Entries, paths []string) {
	db, err := bolt.Open(p.database(), 0o600, &bolt.Options{Timeout: settle})
	must(p.rig.T, err)
	err = db.Update(func(tx *bolt.Tx) (err error) {
		for _, path := range paths {
			err = errors.Join(err, tx.Bucket([]byte("data")).Put([]byte(path), before[path]))
		}
		return err
	})
	must(p.rig.T, errors.Join(err, db.Close()))
}

func (r *rotationRig) write(name string) {
	testutil.Retry(r.T, "writing", func() error {
		_, err := r.active().Client(r.operator).Logical().Write("cubbyhole/"+name, map[string]any{"written": true})
		return err
	})
}

func (r *rotationRig) wantWritten(name string) {
	r.T.Helper()
	secret, err := r.active().Client(r.operator).Logical().Read("cubbyhole/" + name)
	if err != nil || secret == nil {
		r.T.Errorf("the write %s is lost (error: %v)", name, err)
	}
}
