//go:build e2e

package e2e

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/deploy/images"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/kindenv"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/shape"
	"github.com/vaultproof/vaultproof/suites/internal/vaultcopy"
)

const anyPolicy = `path "none" { capabilities = ["read"] }`

// newVersion returns the stack's version of Vault, and its image. Every node has it, whatever the source of images.
func newVersion(t *testing.T) (version, image string) {
	t.Helper()
	version = runningVersion(t, find(t))
	return version, kindenv.LoadVault(t, version)
}

// deploy runs the chart's defaults on the previous release line, without TLS, until the test ends.
func deploy(t *testing.T, s shape.Shape) (*shape.Vault, *target.Target) {
	t.Helper()
	config := harness.Config(t)
	s.Image, s.Storage = kindenv.LoadVault(t, images.PortableVault), shape.Raft
	deployed, err := shape.New(config, s)
	harness.Must(t, err)
	harness.Cleanup(t, deployed.Remove)
	harness.Must(t, deployed.Deploy(t.Context()))

	dir := t.TempDir()
	files := map[string]string{"token": deployed.Token, "target.yaml": "namespace: " + deployed.Namespace() + "\ntokenFile: token"}
	if len(deployed.Keys) > 0 {
		files["keys"], files["target.yaml"] = strings.Join(deployed.Keys, "\n"), files["target.yaml"]+"\nsharesFile: keys"
	}
	for name, content := range files {
		harness.Must(t, os.WriteFile(filepath.Join(dir, name), []byte(content+"\n"), 0o600))
	}
	vault, err := target.Find(t.Context(), config, target.Options{File: filepath.Join(dir, "target.yaml")})
	harness.Must(t, err)
	return deployed, vault
}

// requireGo runs a rehearsal that must end with GO.
func requireGo(t *testing.T, vault *target.Target, opts vaultcopy.Options) *vaultcopy.Result {
	t.Helper()
	opts.Timeout = 20 * time.Minute
	began := time.Now()
	result, err := vaultcopy.Run(t.Context(), vault, opts)
	harness.Must(t, err)
	t.Logf("the rehearsal took %s", time.Since(began).Round(time.Second))
	if result.Report().Answer() != report.Go {
		harness.Must(t, report.Summary(t.Output(), result.Report()))
		t.Fatalf("got %s, want go", result.Report().Answer())
	}
	return result
}

func TestADrillWithAWSKMS(t *testing.T) {
	archive, err := shape.BuildKMS(t.Context(), t.TempDir())
	harness.Must(t, err)
	harness.Must(t, kindenv.Nodes(t).LoadImageArchive(t.Context(), archive))
	_, vault := deploy(t, shape.Shape{Name: "rehearse-awskms", Replicas: 1, Unsealer: shape.AWSKMS})
	result := requireGo(t, vault, vaultcopy.Options{Snapshot: kindenv.SaveSnapshot(t, vault), AllowSealAccess: true})
	if !result.Drill || result.Back.Open <= 0 || result.Backup.Taken.IsZero() || result.Compared["policies"] == 0 {
		t.Errorf("got %+v, want a drill with the snapshot's age and the recovery time", result)
	}
}

func TestAnUpgradeFromABackupWithAnUnsealScript(t *testing.T) {
	version, image := newVersion(t)
	deployed, vault := deploy(t, shape.Shape{Name: "rehearse-script", Replicas: 3, Unsealer: shape.PostStart})
	t.Run("backup", func(t *testing.T) { upgradeFromABackup(t, vault, version, image) })
	t.Run("gate", func(t *testing.T) { gateAPullRequest(t, deployed, vault, version, image) })
}

func upgradeFromABackup(t *testing.T, vault *target.Target, version, image string) {
	path := kindenv.SaveSnapshot(t, vault)
	// A change after the backup is not a loss.
	harness.Must(t, vault.WithRoot(t.Context(), func(ctx context.Context, root *api.Client) error {
		return root.Sys().PutPolicyWithContext(ctx, "later", anyPolicy)
	}))
	result := requireGo(t, vault, vaultcopy.Options{To: image, Snapshot: path})
	if result.Drill || result.To != version {
		t.Errorf("got %+v, want an upgrade to %s", result, version)
	}
	if result.Back.Open <= 0 {
		t.Errorf("got %+v, want the duration of a rollback to %s", result.Back, images.PortableVault)
	}
}
