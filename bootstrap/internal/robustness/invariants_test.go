//go:build e2e && linux

package robustness

import (
	"bytes"
	"crypto/tls"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/machine"
	"github.com/vaultproof/vaultproof/bootstrap/status"
	"github.com/vaultproof/vaultproof/pkg/base/issuer"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

// healthy returns nil if all pods are ready and report no problem, and the client has written since a time.
func (d *deployment) healthy(since time.Time) error {
	active := d.api.endpoint()
	for _, p := range d.pods {
		s := p.status()
		if !p.ready.Load() || s.State != string(machine.Serving) || len(s.Warnings) > 0 || p == active && !s.Provisioned {
			return d.describe()
		}
	}
	if active == nil || d.w.token != "" && !d.client.servedSince(since) {
		return errors.Join(errors.New("the client is not served"), d.describe())
	}
	for _, p := range d.pods {
		err := p.get(d.exists, "/readyz", &struct{}{})
		if err != nil {
			return errors.Join(err, d.describe())
		}
	}
	var keys status.Keys
	err := active.get(d.exists, "/keys", &keys)
	if err != nil || keys.Result != status.KeysVerified || len(active.status().Warnings) > 0 {
		return errors.Join(err, d.describe())
	}
	return nil
}

func (p *pod) empty() error {
	s := p.status()
	if !s.Answers || s.Initialised {
		return fmt.Errorf("%s is not empty: %s", p, s.Why)
	}
	return nil
}

func (d *deployment) empty() (err error) {
	for _, p := range d.pods {
		err = errors.Join(err, p.empty())
	}
	return err
}

func (p *pod) servesCertificate(pair issuer.Keypair) error {
	want, err := issuer.Leaf(pair.Cert)
	if err != nil {
		return err
	}
	config := p.d.http.Transport.(*http.Transport).TLSClientConfig
	conn, err := tls.DialWithDialer(&net.Dialer{Timeout: writeTimeout}, "tcp", p.ip+":8200", config)
	if err != nil {
		return err
	}
	defer conn.Close()
	if !conn.ConnectionState().PeerCertificates[0].Equal(want) {
		return fmt.Errorf("%s serves another certificate", p)
	}
	return nil
}

// requireWrites waits until a deployment serves, and requires its acknowledged writes.
func (w *world) requireWrites(d *deployment) {
	w.t.Helper()
	began := time.Now()
	var required []string
	stored := map[string]bool{}
	w.require("a client of "+d.id+" that is served", func() error {
		if !d.client.servedSince(began) {
			return d.describe()
		}
		required = d.client.requirements()
		list, err := d.service().Logical().List("kv")
		if list == nil {
			return fmt.Errorf("listing the secrets: %v", err)
		}
		for _, name := range list.Data["keys"].([]any) {
			stored[name.(string)] = true
		}
		return nil
	})
	lost := slices.DeleteFunc(slices.Clone(required), func(name string) bool { return stored[name] })
	if len(lost) > 0 {
		w.fatalf("%s has lost %d of %d writes, from %s to %s", d.id, len(lost), len(required), slices.Min(lost), slices.Max(lost))
	}
	w.logf("%s has all %d writes", d.id, len(required))
}

// sealed returns nil if every pod keeps its Vault sealed until an operator decides.
func (d *deployment) sealed() error {
	for _, p := range d.pods {
		s := p.status()
		if s.State != string(machine.Blocked) || !s.AwaitsStart && (!s.Answers || !s.Sealed) {
			return d.describe()
		}
	}
	return nil
}

func (w *world) requireSealed(d *deployment) {
	w.t.Helper()
	w.require("sealed pods in "+d.id, d.sealed)
}

// requireReturnsSealed starts a superseded deployment.
func (w *world) requireReturnsSealed(d *deployment) {
	w.t.Helper()
	began := time.Now()
	d.start()
	w.require("sealed pods in "+d.id, func() error {
		if d.client.servedSince(began) {
			w.fatalf("%s has served, although it is superseded", d.id)
		}
		return d.sealed()
	})
}

// requireOneVaultOrTwoReports reports whether the clone serves.
func (w *world) requireOneVaultOrTwoReports(production, clone *deployment) (serves bool) {
	w.t.Helper()
	reports := func(d *deployment) bool {
		p := d.api.endpoint()
		return p != nil && p.status().Warnings[status.SecondVault] != ""
	}
	w.require("a sealed clone, or two Vaults that report each other", func() error {
		serves = reports(production) && reports(clone)
		if serves || clone.sealed() == nil {
			return nil
		}
		return errors.Join(production.describe(), clone.describe())
	})
	w.logf("the clone serves: %t", serves)
	return serves
}

// requireKeysUnseal restarts all pods with only the newest keys, because /status has no warning about older ones.
func (w *world) requireKeysUnseal() {
	w.logf("== a restart of all pods")
	d := w.production
	d.powerOff()
	for i := range w.ring.Shares {
		defer w.disableOldVersions(w.ring.Share(i))()
	}
	began := time.Now()
	d.start()
	w.require("pods that unseal without help", func() error { return d.healthy(began) })
	w.requireWrites(d)
}

func (w *world) requireSnapshotOpens() {
	w.logf("== a restore of the newest snapshot")
	last := step{variant: 1}
	if w.damageLast {
		last.variant = 0
	}
	w.restoreInPlace(last)
	w.requireWrites(w.production)
}

func (w *world) enabledVersions(id string) (names []string) {
	versions, err := w.admin.Versions(w.t.Context(), id)
	if !errors.Is(err, custody.ErrNotFound) {
		must(w.t, err)
	}
	for _, version := range versions {
		if version.State == custody.Enabled {
			names = append(names, version.Name)
		}
	}
	return names
}

// disableOldVersions does what a cleanup of the key store does.
func (w *world) disableOldVersions(id string) (undo func()) {
	old := w.enabledVersions(id)[1:] // the newest is first
	for _, version := range old {
		must(w.t, w.admin.Disable(w.t.Context(), id, version))
	}
	return func() {
		for _, version := range old {
			w.ok(w.admin.Enable(w.t.Context(), id, version))
		}
	}
}

// noteSecrets remembers the keys and tokens before the stack disables or destroys them.
func (w *world) noteSecrets() {
	ids := []string{w.ring.Root(), w.ring.Provisioner(), w.ring.Handover(), w.ring.Snapshot()}
	tokens := len(ids)
	for i := range w.ring.Shares {
		ids = append(ids, w.ring.Share(i))
	}
	for i, id := range ids {
		for _, version := range w.enabledVersions(id) {
			secret, err := w.admin.ReadVersion(w.t.Context(), id, version)
			if err == nil { // the sidecar may have destroyed it since
				w.secrets[string(secret.Payload)] = origin{name: "version " + version + " of " + id, isKey: i >= tokens}
			}
		}
	}
	w.searchLogs(filepath.Join(w.dir, "*", "*", "data", "audit", "*")) // they disappear with their volumes
}

func (w *world) requireCleanLogs() {
	w.noteSecrets()
	if len(w.secrets) < w.ring.Shares || w.searchLogs(filepath.Join(w.logs, "*")) == 0 {
		w.fatalf("there are no keys or no logs to search")
	}
}

func (w *world) searchLogs(pattern string) (searched int) {
	names, _ := filepath.Glob(pattern) // the pattern is valid
	for _, name := range names {
		content, err := os.ReadFile(name)
		if errors.Is(err, os.ErrNotExist) || !w.ok(err) {
			continue
		}
		searched++
		for secret, from := range w.secrets {
			if filepath.Base(name) == rawLog && !from.isKey { // such a device records the token of every request
				continue
			}
			forms := []string{secret, base64.StdEncoding.EncodeToString([]byte(secret))}
			key, err := base64.StdEncoding.DecodeString(secret)
			if err == nil {
				forms = append(forms, hex.EncodeToString(key))
			}
			if slices.ContainsFunc(forms, func(form string) bool { return bytes.Contains(content, []byte(form)) }) {
				w.errorf("%s contains %s", name, from.name)
			}
		}
	}
	return searched
}
