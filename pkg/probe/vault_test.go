package probe

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"math/big"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/deploy/deploytest/testprogram"
	"github.com/vaultproof/vaultproof/pkg/history"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/timeline"
)

// A real Vault on raft is killed with SIGKILL under load, and comes back.
func TestRealVaultIsKilled(t *testing.T) {
	binary := testprogram.Vault(t)
	v := newRealVault(t, binary)
	v.start()
	v.initialize()
	v.unseal()
	v.mountKV("load")

	host, err := os.Hostname()
	if err != nil {
		t.Fatal(err)
	}
	log := timeline.New(nil)
	p, _ := local(t, Options{
		Address: v.url, CA: v.ca, ServerName: "vault.test", Token: v.token, Mount: "load", Rate: 50, Log: log,
		Pods: map[string]string{host: "127.0.0.1"},
		// On a slow machine operations must wait, not fail.
		Timeout: time.Minute, DialTimeout: time.Minute, Keys: 250,
	}, v.port)
	// sampled reports whether the prober has seen the pod enter a state since the given time.
	sampled := func(kind timeline.Kind, value string, since time.Time) bool {
		return slices.ContainsFunc(log.Events(), func(e timeline.Event) bool {
			return e.Kind == kind && e.Value == value && !e.At.Before(since)
		})
	}
	var always time.Time
	v.await("a healthy period", func() bool {
		return Measure(log.Events(), always, time.Now()).OK > 100 && sampled(timeline.Leader, "active", always)
	})

	// Each action lies between two timestamps, widened by the error of the prober's clock.
	clockSlack := max(p.ClockError(), acceptableUncertainty)
	killing := time.Now().Add(-clockSlack)
	v.kill()
	dead := time.Now().Add(clockSlack)
	v.await("a second of failures", func() bool { m := Measure(log.Events(), dead, time.Now()); return m.Total-m.OK >= 50 })
	v.start()
	v.await("a sealed pod", func() bool {
		return sampled(timeline.Leader, "sealed", killing) && sampled(timeline.Seal, "sealed", killing)
	})
	unsealing := time.Now().Add(-clockSlack)
	v.unseal()

	// A stall of the machine is an outage too, so pick the one that contains the kill.
	var w Window
	v.await("the end of the outage", func() bool {
		events, now := log.Events(), time.Now()
		outages := Outages(events, always, now)
		i := slices.IndexFunc(outages, func(w Window) bool { return w.End.After(dead) })
		if i < 0 {
			return false
		}
		w = outages[i]
		return !w.Open && Measure(events, unsealing, now).OK > 150
	})
	var phases report.Phases
	v.await("every phase of the recovery", func() bool {
		phases = Phases(log.Events(), Hit{At: killing, Active: host})
		return phases.Detected != nil && phases.Elected != nil && phases.FirstWrite != nil && phases.Unsealed != nil
	})
	t.Logf("outage %.0f ms, first error %q; detected %.0f, unsealed %.0f, elected %.0f, first write %.0f ms",
		w.MS(), w.FirstError, *phases.Detected, *phases.Unsealed, *phases.Elected, *phases.FirstWrite)

	final, err := p.Final(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if err := p.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	// An operation that was due before the kill may still have been in flight, so select by when it ended.
	var completed []timeline.Event
	earliest := dead // when the first operation that was interrupted or slow was due
	for _, op := range operationsIn(log.Events(), always, dead) {
		interrupted := !op.end.Before(killing)
		if !interrupted {
			completed = append(completed, op.event)
		}
		if (interrupted || op.latency() >= Patience) && op.due.Before(earliest) {
			earliest = op.due
		}
	}
	if m := Measure(completed, always, dead); m.OK == 0 || m.OK != m.Total || m.Answers[host] != m.OK {
		t.Errorf("before the kill: %+v", m)
	}
	// The schedule does not depend on the machine: an operation is due every 20 ms.
	if latest := dead.Add(100 * time.Millisecond); w.Start.Before(earliest) || w.Start.After(latest) {
		t.Errorf("the outage starts at %s, want between %s and %s", w.Start, earliest, latest)
	}
	if w.End.Before(unsealing.Add(-maxServiceTime)) {
		t.Errorf("the outage ends at %s, before Vault was unsealed at %s", w.End, unsealing)
	}
	if losses := history.Lost(p.Ops(), final); len(losses) > 0 {
		t.Errorf("lost %v", losses)
	}
	result, err := history.Linearizable(t.Context(), p.Ops())
	if err != nil || !result.OK {
		t.Errorf("the history is %s: %s (%v)", result.Verdict, result.Info, err)
	}
	t.Log(result.Info)
}

// realVault is a process that can be killed and started again.
type realVault struct {
	t           *testing.T
	binary, dir string
	url         string
	port        int
	ca          []byte
	http        *http.Client
	process     *exec.Cmd
	token, key  string
	env         []string // additional variables
}

func newRealVault(t *testing.T, binary string) *realVault {
	t.Helper()
	dir := t.TempDir()
	v := &realVault{t: t, binary: binary, dir: dir, ca: certificates(t, dir)}
	v.url = "https://" + testprogram.Address(t)
	v.port = portOf(t, v.url)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(v.ca)
	v.http = &http.Client{Timeout: time.Minute, Transport: &http.Transport{
		TLSClientConfig: &tls.Config{RootCAs: roots, ServerName: "vault.test", MinVersion: tls.VersionTLS12}, DisableKeepAlives: true,
	}}
	if err := os.Mkdir(filepath.Join(dir, "raft"), 0o700); err != nil {
		t.Fatal(err)
	}
	config := fmt.Sprintf(`
listener "tcp" {
  address = "127.0.0.1:%d"
  cluster_address = "127.0.0.1:%d"
  tls_cert_file = %q
  tls_key_file = %q
}
storage "raft" {
  path = %q
  node_id = "only"
  performance_multiplier = 1
}
api_addr = %q
cluster_addr = "https://127.0.0.1:%[2]d"
disable_mlock = true
enable_response_header_hostname = true
`, v.port, portOf(t, "https://"+testprogram.Address(t)), filepath.Join(dir, "tls.crt"), filepath.Join(dir, "tls.key"), filepath.Join(dir, "raft"), v.url)
	if err := os.WriteFile(filepath.Join(dir, "vault.hcl"), []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { v.kill() })
	return v
}

func (v *realVault) start() {
	v.t.Helper()
	v.process = exec.Command(v.binary, "server", "-config", filepath.Join(v.dir, "vault.hcl"))
	out, err := os.OpenFile(filepath.Join(v.dir, "log"), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		v.t.Fatal(err)
	}
	defer out.Close()
	v.process.Env = append(os.Environ(), v.env...)
	v.process.Stdout, v.process.Stderr = out, out
	if err := v.process.Start(); err != nil {
		v.t.Fatal(err)
	}
	v.await("the listener", func() bool { _, err := v.try("GET", "sys/seal-status", nil); return err == nil })
}

func (v *realVault) kill() {
	if v.process != nil && v.process.Process != nil {
		_ = v.process.Process.Kill()
		_ = v.process.Wait()
		v.process = nil
	}
}

func (v *realVault) initialize() {
	v.t.Helper()
	got := v.call("PUT", "sys/init", map[string]any{"secret_shares": 1, "secret_threshold": 1})
	v.token = got["root_token"].(string)
	v.key = got["keys"].([]any)[0].(string)
}

// unseal unseals Vault and waits until it is active.
func (v *realVault) unseal() {
	v.t.Helper()
	v.call("PUT", "sys/unseal", map[string]any{"key": v.key})
	v.await("an active Vault", func() bool {
		got, err := v.try("GET", "sys/leader", nil)
		return err == nil && got["is_self"] == true
	})
}

// mountKV also waits for the upgrade to version 2, during which Vault rejects requests to the mount.
func (v *realVault) mountKV(path string) {
	v.t.Helper()
	v.call("POST", "sys/mounts/"+path, map[string]any{"type": "kv", "options": map[string]string{"version": "2"}})
	v.await("the KV mount", func() bool { _, err := v.try("GET", path+"/config", nil); return err == nil })
}

func (v *realVault) await(what string, is func() bool) {
	v.t.Helper()
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	expired := time.After(60 * time.Second)
	for !is() {
		select {
		case <-tick.C:
		case <-expired:
			text, _ := os.ReadFile(filepath.Join(v.dir, "log"))
			v.t.Fatalf("%s: not within a minute; Vault's log:\n%s", what, text)
		}
	}
}

func (v *realVault) call(method, path string, body any) map[string]any {
	v.t.Helper()
	got, err := v.try(method, path, body)
	if err != nil {
		v.t.Fatal(err)
	}
	return got
}

func (v *realVault) try(method, path string, body any) (map[string]any, error) {
	text, err := json.Marshal(body)
	if err != nil {
		return nil, err
	}
	req, err := http.NewRequestWithContext(context.WithoutCancel(v.t.Context()), method, v.url+"/v1/"+path, bytes.NewReader(text))
	if err != nil {
		return nil, err
	}
	req.Header.Set("X-Vault-Token", v.token)
	resp, err := v.http.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	got := map[string]any{}
	if resp.StatusCode == http.StatusNoContent {
		return got, nil
	}
	if err := json.NewDecoder(resp.Body).Decode(&got); err != nil {
		return nil, err
	}
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s %s: %s: %v", method, path, resp.Status, got["errors"])
	}
	return got, nil
}

// certificates writes a self-signed certificate and its key into dir.
func certificates(t *testing.T, dir string) []byte {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "vault.test"}, DNSNames: []string{"vault.test"},
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		t.Fatal(err)
	}
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	crt := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	for name, text := range map[string][]byte{
		"tls.crt": crt, "tls.key": pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER}),
	} {
		if err := os.WriteFile(filepath.Join(dir, name), text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return crt
}
