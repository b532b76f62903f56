package drill

import (
	"os"
	"path/filepath"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/bootstrap/internal/kms"
	"github.com/vaultproof/vaultproof/fixtures/realvault"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager/secretmanagertest"
	"github.com/vaultproof/vaultproof/pkg/testkit/testnet"
)

// releasedKMS contains what the packages of release 86b15dfc stored for a temporary Vault with a Cloud KMS seal: a
// snapshot with its drill result, and the test server's database with the secrets and the key. After the snapshot, the
// key was rotated twice, and its second version was disabled. The key protects nothing but that snapshot.
const releasedKMS = "testdata/86b15dfc/kms"

// releasedKMSScene runs the key store on the released database, and copies the released snapshots.
func releasedKMSScene(t *testing.T) *scene {
	t.Helper()
	env := realvault.New(t)
	s := &scene{Environment: env, Custody: env.Custody()}
	database, err := os.ReadFile(filepath.Join(releasedKMS, "secrets.db"))
	must(t, err)
	server := s.Harness
	server.Stop()
	must(t, os.WriteFile(filepath.Join(server.Dir(), "secrets.db"), database, 0o600))
	server.Restart()
	// The database trusts the tokens of the cluster that the release simulated.
	must(t, server.Admin.SetJWKS(t.Context(), server.JWKS()))
	s.copySnapshots(t, releasedKMS)
	return s
}

func TestReleasedSnapshotWithCloudKMSIsRestored(t *testing.T) {
	testnet.Isolated(t, func(t *testing.T) {
		s := releasedKMSScene(t)
		config := s.Config("vault", "vault")
		config.CAFile = filepath.Join(s.Harness.Dir(), "ca.crt")
		key, err := kms.Dial(t.Context(), config, secretmanagertest.SealKey)
		must(t, err)
		defer key.Close()
		disabled := secretmanager.KeyVersionName(secretmanagertest.SealKey, 2)
		NewWithT(t).Expect(key.Disabled(t.Context())).To(ConsistOf(disabled))
		readSecrets(t, s.Ring)

		d := s.drill()
		d.key = key
		s.restoreSnapshot(t, d, "86b15dfc")
	})
}
