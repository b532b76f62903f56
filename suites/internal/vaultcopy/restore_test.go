package vaultcopy

import (
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/testkit/testvault"
)

// restoreAndCompare takes a snapshot, restores it into a new copy, and fails the test if the copy differs.
func restoreAndCompare(t *testing.T, o *original, l launch) *raftCopy {
	t.Helper()
	p, err := o.takeSnapshot(t.Context(), time.Hour)
	must(t, err)
	r := &session{original: o, past: p}
	defer r.closeSnapshot()
	for _, part := range order {
		if len(p.has.has[part]) == 0 {
			t.Errorf("the original has no %s: %v", part, p.has.unread[part])
		}
	}
	l.count = o.copySize()
	l.edit = func(config string) string {
		files := map[string]string{"config": config}
		must(t, addSettings(files, allowRootGeneration))
		must(t, setTimeouts(files))
		return files["config"]
	}
	c := l.use(t, func(c *raftCopy) error {
		_, err := c.restore(t.Context(), o, p)
		if err != nil || l.count == 1 {
			return err
		}
		outage, err := c.stepDown(t.Context(), p.token)
		if err == nil && outage <= 0 {
			t.Errorf("got an outage of %s, want a measurement", outage)
		}
		return err
	})
	var trial Trial
	must(t, r.compare(t.Context(), c, &trial))
	if len(trial.Refused) > 0 {
		t.Errorf("the copy of a healthy Vault differs: %v", trial.Refused)
	}
	admin, err := r.adminAccess(t.Context(), c)
	must(t, err)
	if admin.notRoot != nil {
		t.Errorf("cannot generate a root token in the copy: %v", admin.notRoot)
	}
	return c
}

func TestACopyOfAHealthyVaultComparesEqual(t *testing.T) {
	t.Parallel()
	o, _ := startOriginal(t, launch{binary: *oldVault})
	restoreAndCompare(t, o, launch{binary: *newVault})
}

func TestASealedCopyIsUnsealedAfterItsClusterPortIsFree(t *testing.T) {
	t.Parallel()
	server := testvault.NewHost(t).Server("vault")
	server.Plaintext = true
	server.Configure("")
	server.Start("VAULT_RAFT_AUTOPILOT_DISABLE=true") // see errDeadlock
	vault := server.Initialize()
	must(t, server.Client(vault.Keys.RootToken).Sys().Seal())
	var keys [][]byte
	for _, key := range vault.Keys.KeysB64 {
		keys = append(keys, []byte(key))
	}

	server.CloseClusterPortLate()
	c := &raftCopy{servers: &processes{}, names: []string{server.Listen}}
	must(t, c.reopen(t.Context(), keys))

	connection, err := net.Dial("tcp", server.ClusterAddr)
	if err != nil {
		t.Fatalf("Vault has no cluster listener: %v", err)
	}
	must(t, connection.Close())
}

func TestALostConnectionIsNotARefusal(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		handler         http.HandlerFunc
		exited, refused bool
	}{
		"Vault rejects the key": {handler: func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "{}", http.StatusBadRequest) }, refused: true},
		"Vault exits":           {handler: func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }, exited: true, refused: true},
		"the connection breaks": {handler: func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }},
	} {
		server := httptest.NewServer(c.handler)
		defer server.Close()
		address, done := server.Listener.Addr().String(), make(chan struct{})
		if c.exited {
			close(done)
		}
		copied := &raftCopy{servers: &processes{done: map[string]<-chan struct{}{address: done}}}
		err := copied.open(t.Context(), address, [][]byte{[]byte("key")})
		if refused := (*refusal)(nil); err == nil || errors.As(err, &refused) != c.refused {
			t.Errorf("%s: got %v, want an error with refused=%t", name, err, c.refused)
		}
	}
}
