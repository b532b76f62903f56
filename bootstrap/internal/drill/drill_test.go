package drill

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/bootstrap/objectstore"
	"github.com/vaultproof/vaultproof/bootstrap/snapshot"
	"github.com/vaultproof/vaultproof/fixtures/realvault"
	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

var must = testutil.Must

// scene is a real Vault with its keys in a real key store, and a snapshot of it in a directory.
type scene struct {
	*realvault.Environment
	*realvault.Custody
	store   objectstore.Store
	cluster string
	taken   snapshot.Taken
	root    []byte
	log     testutil.Buffer
}

func newScene(t *testing.T, fill func(*api.Client)) *scene {
	t.Helper()
	env := realvault.New(t)
	s := &scene{Environment: env, Custody: env.Custody()}
	source := env.Server("source")
	source.Configure("")
	source.Start()
	defer source.Kill()
	own, err := vault.New(source.URL(), s.Path("ca.crt"), "localhost")
	must(t, err)
	real := &trial{Client: own}
	manualKeys, err := own.Init(t.Context(), 5, 3)
	must(t, err)
	must(t, s.Ring.Keep(t.Context(), manualKeys))
	s.root = bytes.Clone(manualKeys.Root)
	for _, share := range manualKeys.Shares[:3] {
		_, err := own.Submit(t.Context(), share)
		must(t, err)
	}
	must(t, real.await(t.Context(), own.Active))
	client, err := own.As(s.root)
	must(t, err)
	fill(client)
	s.cluster, err = own.Cluster(t.Context())
	must(t, err)
	must(t, os.Mkdir(s.Path("snapshots"), 0o700))
	s.store, err = objectstore.Open(objectstore.Options{URL: "file://" + s.Path("snapshots")})
	must(t, err)
	taker := snapshot.New(snapshot.Options{Source: snapshot.Of(own), Tokens: snapshot.CustodyToken{Ring: s.Ring, Secret: s.Ring.Root()},
		Store: s.store, Every: time.Hour, Keep: 5, Log: slog.New(slog.DiscardHandler)})
	s.taken, err = taker.Take(t.Context())
	must(t, err)
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("log of the drills:\n%s", s.log.String())
		}
	})
	return s
}

// withoutAutopilot returns a wrapper of Vault, because a drill does not pass on its environment.
func (s *scene) withoutAutopilot() string {
	script, err := filepath.Abs("testdata/without-autopilot")
	must(s.T, err)
	link := filepath.Join(s.T.TempDir(), "vault")
	must(s.T, errors.Join(os.Symlink(script, link), os.Symlink(testprogram.Vault(s.T), link+".real")))
	return link
}

// drill returns a drill for the newest snapshot.
func (s *scene) drill() *drill {
	return &drill{store: s.store, ring: s.Ring, threshold: 3, between: 24 * time.Hour, program: s.withoutAutopilot(), dir: s.Path("drill"),
		timeout: 3 * time.Minute, log: slog.New(slog.NewJSONHandler(&s.log, nil))}
}

func (s *scene) outcome(t *testing.T) snapshot.Drill {
	t.Helper()
	d, err := snapshot.ReadDrill(t.Context(), s.store, s.cluster)
	must(t, err)
	return d
}

// database is a fake database that counts connections and closes them.
func database(t *testing.T) (address string, connections *atomic.Int32) {
	t.Helper()
	connections = &atomic.Int32{}
	return testutil.Serve(t, func(net.Conn) { connections.Add(1) }), connections
}

// The restored copy has the real database credentials, and would revoke live leases if it could connect.
func TestRestoredVaultReachesNoDatabase(t *testing.T) {
	t.Parallel()
	address, connections := database(t)
	query := func(c *api.Client) error {
		_, err := c.Logical().Read("database/creds/app")
		return err
	}
	audit := filepath.Join(t.TempDir(), "audit")
	s := newScene(t, func(c *api.Client) {
		// The stack's audit devices. The drill lacks the directory of the first.
		must(t, os.Mkdir(audit, 0o700))
		for name, path := range map[string]string{"file": filepath.Join(audit, "audit.log"), "log": "stdout"} {
			must(t, c.Sys().EnableAuditWithOptions(name, &api.EnableAuditOptions{Type: "file", Options: map[string]string{"file_path": path}}))
		}
		must(t, c.Sys().Mount("database", &api.MountInput{Type: "database"}))
		_, err := c.Logical().Write("database/config/live", map[string]any{"plugin_name": "postgresql-database-plugin", "allowed_roles": "*",
			"verify_connection": false, "connection_url": "postgresql://{{username}}:{{password}}@" + address + "/live?sslmode=disable", "username": "vault", "password": "hunter22"})
		must(t, err)
		_, err = c.Logical().Write("database/roles/app", map[string]any{"db_name": "live", "creation_statements": "SELECT 1"})
		must(t, err)
		if err := query(c); err == nil || connections.Load() == 0 {
			t.Fatalf("the real Vault did not connect to the database (error %v), so the test can prove nothing", err)
		}
	})
	must(t, os.RemoveAll(audit))
	must(t, os.WriteFile(audit, nil, 0o600))
	connections.Store(0)
	d, requested := s.drill(), false
	d.restored = func(v *vault.Client) {
		requested = true
		c, err := v.As(s.root)
		must(t, err)
		if err := query(c); err == nil || !strings.Contains(err.Error(), "operation not permitted") {
			t.Errorf("the restored Vault tried to connect: error %v, want that it is not permitted", err)
		}
	}
	must(t, d.run(t.Context()))
	if n := connections.Load(); n != 0 || !requested {
		t.Errorf("%d connections came out of the restored Vault, connection requested: %t", n, requested)
	}
	got := s.outcome(t)
	if got.Snapshot != s.taken.Name || got.Restored != s.taken.Name || got.Error != "" || got.Seconds <= 0 || time.Since(got.At) > time.Hour {
		t.Errorf("the outcome is %+v, want %s restored", got, s.taken.Name)
	}
	t.Logf("restored in %.1f s", got.Seconds)
	if _, err := os.Stat(d.dir); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the created object still exists: error %v", err)
	}

	// The next drill is not due for a day.
	must(t, s.drill().run(t.Context()))
	if again := s.outcome(t); again != got {
		t.Errorf("a second drill was made at once: %+v", again)
	}
}

// A snapshot that does not restore is recorded; unrelated failures are not.
func TestRestoreFailures(t *testing.T) {
	t.Parallel()
	s := newScene(t, func(*api.Client) {})
	proven := snapshot.Drill{Snapshot: s.taken.Name, At: time.Now().Add(-48 * time.Hour).UTC(), Restored: s.taken.Name}
	reset := func(t *testing.T) {
		t.Helper()
		must(t, proven.Write(t.Context(), s.store))
	}

	t.Run("no Vault", func(t *testing.T) {
		reset(t)
		d := s.drill()
		d.program = filepath.Join(d.dir, "none")
		if err := d.run(t.Context()); !errors.Is(err, errUntried) || s.outcome(t) != proven {
			t.Errorf("error %v, outcome %+v; want that it was not tried", err, s.outcome(t))
		}
	})
	t.Run("shares of another Vault", func(t *testing.T) {
		reset(t)
		d := s.drill()
		d.ring = &keys.Ring{Store: s.Operator(), Prefix: "vault-other", Shares: 5}
		source, err := s.Ring.Get(t.Context(), s.Ring.Share(0))
		must(t, err)
		for i := range 5 {
			other := bytes.Clone(source)
			other[0], other[1] = 'A'+byte(i), 'B'
			must(t, d.ring.Put(t.Context(), d.ring.Share(i), other))
		}
		if err := d.run(t.Context()); err == nil || errors.Is(err, errUntried) {
			t.Errorf("error %v, want that the snapshot does not restore", err)
		}
		if got := s.outcome(t); !strings.Contains(got.Error, "unsealing the restored Vault") || got.Restored != s.taken.Name {
			t.Errorf("the outcome is %+v, want the reason and the last restored snapshot", got)
		}
	})
	t.Run("too few shares", func(t *testing.T) {
		reset(t)
		d := s.drill()
		d.ring = &keys.Ring{Store: s.Operator(), Prefix: "vault-none", Shares: 5}
		if err := d.run(t.Context()); err == nil || !strings.Contains(s.outcome(t).Error, "too few unseal keys") {
			t.Errorf("error %v, outcome %+v; want that there are too few shares", err, s.outcome(t))
		}
	})
	t.Run("torn", func(t *testing.T) {
		reset(t)
		r, err := s.store.Get(t.Context(), s.taken.Name)
		must(t, err)
		raw, err := io.ReadAll(r)
		must(t, err)
		must(t, r.Close())
		torn := snapshot.Name(time.Now().Add(time.Minute), 99, s.cluster)
		must(t, s.store.Put(t.Context(), torn, bytes.NewReader(raw[:len(raw)/2])))
		defer s.store.Delete(t.Context(), torn)
		if err := s.drill().run(t.Context()); !errors.Is(err, snapshot.ErrBad) {
			t.Errorf("error %v, want it to report an incomplete snapshot", err)
		}
		if got := s.outcome(t); got.Snapshot != torn || got.Error == "" || got.Restored != s.taken.Name {
			t.Errorf("the outcome is %+v, want that %s does not restore", got, torn)
		}
	})
	// Another cluster has a newer snapshot in the same location. One of our keys is wrong, which the sidecar tolerates.
	t.Run("of another cluster", func(t *testing.T) {
		reset(t)
		r, err := s.store.Get(t.Context(), s.taken.Name)
		must(t, err)
		defer r.Close()
		must(t, s.store.Put(t.Context(), snapshot.Name(time.Now().Add(time.Minute), 99, "ffffffff-0000"), io.MultiReader(strings.NewReader("x"), r)))
		d := s.drill()
		d.between = time.Second
		must(t, d.ring.Put(t.Context(), d.ring.Share(0), []byte("a bad paste")))
		must(t, d.run(t.Context()))
		if got := s.outcome(t); got.Snapshot != s.taken.Name || got.Error != "" || !got.At.After(proven.At) {
			t.Errorf("the outcome is %+v, want this cluster's snapshot restored", got)
		}
	})
	t.Run("the original of a restored Vault, whose snapshot is newer", func(t *testing.T) {
		reset(t)
		r, err := s.store.Get(t.Context(), s.taken.Name)
		must(t, err)
		defer r.Close()
		newer := snapshot.Name(time.Now().Add(2*time.Minute), 99, snapshot.Series(s.cluster, "vault@0a1b2c3d", nil))
		must(t, s.store.Put(t.Context(), newer, r))
		defer s.store.Delete(t.Context(), newer)
		must(t, snapshot.Drill{Snapshot: newer, At: time.Now()}.Write(t.Context(), s.store))
		must(t, s.drill().run(t.Context()))
		if got := s.outcome(t); !got.At.After(proven.At) {
			t.Errorf("the outcome is %+v, want a new drill", got)
		}
		if _, err := s.Operator().Inspect(t.Context(), s.Ring.ClaimID()); !errors.Is(err, custody.ErrNotFound) {
			t.Errorf("a drill wrote a claim: %v", err)
		}
	})
	t.Run("only snapshots of other clusters", func(t *testing.T) {
		reset(t)
		d := s.drill()
		d.ring = &keys.Ring{Store: s.Operator(), Prefix: "vault-none", Shares: 5}
		if err := d.run(t.Context()); !errors.Is(err, errUntried) || !strings.Contains(err.Error(), "vault-none-unseal-share-0") {
			t.Errorf("error %v, want that it was not tried, and which shares are missing", err)
		}
		other, err := snapshot.ReadDrill(t.Context(), s.store, "ffffffff-0000")
		must(t, err)
		if s.outcome(t) != proven || other != (snapshot.Drill{}) {
			t.Errorf("the outcomes are %+v and %+v, want them unchanged", s.outcome(t), other)
		}
	})
}
