package drill

import (
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/bootstrap/internal/kms"
	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
	"github.com/vaultproof/vaultproof/bootstrap/objectstore"
	"github.com/vaultproof/vaultproof/bootstrap/snapshot"
	"github.com/vaultproof/vaultproof/fixtures/realvault"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager/secretmanagertest"
	"github.com/vaultproof/vaultproof/pkg/testkit/testnet"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func TestDrillWithCloudKMS(t *testing.T) {
	testnet.Isolated(t, func(t *testing.T) {
		env := realvault.New(t)
		s := &scene{Environment: env, Custody: env.Custody()}
		key, err := kms.Dial(t.Context(), s.PrepareSeal(), secretmanagertest.SealKey)
		must(t, err)
		defer key.Close()
		address, connections := database(t)
		query := s.snapshotWithCloudKMS(t, address)
		if connections.Swap(0) == 0 {
			t.Fatal("the real Vault did not connect to the database, so the test can prove nothing")
		}
		d := s.drill()
		d.key, d.between = key, 0

		testutil.WantError(t, "a Shamir drill", s.drill().run(t.Context()), "cannot restore")

		s.ApplyKey(secretmanager.Key{Name: secretmanagertest.SealKey, Versions: 2, Disabled: []int{1}})
		version := secretmanager.KeyVersionName(secretmanagertest.SealKey, 1)
		testutil.WantError(t, "a disabled version", d.run(t.Context()), version)
		failed := s.outcome(t)
		if !strings.Contains(failed.Error, version) {
			t.Errorf("the recorded result %+v does not name %s", failed, version)
		}

		deadline := time.Date(2030, 1, 2, 3, 4, 5, 0, time.UTC)
		s.ApplyKey(secretmanager.Key{Name: secretmanagertest.SealKey, DestroyAt: map[int]time.Time{1: deadline}})
		for _, want := range []string{"2030-01-02T03:04:05Z", "versions restore 1 --key=key", "versions enable 1 --key=key"} {
			testutil.WantError(t, "a version that is scheduled for destruction", d.verify(t.Context(), s.taken.Name), want)
		}

		s.ApplyKey(secretmanager.Key{Name: secretmanagertest.SealKey})
		s.Fault(secretmanager.Fault{Mode: secretmanager.FaultUnavailable, KMS: true})
		testutil.WantError(t, "an outage", d.run(t.Context()), errUntried.Error())
		if s.outcome(t) != failed {
			t.Errorf("an outage of Cloud KMS was recorded as the snapshot's result: %+v", s.outcome(t))
		}

		s.Heal()
		requested := false
		d.restored = func(restored *vault.Client) { requested = query(restored) != nil }
		must(t, d.run(t.Context()))
		if s.outcome(t).Restored != s.taken.Name {
			t.Errorf("the snapshot from before the rotation did not restore: %+v", s.outcome(t))
		}
		if n := connections.Load(); n != 0 || !requested {
			t.Errorf("the restored Vault opened %d connections to the database; its request failed: %t", n, requested)
		}
	})
}

// snapshotWithCloudKMS takes the scene's snapshot. It returns a request that makes a Vault connect to the database.
func (s *scene) snapshotWithCloudKMS(t *testing.T, database string) (query func(*vault.Client) error) {
	t.Helper()
	source := s.Environment.Server("source")
	source.Configure(secretmanagertest.SealStanza)
	source.Start(s.SealEnv("vault", "vault")...)
	defer source.Kill()
	own, err := vault.New(source.URL(), s.Path("ca.crt"), "localhost")
	must(t, err)
	keys, err := own.InitAutoUnseal(t.Context(), 5, 3)
	must(t, err)
	must(t, s.Ring.Put(t.Context(), s.Ring.Root(), keys.Root))
	testutil.Eventually(t, "Vault becomes active", source.Active)
	client := source.Client(string(keys.Root))
	must(t, client.Sys().Mount("database", &api.MountInput{Type: "database"}))
	query = func(v *vault.Client) error {
		client, err := v.As(keys.Root)
		must(t, err)
		_, err = client.Logical().Write("database/config/live", map[string]any{
			"plugin_name": "postgresql-database-plugin", "connection_url": "postgresql://vault@" + database + "/live?sslmode=disable",
		})
		return err
	}
	_ = query(own) // the fake database closes the connection
	s.cluster, err = own.Cluster(t.Context())
	must(t, err)
	must(t, os.Mkdir(s.Path("snapshots"), 0o700))
	s.store, err = objectstore.Open(objectstore.Options{URL: "file://" + s.Path("snapshots")})
	must(t, err)
	s.taken, err = snapshot.New(snapshot.Options{
		Source: snapshot.Of(own), Tokens: snapshot.CustodyToken{Ring: s.Ring, Secret: s.Ring.Root()},
		Store: s.store, Every: time.Hour, Keep: 5, Log: slog.New(slog.DiscardHandler),
	}).Take(t.Context())
	must(t, err)
	return query
}
