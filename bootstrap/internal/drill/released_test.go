package drill

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/vaultproof/vaultproof/bootstrap/internal/storage"
	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/bootstrap/objectstore"
	"github.com/vaultproof/vaultproof/bootstrap/snapshot"
	"github.com/vaultproof/vaultproof/fixtures/realvault"
)

// forEachRelease runs a test with each directory of testdata that is named after a release. It contains what the
// packages of that release stored for a temporary Vault: every version of every secret in the key store, a snapshot
// with its drill result, and marker files. The keys protect nothing but that snapshot.
func forEachRelease(t *testing.T, test func(t *testing.T, released string)) {
	for _, release := range []string{"994a0ac", "632afa0", "1455cd5", "2a22b93b", "f58192fb", "86b15dfc"} {
		t.Run(release, func(t *testing.T) { test(t, filepath.Join("testdata", release)) })
	}
}

// releasedScene loads the released secrets into a key store, and copies the released snapshots.
func releasedScene(t *testing.T, released string) *scene {
	t.Helper()
	env := realvault.New(t)
	s := &scene{Environment: env, Custody: env.Custody()}
	text, err := os.ReadFile(filepath.Join(released, "secrets.json"))
	must(t, err)
	var secrets map[string][][]byte
	must(t, json.Unmarshal(text, &secrets))
	for id, versions := range secrets {
		must(t, s.Store.Create(t.Context(), id))
		for _, payload := range versions {
			_, err := s.Store.Add(t.Context(), id, payload)
			must(t, err)
		}
	}
	s.copySnapshots(t, released)
	return s
}

func (s *scene) copySnapshots(t *testing.T, released string) {
	t.Helper()
	must(t, os.CopyFS(s.Path("snapshots"), os.DirFS(filepath.Join(released, "snapshots"))))
	store, err := objectstore.Open(objectstore.Options{URL: "file://" + s.Path("snapshots")})
	must(t, err)
	s.store = store
}

func TestReleasedSecretsAreRead(t *testing.T) {
	forEachRelease(t, func(t *testing.T, released string) { readSecrets(t, releasedScene(t, released).Ring) })
}

func readSecrets(t *testing.T, ring *keys.Ring) {
	claim, err := ring.ReadClaim(t.Context())
	if err != nil || claim.Holder != keys.Holder("vault-0", "vault", "68fe6986") || claim.Phase != keys.Stored || claim.At.IsZero() {
		t.Errorf("the claim is %+v (%v), want that vault-0 has stored the keys", claim, err)
	}
	inventory, err := ring.Inventory(t.Context())
	if want := (keys.Inventory{Shares: 5, Root: true, Live: 6}); err != nil || inventory != want {
		t.Errorf("the inventory is %+v (%v), want %+v", inventory, err, want)
	}
	for _, id := range []string{ring.ProofID(), ring.Provisioner(), ring.Handover(), ring.Snapshot()} {
		if err := ring.Readable(t.Context(), id); err != nil {
			t.Error(err)
		}
	}
}

func TestReleasedSnapshotIsRestored(t *testing.T) {
	forEachRelease(t, func(t *testing.T, released string) {
		s := releasedScene(t, released)
		s.restoreSnapshot(t, s.drill(), filepath.Base(released))
	})
}

// restoreSnapshot runs the drill, and requires that the restored Vault has the value that the release wrote.
func (s *scene) restoreSnapshot(t *testing.T, d *drill, release string) {
	newest, err := snapshot.Newest(t.Context(), s.store)
	must(t, err)
	s.cluster = newest[0].Cluster
	name, before := newest[0].Name, s.outcome(t)
	if before.Snapshot != name || before.Restored != name || before.Error != "" || before.Seconds <= 0 || before.At.IsZero() {
		t.Errorf("the released drill result is %+v, want %s restored", before, name)
	}

	// Without a result, a drill is due whatever the date is.
	must(t, s.store.Delete(t.Context(), "drill-"+s.cluster+".json"))
	read := false
	d.restored = func(v *vault.Client) {
		client, err := v.As([]byte(s.Secret(t, s.Ring.Root())))
		must(t, err)
		secret, err := client.Logical().Read("kv/release")
		must(t, err)
		read = secret != nil && secret.Data["commit"] == release
	}
	must(t, d.run(t.Context()))
	if after := s.outcome(t); !read || after.Restored != name {
		t.Errorf("the drill result is %+v, and the stored value was read: %t\n%s", after, read, s.log.String())
	}
}

func TestReleasedMarkersAreRead(t *testing.T) { forEachRelease(t, readMarkers) }

func readMarkers(t *testing.T, released string) {
	for purpose, want := range map[storage.Purpose]struct{ loaded, rebuild bool }{
		storage.Init:    {rebuild: true},
		storage.Restore: {loaded: true},
	} {
		dir, err := storage.Open(filepath.Join(released, "markers", string(purpose)))
		must(t, err)
		fresh, found, err := dir.Fresh()
		if err != nil || !found || fresh.Purpose != purpose || fresh.Loaded != want.loaded || fresh.Claim == "" || fresh.At.IsZero() {
			t.Errorf("%s: the marker is %+v (found: %t, error: %v)", purpose, fresh, found, err)
		}
		if rebuild, err := dir.RebuildAsked(); err != nil || rebuild != want.rebuild {
			t.Errorf("%s: a rebuild is requested: %t (%v), want %t", purpose, rebuild, err, want.rebuild)
		}
	}
}

// In the key store of f58192fb, two deployments were restored from the Vault, and the second one was removed again.
func TestReleasedClaimListsRestoredDeployments(t *testing.T) {
	history, err := releasedScene(t, "testdata/f58192fb").Ring.ReadHistory(t.Context())
	must(t, err)
	_, others := history.Users(keys.DeploymentOf(keys.Holder("vault-0", "vault", "68fe6986")))
	if len(others) != 1 || others[0].Holder != keys.Holder("vault-0", "restored", "0a1b2c3d") {
		t.Errorf("the other users of the keys are %+v, want the deployment in namespace restored", others)
	}
}
