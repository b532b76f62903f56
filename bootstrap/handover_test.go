package main

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/control"
	"github.com/vaultproof/vaultproof/bootstrap/internal/handover"
	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
	"github.com/vaultproof/vaultproof/bootstrap/status"
	"github.com/vaultproof/vaultproof/bootstrap/supervisortest"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// hook runs a pod's preStop hook, optionally with Vault's hook, and returns its log.
func (p *pod) hook(withVault bool, extra ...string) (log string, err error) {
	dir := p.container.Control()
	must(p.rig.T, dir.Update(func(s *control.State) { s.Handover, s.StoppingSince = control.NoHandover, time.Time{} }))
	if withVault {
		supervisortest.BeginStop(p.rig.T, dir)
		defer func() { must(p.rig.T, dir.Update(func(s *control.State) { s.StoppingSince = time.Time{} })) }()
	}
	var out testutil.Buffer
	err = handOver(p.rig.T.Context(), append(p.args(), extra...), &out)
	if dir.State().Handover < control.HandoverDone {
		p.rig.T.Error("completion was not signaled")
	}
	return out.String(), err
}

// heldAddress returns an address of the pod's Vault at which sys/leader does not respond between a step-down and the
// election of a successor. In a pod, the registrar blocks Vault for that time (see handover.Role), so the election does
// not count against the hook's short timeout for a cluster without a leader. The rig has no registrar.
func (p *pod) heldAddress(t *testing.T) string {
	t.Helper()
	own, err := url.Parse(p.URL())
	must(t, err)
	proxy := httputil.NewSingleHostReverseProxy(own)
	proxy.Transport = p.rig.http.Transport
	sys := p.Client("").Sys()
	mux := http.NewServeMux()
	mux.Handle("/", proxy)
	mux.HandleFunc("/v1/sys/leader", func(w http.ResponseWriter, r *http.Request) {
		// This fails only after the hook has abandoned its request.
		_ = vault.Await(r.Context(), 20*time.Millisecond, func(ctx context.Context) (bool, error) {
			leader, err := sys.LeaderWithContext(ctx)
			if err != nil || !leader.IsSelf && (leader.LeaderAddress == "" || leader.LeaderAddress == p.URL()) {
				return false, err
			}
			return true, json.NewEncoder(w).Encode(leader)
		})
	})
	certificate, err := tls.LoadX509KeyPair(p.rig.Path("tls.crt"), p.rig.Path("tls.key"))
	must(t, err)
	server := httptest.NewUnstartedServer(mux)
	server.TLS = &tls.Config{Certificates: []tls.Certificate{certificate}}
	server.StartTLS()
	t.Cleanup(server.Close)
	return server.URL
}

// handsOver checks that the active Vault transfers leadership and remains a standby.
func handsOver(t *testing.T, r *rig) {
	if !testutil.Within(settle, func() bool { return len(r.voters()) == len(r.pods) }) {
		t.Fatal("not every Vault is a voter")
	}
	old := r.active()
	t.Run("a standby has nothing to hand over", func(t *testing.T) {
		p := r.pods[(indexOf(r, old)+1)%3]
		if log, err := p.hook(true); err != nil || !strings.Contains(log, "not active") {
			t.Errorf("error %v, log %s", err, log)
		}
	})
	t.Run("leadership stays when only the sidecar is stopped", func(t *testing.T) {
		if log, err := old.hook(false); err != nil || !strings.Contains(log, "only the sidecar is stopping") {
			t.Errorf("error %v, log %s", err, log)
		}
	})
	t.Run("custody denies the token", func(t *testing.T) {
		r.Custody.Fault(secretmanager.Fault{Mode: secretmanager.FaultDeny})
		defer r.Custody.Heal()
		log, err := old.hook(true)
		if err == nil || !strings.Contains(err.Error(), r.Ring.Handover()) || !strings.Contains(log, r.Ring.Handover()) {
			t.Errorf("error %v, log %s; want both to name the secret", err, log)
		}
	})
	if r.active() != old {
		t.Fatal("leadership moved although it should not have")
	}
	held := old.heldAddress(t)
	begin := time.Now()
	log, err := old.hook(true, "-vault-addr", held)
	took := time.Since(begin) - handover.Settle // in which clients follow
	if err != nil {
		t.Fatal(err)
	}
	next := r.active()
	t.Logf("%s to %s in %s: %s", old.Name, next.Name, took.Round(time.Millisecond), log)
	// Vault is still running, so the hook moved the leadership, and saw the new leader before it returned.
	if next == old || !strings.Contains(log, "leadership handed over to "+next.URL()+" ") {
		t.Errorf("from %s to %s, want another pod, named in the log: %s", old.Name, next.Name, log)
	}
	if os.Getenv(measure) != "" && took > 1500*time.Millisecond {
		t.Errorf("the handover took %s, want 1.5 s at most", took)
	}
	if token := r.secret(r.Ring.Handover()); strings.Contains(log, token) {
		t.Error("the log holds the token")
	}
	old.await("a standby, unsealed", settle, func(s status.Status) bool { return ready(s) && s.Role == "standby" })
	next.await("provisioned", settle, func(s status.Status) bool { return s.Provisioned })
	stops(t, old, next)
}

// stops checks that stopping a Vault after its handover causes no further election.
func stops(t *testing.T, old, next *pod) {
	begin, ended := time.Now(), old.Terminate()
	c := next.Client("")
	for tick := time.NewTicker(50 * time.Millisecond); ; <-tick.C {
		if l, err := c.Sys().Leader(); err != nil || !l.IsSelf {
			t.Fatalf("%s is no longer active %s after %s received SIGTERM: %+v, error %v", next.Name, time.Since(begin), old.Name, l, err)
		}
		select {
		case <-ended:
			t.Logf("%s ended in %s", old.Name, time.Since(begin).Round(time.Millisecond))
		default:
			if time.Since(begin) > settle {
				t.Fatalf("%s did not end in %s", old.Name, settle)
			}
			continue
		}
		break
	}
	old.startVault()
	old.await("ready again", settle, ready)
}

// Even a misconfigured hook releases Vault's hook, and reports its error to the kubelet.
func TestCompletionIsAlwaysSignaled(t *testing.T) {
	dir := control.Dir(t.TempDir())
	good := []string{"-custody-project=p", "-pod-name=vault-0", "-control-dir=" + string(dir), "-vault-addr=https://127.0.0.1:1"}
	for name, tt := range map[string]struct {
		extra []string
		want  string // in the error; none if empty
	}{
		"nothing listens":    {nil, ""},
		"no pod name":        {[]string{"-pod-name="}, "-pod-name"},
		"vault out of reach": {[]string{"-vault-addr=https://10.1.2.3:8200"}, "-vault-addr"},
	} {
		t.Run(name, func(t *testing.T) {
			must(t, dir.SetHandover(control.NoHandover))
			var out testutil.Buffer
			err := handOver(t.Context(), append(slices.Clone(good), tt.extra...), &out)
			testutil.WantError(t, t.Name(), err, tt.want)
			if dir.State().Handover != control.HandoverDone {
				t.Error("completion was not signaled")
			}
			if line := out.String(); strings.Count(line, "\n") != 1 || !json.Valid([]byte(line)) {
				t.Errorf("logged %q, want one line", line)
			}
		})
	}
	err := handOver(t.Context(), []string{"-custody-project=p", "-pod-name=vault-0", "-control-dir=" + filepath.Join(t.TempDir(), "none")}, io.Discard)
	if err == nil || !strings.Contains(err.Error(), "-control-dir") {
		t.Errorf("no shared volume: error %v, want one that names the flag", err)
	}
}
