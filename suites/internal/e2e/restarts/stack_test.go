//go:build e2e

package e2e

import (
	"context"
	"os"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/util/version"

	"github.com/vaultproof/vaultproof/deploy/images"
	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/fixtures/environment"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/kindenv"
)

// kindStack is the stack of `make up`, whose version the test changes.
type kindStack struct {
	*scene
	mode images.Mode
	// defaultVersion is the version that a new stack gets on this machine.
	defaultVersion string
	// deployed is the version that the test last deployed.
	deployed string
}

// newKindStack creates the kind cluster unless it exists, and locks it until the test ends.
func newKindStack(ctx context.Context, t *testing.T) *kindStack {
	t.Helper()
	if err := images.CheckVaultVersion(*older); err != nil {
		t.Fatalf("invalid --from: %v", err)
	}
	k := &kindStack{mode: kindenv.Mode(t)}
	env := k.environment(t, "")
	unlock, err := env.Lock(ctx)
	harness.Must(t, err)
	t.Cleanup(unlock)
	kind, set, err := env.Cluster(ctx)
	harness.Must(t, err)
	k.defaultVersion = set.Vault.Version
	if !isOlder(*older, k.defaultVersion) {
		t.Fatalf("Vault %s is not older than this machine's default, %s: set --from to an older version", *older, k.defaultVersion)
	}
	k.scene = newScene(ctx, t, kind.GetKubeconfig())
	return k
}

func isOlder(one, other string) bool {
	return version.MustParseGeneric(one).LessThan(version.MustParseGeneric(other))
}

func (k *kindStack) environment(t *testing.T, vaultVersion string) *environment.Environment {
	t.Helper()
	env, err := environment.New(environment.Options{
		Cluster: harness.Cluster(), Images: k.mode, VaultVersion: vaultVersion, Progress: os.Stderr,
	})
	harness.Must(t, err)
	return env
}

// use makes the stack run a version. It recreates a newer stack, because Vault's data cannot be downgraded.
func (k *kindStack) use(t *testing.T, vaultVersion string) {
	t.Helper()
	if k.deployed == vaultVersion {
		return
	}
	running, err := stack.Running(k.ctx, k.client, stack.DefaultNamespace)
	harness.Must(t, err)
	if running.Version != "" && isOlder(vaultVersion, running.Version) {
		// The stack must remain if its replacement is not available.
		if _, err := k.environment(t, "").Vault(k.ctx, vaultVersion); err != nil {
			t.Fatal(err)
		}
		t.Logf("deleting the stack of Vault %s with its data and keys, to deploy %s", running.Version, vaultVersion)
		kindenv.RemoveStack(k.ctx, t, k.config, k.client)
	}
	k.deploy(t, vaultVersion)
}

// deploy does the same as `vaultproof up --vault-version`, and verifies the version of each pod.
func (k *kindStack) deploy(t *testing.T, vaultVersion string) {
	t.Helper()
	k.deployed = ""
	harness.Must(t, k.environment(t, vaultVersion).Up(k.ctx))
	k.find(t, stack.DefaultNamespace)
	k.waitHealthy(t)
	states, err := k.vault.State(k.ctx)
	harness.Must(t, err)
	for _, s := range states {
		if !strings.HasPrefix(s.Version, vaultVersion) {
			t.Fatalf("pod %s runs Vault %q, want %s (error: %v)", s.Pod.Name, s.Version, vaultVersion, s.Err)
		}
	}
	k.deployed = vaultVersion
}
