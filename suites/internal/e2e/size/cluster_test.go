//go:build e2e

package size

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/vault/api"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/fixtures/environment"
	"github.com/vaultproof/vaultproof/fixtures/sandbox"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/cli/fill"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/kindenv"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/size"
	"github.com/vaultproof/vaultproof/suites/internal/lint/helmchart"
)

const (
	hardenedChart = "../../../../deploy/chart/"
	inUseCounts   = "mounts=1000,policies=1000,entities=2000,leases=20k,data=300MB"
)

// kindCluster runs the hardened stack and, in a sandbox on the same nodes, HashiCorp's chart.
type kindCluster struct {
	b      *testing.B
	config *rest.Config
	client kubernetes.Interface
	env    *environment.Environment
	// version is the version of Vault that the stack had at the start. Both Vaults get it.
	version string
	// chart is nil until renderChart is called.
	chart *sandbox.Sandbox
}

// newKindCluster locks the cluster until the benchmark ends.
func newKindCluster(ctx context.Context, b *testing.B) *kindCluster {
	k := &kindCluster{b: b, config: harness.Config(b), client: harness.Client(b)}
	running, err := stack.Running(ctx, k.client, stack.DefaultNamespace)
	harness.Must(b, err)
	if running.Version == "" {
		b.Fatal("the cluster has no stack: run `make up` first")
	}
	k.version = running.Version
	k.env, err = environment.New(environment.Options{
		Cluster: harness.Cluster(), Images: kindenv.Mode(b), VaultVersion: k.version, Progress: os.Stderr,
	})
	harness.Must(b, err)
	unlock, err := k.env.Lock(ctx)
	harness.Must(b, err)
	b.Cleanup(unlock)
	return k
}

func (k *kindCluster) renderChart(ctx context.Context) {
	checkout := os.Getenv("VAULT_CHART")
	if !filepath.IsAbs(checkout) {
		k.b.Fatalf("VAULT_CHART is %q: set it to the absolute path of a checkout of "+
			"https://github.com/hashicorp/vault-helm, or pass --vaults stack", checkout)
	}
	manifests, err := helmchart.Read(ctx, nil, helmchart.Options{Chart: checkout},
		hardenedChart+"values.yaml", hardenedChart+"objects.yaml")
	harness.Must(k.b, err)
	k.chart, err = sandbox.New(ctx, manifests, sandbox.Options{
		Cluster: harness.Cluster(), Images: kindenv.Mode(k.b), VaultVersion: k.version,
	})
	harness.Must(k.b, err)
	if !*keepSandbox {
		k.b.Cleanup(func() { harness.Must(k.b, k.chart.Remove(context.WithoutCancel(ctx))) })
	}
}

// prepare returns a Vault of the given size. It reuses the running one, unless that has too much data.
func (k *kindCluster) prepare(ctx context.Context, name vaultName, want sizeName) *target.Target {
	vault, err := k.find(ctx, name)
	if err == nil {
		err = k.checkUsable(ctx, vault)
	}
	if err != nil && name == chartVault && ctx.Err() == nil {
		progress("deploying the chart, because no sandbox can be reused: %v", err)
		vault, err = k.recreate(ctx, name)
	}
	harness.Must(k.b, err)
	if want == inUse {
		plan, err := fill.Parse(inUseCounts)
		harness.Must(k.b, err)
		harness.Must(k.b, plan.Apply(ctx, vault, slog.Default()))
		return vault
	}
	if k.hasSyntheticData(ctx, vault) {
		progress("recreating the %s to delete its data", name)
		closeKeyStore(vault)
		vault, err = k.recreate(ctx, name)
		harness.Must(k.b, err)
	}
	return vault
}

func (k *kindCluster) find(ctx context.Context, name vaultName) (*target.Target, error) {
	if name == chartVault {
		return target.Find(ctx, k.config, target.Options{File: k.chart.TargetFile()})
	}
	return target.Find(ctx, k.config, target.Options{Namespace: stack.DefaultNamespace})
}

// checkUsable returns an error unless a Vault becomes healthy, and runs the same version as the stack.
func (k *kindCluster) checkUsable(ctx context.Context, vault *target.Target) error {
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	pods, err := vault.WaitHealthy(ctx)
	if err != nil {
		return err
	}
	for _, p := range pods {
		if !strings.HasPrefix(p.Version, k.version) {
			return fmt.Errorf("pod %s/%s runs Vault %s, want %s", vault.Namespace, p.Pod.Name, p.Version, k.version)
		}
	}
	return nil
}

func closeKeyStore(vault *target.Target) {
	if store, open := vault.Custody.(io.Closer); open {
		_ = store.Close()
	}
}

// hasSyntheticData also detects an interrupted fill, which creates policies before its mount.
func (k *kindCluster) hasSyntheticData(ctx context.Context, vault *target.Target) (found bool) {
	harness.Must(k.b, vault.WithRoot(ctx, func(ctx context.Context, c *api.Client) error {
		mounts, err := size.Mounts(ctx, c)
		if err != nil {
			return err
		}
		policies, err := c.Sys().ListPoliciesWithContext(ctx)
		synthetic := func(name string) bool { return strings.HasPrefix(name, "synthetic-") }
		found = mounts[size.FillMount] != nil || slices.ContainsFunc(policies, synthetic)
		return err
	}))
	return found
}

// recreate replaces a Vault with an empty one. Up keeps the cluster's egress closed while the sandbox exists.
func (k *kindCluster) recreate(ctx context.Context, name vaultName) (*target.Target, error) {
	if name == chartVault {
		harness.Must(k.b, k.chart.Deploy(ctx))
	} else {
		kindenv.RemoveStack(ctx, k.b, k.config, k.client)
		harness.Must(k.b, k.env.Up(ctx))
	}
	return k.find(ctx, name)
}
