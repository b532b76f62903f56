package target

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/testkit/testvault"
	"github.com/vaultproof/vaultproof/pkg/vault/ceremony"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

// readOnlyStore is a fake key store that supports only reads.
type readOnlyStore struct {
	custody.Store
	secrets map[string]string
	err     error // returned by every call
}

func (s readOnlyStore) List(context.Context) (names []string, err error) {
	for name := range s.secrets {
		names = append(names, name)
	}
	slices.Sort(names)
	return names, s.err
}

func (s readOnlyStore) Read(_ context.Context, id string) (custody.Secret, error) {
	v, ok := s.secrets[id]
	switch {
	case s.err != nil:
		return custody.Secret{}, s.err
	case !ok:
		return custody.Secret{}, custody.ErrNotFound
	}
	return custody.Secret{Payload: []byte(v)}, nil
}

func withShares(keys []string) *Target {
	s := readOnlyStore{secrets: map[string]string{"vault-init-claim": "{}", "other-unseal-share-9": "x", "vault-handover-token": "hvs.handover"}}
	for i, k := range keys {
		s.secrets["vault-unseal-share-"+string(rune('0'+i))] = k
	}
	return &Target{CustodyPrefix: "vault", Custody: s}
}

func TestWithRoot(t *testing.T) {
	v := testvault.Start(t)
	reached := 0
	access := func(target *Target) rootAccess {
		shares, err := target.shares(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		return rootAccess{shares: shares, reach: func(context.Context) (*api.Client, func(), error) {
			if reached++; reached == 2 {
				return nil, nil, ErrNoActive // an election, just as a token is to be revoked
			}
			return v.Client(""), func() {}, nil
		}}
	}
	var token string
	boom := errors.New("boom")
	err := access(withShares(v.Keys.KeysB64)).use(t.Context(), func(_ context.Context, root *api.Client) error {
		token = root.Token()
		self, err := root.Auth().Token().LookupSelf()
		if err != nil {
			t.Fatal(err)
		}
		ttl, _ := self.TokenTTL()
		if ttl <= 0 || ttl > rootTTL {
			t.Errorf("the TTL is %s, want a token that expires within %s", ttl, rootTTL)
		}
		if self.Data["orphan"] != true {
			t.Errorf("orphan is %v, want true", self.Data["orphan"])
		}
		if _, err := root.Sys().ListAudit(); err != nil {
			t.Errorf("it is not a root token: %v", err)
		}
		return boom
	})
	if !errors.Is(err, boom) || v.Alive(token) {
		t.Errorf("error %v, the token is alive: %t; want it revoked although the work failed", err, v.Alive(token))
	}
	if n := testvault.RootTokens(t, v.Root()); n != 1 {
		t.Errorf("%d live root tokens, want the first one only", n)
	}

	unused := func(context.Context, *api.Client) error { t.Error("called without a root token"); return nil }
	if err := access(withShares(v.Keys.KeysB64[:2])).use(t.Context(), unused); !errors.Is(err, ErrNoPrivilege) || !errors.Is(err, ceremony.ErrShares) {
		t.Errorf("too few shares: error %v", err)
	}
}

// answering returns clients of a fake Vault that serves these bodies by path, and denies all other requests.
func answering(t *testing.T, bodies map[string]string) (to reach, asked *[]string) {
	t.Helper()
	asked = &[]string{}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		*asked = append(*asked, r.Header.Get("X-Vault-Token")+" "+r.URL.Path)
		body, ok := bodies[r.URL.Path]
		if !ok {
			w.WriteHeader(http.StatusForbidden)
			body = `{"errors":["permission denied"]}`
		}
		_, _ = w.Write([]byte(body))
	}))
	t.Cleanup(server.Close)
	return func(context.Context) (*api.Client, func(), error) {
		client, err := api.NewClient(&api.Config{Address: server.URL})
		return client, func() {}, err
	}, asked
}

func TestAdminTokenIsUsedDirectly(t *testing.T) {
	to, asked := answering(t, map[string]string{"/v1/auth/token/lookup-self": `{"data":{"accessor":"a"}}`})
	err := withUserToken(t.Context(), to, []byte("hvs.admin"), func(ctx context.Context, c *api.Client) error {
		_, err := c.Auth().Token().LookupSelfWithContext(ctx)
		return err
	})
	if want := []string{"hvs.admin /v1/auth/token/lookup-self"}; err != nil || !slices.Equal(*asked, want) {
		t.Errorf("error %v, requests %v, want %v: no token created or revoked", err, *asked, want)
	}
	err = withUserToken(t.Context(), to, []byte("hvs.weak"), func(ctx context.Context, c *api.Client) error {
		_, err := c.Sys().ListAuditWithContext(ctx)
		return err
	})
	if !errors.Is(err, ErrNoPrivilege) {
		t.Errorf("a token without admin permissions: %v", err)
	}
	boom := errors.New("boom")
	if err := withUserToken(t.Context(), to, nil, func(context.Context, *api.Client) error { return boom }); !errors.Is(err, boom) || errors.Is(err, ErrNoPrivilege) {
		t.Errorf("another error: %v", err)
	}
}

func TestKeysAreNotSentToARawAuditDevice(t *testing.T) {
	to, asked := answering(t, map[string]string{"/v1/sys/audit": `{"data":{"raw/":{"options":{"log_raw":"true"}}}}`})
	err := rootAccess{reach: to, lister: []byte("hvs.provisioner")}.use(t.Context(), nil)
	if !errors.Is(err, ErrRawAudit) || len(*asked) != 1 {
		t.Errorf("error %v after the requests %q, want a refusal after the first", err, *asked)
	}
}

func TestKeysAreNotSentIfTheAuditDevicesAreHidden(t *testing.T) {
	to, asked := answering(t, nil)
	err := rootAccess{reach: to, lister: []byte("hvs.narrow")}.use(t.Context(), nil)
	if !errors.Is(err, ErrNoPrivilege) || len(*asked) != 1 {
		t.Errorf("error %v after the requests %q, want a refusal after the first", err, *asked)
	}
}

func TestGrants(t *testing.T) {
	for have, want := range map[string]error{
		`["root"]`: nil, `["update","sudo","read"]`: nil,
		`["update"]`: ErrNoPrivilege, `["deny"]`: ErrNoPrivilege,
	} {
		to, _ := answering(t, map[string]string{"/v1/sys/capabilities-self": `{"data":{"sys/audit/file":` + have + `}}`})
		client, _, err := to(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if err := Grants(t.Context(), client, "sys/audit/file", "update", "sudo"); !errors.Is(err, want) {
			t.Errorf("with %s: %v, want %v", have, err, want)
		}
	}
}

func TestWithRootWithoutCustody(t *testing.T) {
	for name, target := range map[string]*Target{
		"no custody":     {CustodyReason: "there is none"},
		"custody denies": {CustodyPrefix: "vault", Custody: readOnlyStore{err: custody.ErrDenied}},
	} {
		if err := target.WithRoot(t.Context(), nil); !errors.Is(err, ErrNoPrivilege) {
			t.Errorf("%s: error %v", name, err)
		}
	}
}

func TestStarter(t *testing.T) {
	for name, c := range map[string]struct {
		store readOnlyStore
		want  string
		fails bool
	}{
		"there":     {withShares(nil).Custody.(readOnlyStore), "hvs.handover", false},
		"not there": {readOnlyStore{}, "", false},
		"denied":    {readOnlyStore{err: custody.ErrDenied}, "", false},
		"down":      {readOnlyStore{err: custody.ErrUnavailable}, "", true},
	} {
		got, err := (&Target{CustodyPrefix: "vault", Custody: c.store}).starter(t.Context())
		if string(got) != c.want || (err != nil) != c.fails {
			t.Errorf("%s: %q, error %v", name, got, err)
		}
	}
}
