package vaultcopy

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/pkg/testkit/testvault"
)

// A copy keeps leases that ended in the original, so it can exceed the limit when the original does not.
func TestLeasesThatWereReadBeforeHaveNoLimit(t *testing.T) {
	ids := make([]string, maxLeases+1)
	for i := range ids {
		ids[i] = strconv.Itoa(i)
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(map[string]any{"data": map[string]any{"keys": ids}})
	}))
	defer server.Close()
	client, err := api.NewClient(&api.Config{Address: server.URL})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := leases(t.Context(), client, nil); !errors.Is(err, errTooMany) {
		t.Errorf("reading %d leases: %v, want %v", len(ids), err, errTooMany)
	}
	if found, err := leases(t.Context(), client, map[string]string{"0": ""}); err != nil || len(found) != len(ids) {
		t.Errorf("read %d leases (%v), want all %d", len(found), err, len(ids))
	}
}

// TestAnInventoryOfARealVault reads a Vault twice and changes it in between.
func TestAnInventoryOfARealVault(t *testing.T) {
	vault := testvault.Start(t)
	root := vault.Root()
	write := func(path string, data map[string]any) *api.Secret {
		t.Helper()
		made, err := root.Logical().Write(path, data)
		must(t, err)
		return made
	}
	must(t, root.Sys().Mount("kv", &api.MountInput{Type: "kv", Options: map[string]string{"version": "2"}}))
	must(t, root.Sys().PutPolicy("ci deploy", `path "kv/data/ci" { capabilities = ["read"] }`))
	testutil.Retry(t, "the upgrade of the new kv engine", func() error {
		_, err := root.Logical().Write("kv/data/some folder/app", map[string]any{"data": map[string]any{"a": 1}})
		return err
	})
	write("identity/entity", map[string]any{"name": "somebody"})
	token, err := root.Auth().Token().Create(&api.TokenCreateRequest{Policies: []string{"default"}, TTL: "1h"})
	must(t, err)

	var before, after *inventory
	must(t, withToken(t.Context(), root, time.Minute, func(client *api.Client) error {
		var err error
		before, err = take(t.Context(), client, nil)
		return err
	}))
	for part, why := range before.unread {
		t.Errorf("%s cannot be read: %v", part, why)
	}
	for part, name := range map[part]string{partEngines: "kv/", partLogins: "token/", partPolicies: "ci deploy", partTokens: token.Auth.Accessor, partVersions: "kv/metadata/some folder/app"} {
		if _, there := before.has[part][name]; !there {
			t.Errorf("%s have no %q: %v", part, name, before.has[part])
		}
	}
	if len(before.has[partEntities]) != 1 {
		t.Errorf("entities: %v", before.has[partEntities])
	}

	must(t, root.Sys().DeletePolicy("ci deploy"))
	write("kv/data/some folder/app", map[string]any{"data": map[string]any{"a": 2}})
	must(t, root.Auth().Token().RevokeAccessor(token.Auth.Accessor))
	after, err = take(t.Context(), root, before)
	must(t, err)
	got := fmt.Sprint(describeDifferences(compare(before, after)))
	// The token used for the first reading has also been revoked.
	for _, want := range []string{`policies: "ci deploy"`, `kv secrets: "kv/metadata/some folder/app"`, "version changed from 1 to 2", "2 that are still valid are missing"} {
		if !strings.Contains(got, want) {
			t.Errorf("%s lacks %q", got, want)
		}
	}
	lost := difference{part: partTokens, name: token.Auth.Accessor}
	if lifetime, err := lookUp(t.Context(), root, "auth/token/lookup-accessor", map[string]any{"accessor": lost.name}); err != nil || !lifetime.gone {
		t.Errorf("a revoked token: %+v (%v), want that it is gone", lifetime, err)
	}
}

func TestALeaderElectionIsNotDataLoss(t *testing.T) {
	var requests atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if requests.Add(1) <= 3 {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		w.WriteHeader(http.StatusForbidden)
	}))
	defer server.Close()
	client, err := api.NewClient(&api.Config{Address: server.URL})
	must(t, err)
	found, err := takeWithRetry(t.Context(), client, nil)
	must(t, err)
	if why := fmt.Sprint(found.unread); strings.Contains(why, "Code: 503") || !strings.Contains(why, "Code: 403") {
		t.Errorf("got %s, want only the errors that persist", why)
	}
}

// serversAt serves each pod of a copy below a URL, at the path of its name.
type serversAt struct {
	servers
	url string
}

func (s serversAt) client(pod string) (*api.Client, func(), error) {
	client, err := api.NewClient(&api.Config{Address: s.url + "/" + pod})
	return client, func() {}, err
}

func TestACopyIsReadInFullOnlyOnce(t *testing.T) {
	g := NewWithT(t)
	var paths []string
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		paths = append(paths, r.URL.Path)
		if strings.HasPrefix(r.URL.Path, "/third/") {
			w.WriteHeader(http.StatusForbidden)
		}
		fmt.Fprint(w, `{"data": {}}`)
	}))
	defer server.Close()
	r := &session{past: &past{has: &inventory{has: map[part]map[string]string{partEngines: {}, partTokens: {}}}}}
	copied := &raftCopy{servers: serversAt{url: server.URL}, names: []string{"first", "second", "third"}}

	var trial Trial
	g.Expect(r.compare(t.Context(), copied, &trial)).To(Succeed())
	g.Expect(paths).To(Equal([]string{
		"/first/v1/sys/mounts", "/first/v1/auth/token/accessors", "/second/v1/sys/mounts", "/third/v1/sys/mounts",
	}))
	g.Expect(trial.Refused).To(ConsistOf(HaveField("What", ContainSubstring("cannot read them from the copy"))))
}
