package shape

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/fixtures/sandbox"
	"github.com/vaultproof/vaultproof/pkg/kube"
)

const (
	deployTimeout    = 5 * time.Minute
	pollInterval     = 500 * time.Millisecond
	selfHealInterval = 10 * time.Second
)

// Vault is a deployed shape.
type Vault struct {
	Shape
	*sandbox.Fixture
	// Token is the root token.
	Token string
	// Keys are the unseal keys; empty with auto-unseal.
	Keys []string

	config    *rest.Config
	clientset kubernetes.Interface
	objects   *kube.Client
	manifests manifests
	editing   sync.Mutex // guards manifests.vault against self-heal
}

// New renders a shape and prepares the clients. It does not change the cluster.
func New(config *rest.Config, s Shape) (*Vault, error) {
	v := &Vault{Shape: s, config: kube.Fast(config)}
	var err error
	if v.manifests, err = s.render(); err != nil {
		return nil, err
	}
	if v.objects, err = kube.New(v.config); err != nil {
		return nil, err
	}
	if v.clientset, err = kubernetes.NewForConfig(v.config); err != nil {
		return nil, fmt.Errorf("creating a Kubernetes client: %w", err)
	}
	v.Fixture, err = sandbox.NewFixture(v.config, sandbox.FixtureOptions{
		Namespace: s.Namespace(), StandInNamespace: s.HelperNamespace(), Objects: slices.Concat(v.manifests.cluster, v.manifests.vault),
		Replicas: s.Replicas, TLS: s.TLS, Raft: s.Storage == Raft, RetryJoin: s.RetryJoin(),
		Transit: s.Unsealer == Transit, PostgreSQL: s.Storage == PostgreSQL, Ingress: s.Ingress, TransitImage: s.Image,
	})
	if err != nil {
		return nil, err
	}
	return v, nil
}

// Deploy replaces any earlier deployment of the shape, initializes and unseals Vault, and waits
// until it is healthy. Call Remove afterwards, even if Deploy fails.
func (v *Vault) Deploy(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, deployTimeout)
	defer cancel()
	for _, step := range []func(context.Context) error{
		v.Remove, v.startHelpers, v.startVault, v.initialize, v.storeKeys, v.Fixture.WaitHealthy,
	} {
		if err := step(ctx); err != nil {
			return fmt.Errorf("deploying shape %s: %w", v.Name, err)
		}
	}
	return nil
}

func (v *Vault) startHelpers(ctx context.Context) error {
	secrets, err := v.secrets()
	if err != nil {
		return err
	}
	return v.StartStandIns(ctx, slices.Concat(v.manifests.cluster, v.manifests.helpers, secrets))
}

func (v *Vault) startVault(ctx context.Context) error {
	if v.Operator {
		owner, err := v.objects.Get(ctx, v.manifests.helpers.Find("Vault", "vault"))
		if err != nil {
			return fmt.Errorf("reading the owner of the %s: %w", v.Kind(), err)
		}
		reference := metav1.NewControllerRef(owner, owner.GroupVersionKind())
		v.manifests.vault.Find(v.Kind(), "vault").SetOwnerReferences([]metav1.OwnerReference{*reference})
	}
	return v.Apply(ctx)
}

func (v *Vault) initialize(ctx context.Context) error {
	return v.Initialize(ctx, func(rootToken string, keys []string) error {
		if v.Token = rootToken; !v.autoUnseals() {
			v.Keys = keys
		}
		return nil
	})
}

// Reconcile applies the manifests of a SelfHeal shape periodically until ctx ends. For other shapes
// it returns immediately.
func (v *Vault) Reconcile(ctx context.Context) {
	if !v.SelfHeal {
		return
	}
	wait.UntilWithContext(ctx, func(ctx context.Context) {
		if err := v.Apply(ctx); err != nil && ctx.Err() == nil {
			slog.Warn("self-heal failed and will be retried", "shape", v.Name, "error", err)
		}
	}, selfHealInterval)
}

// retry calls do until it succeeds. If ctx ends first, the error includes the last failure.
func retry(ctx context.Context, do func() error) error {
	var last error
	err := wait.PollUntilContextCancel(ctx, pollInterval, true, func(ctx context.Context) (bool, error) {
		err := do()
		if ctx.Err() == nil {
			last = err
		}
		return err == nil, nil
	})
	if err != nil {
		return errors.Join(last, err)
	}
	return nil
}
