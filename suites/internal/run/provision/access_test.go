package provision

import (
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/deploy/access"
	"github.com/vaultproof/vaultproof/deploy/access/accesstest"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/testkit/testvault"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
)

func withToken(t *testing.T, c *api.Client, token string) *api.Client {
	t.Helper()
	other, err := c.Clone()
	if err != nil {
		t.Fatal(err)
	}
	other.SetToken(token)
	return other
}

func TestLoadHasLeastPrivilege(t *testing.T) {
	c := testvault.Start(t).Root()
	p := &Access{run: time.Hour}
	if err := p.prepare(t.Context(), c); err != nil {
		t.Fatal(err)
	}
	if len(p.LeftOut) > 0 || p.Engines != (probe.Engines{Transit: transitMount, SSH: sshMount}) {
		t.Fatalf("engines %+v, left out %v", p.Engines, p.LeftOut)
	}
	if mix := p.Mix(100); mix.Registers != 100 || mix.Transit == 0 || mix.Leases == 0 {
		t.Errorf("the mix is %+v", mix)
	}
	load := withToken(t, c, p.Token)
	write := func(c *api.Client, path string, data map[string]any) *api.Secret {
		secret, err := c.Logical().WriteWithContext(t.Context(), path, data)
		if err != nil {
			t.Fatalf("%s: %v", path, err)
		}
		return secret
	}
	refused := func(c *api.Client, path string, data map[string]any) {
		if _, err := c.Logical().WriteWithContext(t.Context(), path, data); !vaultclient.HasStatus(err, 403) && !vaultclient.HasStatus(err, 400) {
			t.Errorf("%s: %v, want it refused", path, err)
		}
	}
	lease := write(load, sshMount+"/creds/"+probe.LeaseRole, map[string]any{"ip": probe.LeaseHost})
	if lease.LeaseID == "" || lease.LeaseDuration == 0 {
		t.Fatalf("the lease has no id or no life (%d s)", lease.LeaseDuration)
	}
	write(load, "sys/leases/lookup", map[string]any{"lease_id": lease.LeaseID})
	write(load, "sys/leases/revoke", map[string]any{"lease_id": lease.LeaseID, "sync": true})
	child := write(load, "auth/token/create", map[string]any{"no_default_policy": true, "ttl": "30m"})
	own, err := target.OwnName(t.Context(), c, Name)
	if err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(child.Auth.Policies, []string{own}) {
		t.Errorf("a child of the load has the policies %v, want only the load's", child.Auth.Policies)
	}
	write(withToken(t, c, child.Auth.ClientToken), "auth/token/renew-self", nil)
	sealed := write(load, transitMount+"/encrypt/"+probe.TransitKey, map[string]any{"plaintext": "YQ=="})
	write(load, transitMount+"/decrypt/"+probe.TransitKey, map[string]any{"ciphertext": sealed.Data["ciphertext"]})

	refused(load, "sys/leases/revoke", map[string]any{"lease_id": "auth/token/create/" + lease.LeaseID})
	refused(load, "sys/leases/revoke-prefix/"+sshMount, nil)
	refused(load, "secret/data/other", map[string]any{"data": map[string]any{"a": "b"}})
	refused(load, transitMount+"/keys/other", nil)
	refused(load, "auth/token/create", map[string]any{"policies": []string{"root"}})
	refused(load, "sys/mounts/"+Name+"-more", map[string]any{"type": "kv"})

	for range 2 { // the cleanup is idempotent
		if err := p.removeOnce(t.Context(), c); err != nil {
			t.Fatal(err)
		}
	}
	mounts, err := c.Sys().ListMountsWithContext(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for path := range mounts {
		if strings.HasPrefix(path, Name) {
			t.Errorf("%s is left behind", path)
		}
	}
	if _, err := withToken(t, c, child.Auth.ClientToken).Auth().Token().LookupSelfWithContext(t.Context()); !vaultclient.HasStatus(err, 403) {
		t.Errorf("a token of the load outlives it (%v)", err)
	}
}

// replicated is a fake Vault that accepts every request and shares policies and token roles with other clusters.
type replicated struct {
	cluster string
	shared  []string // modified or deleted paths that other clusters share
	stored  map[string][]byte
}

func (v *replicated) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	path := strings.TrimPrefix(r.URL.Path, "/v1/")
	switch {
	case path == "sys/health":
		_, _ = io.WriteString(w, `{"initialized":true,"cluster_id":"`+v.cluster+`"}`)
	case strings.HasPrefix(path, "auth/token/create/"):
		_, _ = io.WriteString(w, `{"auth":{"client_token":"t","lease_duration":86400}}`)
	case path == "sys/mounts":
		_, _ = io.WriteString(w, `{"data":{}}`)
	case strings.HasPrefix(path, "sys/mounts/"):
		var mount api.MountInput
		if err := json.NewDecoder(r.Body).Decode(&mount); r.Method == http.MethodPost && (err != nil || !mount.Local) {
			v.shared = append(v.shared, path)
		}
	case r.Method == http.MethodGet && v.stored[path] == nil:
		w.WriteHeader(http.StatusNotFound)
	case r.Method == http.MethodGet:
		_, _ = io.WriteString(w, `{"data":`+string(v.stored[path])+`}`)
	case strings.HasPrefix(path, "sys/policies/"), strings.HasPrefix(path, "auth/token/roles/"):
		v.stored[path], _ = io.ReadAll(r.Body)
		v.shared = append(v.shared, path)
	}
}

// Two clusters with performance replication may be tested at the same time.
func TestRunsInReplicatedClustersDoNotConflict(t *testing.T) {
	touched := map[string]string{}
	for _, cluster := range []string{"0a1b2c3d-1111", "4e5f6a7b-1111"} {
		v := &replicated{cluster: cluster, stored: map[string][]byte{}}
		server := httptest.NewServer(v)
		defer server.Close()
		config := api.DefaultConfig()
		config.Address, config.MaxRetries = server.URL, 0
		c, err := api.NewClient(config)
		if err != nil {
			t.Fatal(err)
		}
		p := &Access{run: time.Hour}
		if err := errors.Join(p.prepare(t.Context(), c), p.removeOnce(t.Context(), c)); err != nil {
			t.Fatal(err)
		}
		if len(v.shared) != 4 {
			t.Errorf("%s: the clusters share %v, want one policy and one role, made and deleted", cluster, v.shared)
		}
		for _, path := range v.shared {
			if other := touched[path]; other != "" && other != cluster {
				t.Errorf("the runs in %s and %s both change %s", other, cluster, path)
			}
			touched[path] = cluster
		}
	}
}

// leftoverMount is a fake Vault with a mount from an earlier run. The given number of unmount attempts fail, each
// after partial progress.
type leftoverMount struct {
	attempts int
	denied   bool
	done     []string
}

func (v *leftoverMount) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Method == http.MethodGet {
		_, _ = io.WriteString(w, `{"data":{"`+Name+`/":{"type":"kv","accessor":"kv_1","description":"`+mountDescription+`"}}}`)
		return
	}
	v.done = append(v.done, r.Method)
	switch {
	case v.denied && r.Method == http.MethodDelete:
		http.Error(w, `{"errors":["permission denied"]}`, http.StatusForbidden)
	case r.Method == http.MethodDelete && v.attempts > 0:
		v.attempts--
		http.Error(w, `{"errors":["context deadline exceeded"]}`, http.StatusInternalServerError)
	case r.Method == http.MethodDelete:
		v.attempts = -1
		w.WriteHeader(http.StatusNoContent)
	case v.attempts >= 0:
		http.Error(w, `{"errors":["path is already in use at vaultproof-probe/"]}`, http.StatusBadRequest)
	default:
		w.WriteHeader(http.StatusNoContent)
	}
}

// The load assumes that its keys are new. Leftovers of an earlier run would look like lost or foreign writes.
func TestTheMountOfAnEarlierRunIsReplaced(t *testing.T) {
	mount := func(v *leftoverMount) error {
		server := httptest.NewServer(v)
		defer server.Close()
		config := api.DefaultConfig()
		config.Address, config.MaxRetries = server.URL, 0
		c, err := api.NewClient(config)
		if err != nil {
			t.Fatal(err)
		}
		return new(Access).mountEmpty(t.Context(), c, Name, &api.MountInput{Type: "kv"})
	}
	v := &leftoverMount{attempts: 1}
	if err := mount(v); err != nil || !slices.Equal(v.done, []string{"POST", "DELETE", "DELETE", "POST"}) {
		t.Errorf("Vault received %v (%v), want the mount deleted and recreated", v.done, err)
	}
	v = &leftoverMount{denied: true}
	if err := mount(v); !vaultclient.Forbidden(err) || !strings.Contains(err.Error(), "vault secrets disable "+Name) || len(v.done) != 2 {
		t.Errorf("without permission to unmount, after %v: %v", v.done, err)
	}
}

func TestExpired(t *testing.T) {
	at := time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC)
	p := &Access{run: 12 * time.Hour, ends: at}
	if err := p.Expired(at.Add(-time.Second)); err != nil {
		t.Errorf("a second before its end: %v", err)
	}
	if err := p.Expired(at); err == nil || !strings.Contains(err.Error(), "expired at 12:00:00 because Vault limits token lifetimes: raise max_lease_ttl, in Vault's configuration or on auth/token, to 13h0m0s") {
		t.Errorf("at its end: %v", err)
	}
}

// A hardened Vault may limit token lifetimes to less than a run.
func TestWhenTheTokenExpires(t *testing.T) {
	c := testvault.Start(t).Root()
	for longest, want := range map[string]bool{"1h": true, "24h": false} {
		if err := c.Sys().TuneMountAllowNilWithContext(t.Context(), "auth/token", api.TuneMountConfigInput{MaxLeaseTTL: &longest}); err != nil {
			t.Fatal(err)
		}
		p := &Access{run: 12 * time.Hour}
		if err := p.prepare(t.Context(), c); err != nil {
			t.Fatal(err)
		}
		if err := p.Expired(time.Now()); err != nil {
			t.Errorf("with max_lease_ttl %s, at once: %v", longest, err)
		}
		err := p.Expired(time.Now().Add(2 * time.Hour))
		if (err != nil) != want || err != nil && !strings.Contains(err.Error(), "to 13h0m0s") {
			t.Errorf("with max_lease_ttl %s, after two hours: %v, want it expired: %t", longest, err, want)
		}
		if err := p.removeOnce(t.Context(), c); err != nil {
			t.Fatal(err)
		}
	}
}

// Vault deletes each journal entry with two Raft writes, for its version and its key. If the next run timed out before
// that finished, it would have no load.
func TestTheLongestRunCanBeSwept(t *testing.T) {
	const longest, write = 12 * time.Hour, 10 * time.Millisecond
	entries := (&Access{}).Mix(100).Journals * longest.Seconds()
	if takes := time.Duration(2*entries) * write; takes > sweepTimeout {
		t.Errorf("what a run of %s leaves takes %s to delete, and the next one gives up after %s", longest, takes, sweepTimeout)
	}
}

// Engines that the target does not allow are omitted and reported.
func TestEnginesThatMayNotBeMountedAreLeftOut(t *testing.T) {
	c := testvault.Start(t).Root()
	const narrow = `path "sys/mounts/` + Name + `" { capabilities = ["create", "update", "delete"] }
path "sys/mounts/` + sshMount + `" { capabilities = ["create", "update", "delete"] }
path "sys/policies/acl/` + Name + `-*" { capabilities = ["create", "update", "delete"] }
path "sys/policy/` + Name + `-*" { capabilities = ["create", "update", "delete"] }
path "auth/token/roles/` + Name + `-*" { capabilities = ["create", "update", "delete"] }
path "auth/token/create/` + Name + `-*" { capabilities = ["create", "update"] }
`
	if err := c.Sys().PutPolicyWithContext(t.Context(), "narrow", narrow); err != nil {
		t.Fatal(err)
	}
	secret, err := c.Auth().Token().CreateWithContext(t.Context(), &api.TokenCreateRequest{Policies: []string{"narrow"}})
	if err != nil {
		t.Fatal(err)
	}
	provisioner := withToken(t, c, secret.Auth.ClientToken)
	p := &Access{run: time.Hour}
	if err := p.prepare(t.Context(), provisioner); err != nil {
		t.Fatal(err)
	}
	if p.Engines != (probe.Engines{SSH: sshMount}) {
		t.Errorf("engines %+v, want only ssh", p.Engines)
	}
	if len(p.LeftOut) != 1 || !strings.HasPrefix(p.LeftOut[0], "transit: mounting transit at "+transitMount+"/: ") {
		t.Errorf("left out: %q", p.LeftOut)
	}
	if mix := p.Mix(100); mix.Transit != 0 || mix.Leases == 0 {
		t.Errorf("the mix is %+v", mix)
	}
	if err := p.removeOnce(t.Context(), provisioner); err != nil {
		t.Error(err)
	}
}

func TestTheShippedPolicyIsSufficient(t *testing.T) {
	root := testvault.Start(t).Root()
	c := withToken(t, root, accesstest.Token(t, root, access.Failover))
	if err := target.Grants(t.Context(), c, "sys/mounts/"+Name, "update", "delete"); err != nil {
		t.Error(err)
	}
	var p *Access
	for range 2 { // the second run replaces what the first left
		p = &Access{run: time.Hour}
		if err := p.prepare(t.Context(), c); err != nil || len(p.LeftOut) > 0 {
			t.Fatalf("error %v, left out %q", err, p.LeftOut)
		}
	}
	if err := p.removeOnce(t.Context(), c); err != nil {
		t.Error(err)
	}
	_, err := c.Logical().Read("secret/data/app")
	for what, err := range map[string]error{"reading a secret": err, "unmounting another engine": c.Sys().Unmount("secret")} {
		if !vaultclient.Forbidden(err) {
			t.Errorf("%s: got %v, want HTTP 403", what, err)
		}
	}
}
