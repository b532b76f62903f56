package reference

import (
	"context"
	"errors"
	"flag"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/deploy/images"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/kube/portforward"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// The names of the reference Vault. The files in manifests repeat them.
const (
	Namespace   = "reference"
	Release     = "corp"
	StatefulSet = Release + "-vault"
	// CloudNamespace has Cloud KMS, the token server and PostgreSQL.
	CloudNamespace   = "reference-cloud"
	IngressNamespace = "reference-ingress"
	ClientNamespace  = "reference-apps"
	// Host is the host name of the Ingress.
	Host = "reference.vaultproof.test"
	// Version and Image are those of the Vault with which it starts.
	Version = images.PortableVault
	Image   = "hashicorp/vault:" + Version

	replicas = 3
)

// waitTimeout limits each wait for a condition. Only a failing test waits that long.
const waitTimeout = 3 * time.Minute

var (
	keep    = flag.Bool("keep", false, "leave the reference Vault running for later tests")
	replace = flag.Bool("replace", false, "replace a reference Vault that an earlier test kept")
)

// Vault is the running reference Vault.
type Vault struct {
	Installation
	// Target has cluster-admin and the administrator's token.
	Target *target.Target

	config *rest.Config
	client kubernetes.Interface
	dir    string
}

// Start deploys the reference Vault, and removes it when the test ends unless --keep is set. If an earlier test kept
// one, Start attaches to it in its current state, and leaves it running.
func Start(t testing.TB) *Vault {
	t.Helper()
	rest.SetDefaultWarningHandler(rest.NoWarnings{}) // each recording lists deprecated resources
	// The credentials stay outside the cluster, where the checks would report them as leaked.
	dir := filepath.Join(filepath.Dir(harness.Kubeconfig()), Namespace)
	v := &Vault{config: harness.Config(t), client: harness.Client(t), dir: dir}
	kept, err := v.load(t.Context())
	harness.Must(t, err)
	chart := os.Getenv("VAULT_CHART")
	if kept && !*replace {
		if chart != "" && chart != v.Chart {
			t.Fatalf("the kept reference Vault was not installed from VAULT_CHART=%s: pass --replace", chart)
		}
		harness.Must(t, v.discover(t.Context()))
	} else {
		v.Installation = Installation{Chart: chart}
		v.deploy(t)
	}
	t.Logf("the reference Vault runs in namespace %s; its administrator's token is in %s", Namespace, v.AdminTokenFile())
	return v
}

func (v *Vault) discover(ctx context.Context) (err error) {
	v.Target, err = target.Find(ctx, v.config, target.Options{Namespace: Namespace, TokenFile: v.AdminTokenFile()})
	return err
}

// AsAdmin calls do with a client for the active pod that has the administrator's token. It is for a test's own setup
// and assertions, not for the job under test.
func (v *Vault) AsAdmin(ctx context.Context, do func(*api.Client) error) error {
	return v.Target.WithRoot(ctx, func(_ context.Context, c *api.Client) error { return do(c) })
}

// WaitHealthy waits until all pods are unsealed, ready, and healthy Raft voters.
func (v *Vault) WaitHealthy(ctx context.Context) error {
	return poll(ctx, func(ctx context.Context) error {
		if _, err := v.Target.WaitHealthy(ctx); err != nil {
			return err
		}
		return v.AsAdmin(ctx, func(c *api.Client) error {
			state, err := c.Sys().RaftAutopilotStateWithContext(ctx)
			if err != nil {
				return err
			}
			if state == nil || !state.Healthy || state.FailureTolerance == 0 {
				return errors.New("autopilot does not report three healthy voters")
			}
			// Vault notices only at its next health check that the key service has recovered.
			seal, err := c.Logical().ReadWithContext(ctx, "sys/seal-backend-status")
			if err == nil && (seal == nil || seal.Data["healthy"] != true) {
				return errors.New("the seal is not healthy")
			}
			return err
		})
	})
}

// Forward returns a local address that leads to the Ingress until the test ends. A client must use TLS with the server
// name [Host] and the CA in [Vault.CAFile].
func (v *Vault) Forward(t testing.TB) string {
	t.Helper()
	relay, err := portforward.Listen(context.Background(), v.dialIngress)
	harness.Must(t, err)
	t.Cleanup(relay.Stop)
	return "https://" + relay.Address()
}

func poll(ctx context.Context, condition func(context.Context) error) error {
	return harness.Poll(ctx, time.Second, waitTimeout, condition)
}
