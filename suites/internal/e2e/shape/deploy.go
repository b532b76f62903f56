package shape

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/fixtures/imitation"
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
	manifests imitation.Objects
	editing   sync.Mutex // guards manifests.Vault against self-heal
}

// New renders a shape and prepares the clients. It does not change the cluster.
func New(config *rest.Config, s Shape) (*Vault, error) {
	v := &Vault{Shape: s, config: kube.Fast(config)}
	var err error
	if v.manifests, err = s.Render(); err != nil {
		return nil, err
	}
	if v.objects, err = kube.New(v.config); err != nil {
		return nil, err
	}
	if v.clientset, err = kubernetes.NewForConfig(v.config); err != nil {
		return nil, fmt.Errorf("creating a Kubernetes client: %w", err)
	}
	v.Fixture, err = sandbox.NewFixture(v.config, sandbox.FixtureOptions{
		Namespace: s.Namespace(), StandInNamespace: s.HelperNamespace(), Objects: slices.Concat(v.manifests.Cluster, v.manifests.Vault),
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
		v.Remove, v.startHelpers, v.startVault, v.publishLoadBalancer, v.initialize, v.storeKeys, v.Fixture.WaitHealthy,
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
	return v.StartStandIns(ctx, slices.Concat(v.manifests.Cluster, v.manifests.Helpers, secrets))
}

func (v *Vault) startVault(ctx context.Context) error {
	if v.Operator {
		owner, err := v.objects.Get(ctx, v.manifests.Helpers.Find("Vault", "vault"))
		if err != nil {
			return fmt.Errorf("reading the owner of the %s: %w", v.Kind(), err)
		}
		reference := metav1.NewControllerRef(owner, owner.GroupVersionKind())
		v.manifests.Vault.Find(v.Kind(), "vault").SetOwnerReferences([]metav1.OwnerReference{*reference})
	}
	return v.Apply(ctx)
}

// publishLoadBalancer simulates a cloud load balancer: it assigns the Service a node's address, from which kube-proxy
// forwards connections.
func (v *Vault) publishLoadBalancer(ctx context.Context) error {
	if !v.LoadBalancer {
		return nil
	}
	const role = kube.RoleLabel + "=" + kube.RoleServices
	nodes, err := v.clientset.CoreV1().Nodes().List(ctx, metav1.ListOptions{LabelSelector: role})
	if err != nil {
		return fmt.Errorf("listing the nodes: %w", err)
	}
	for _, node := range nodes.Items {
		for _, address := range node.Status.Addresses {
			if address.Type != corev1.NodeInternalIP {
				continue
			}
			patch := fmt.Appendf(nil, `{"status": {"loadBalancer": {"ingress": [{"ip": %q}]}}}`, address.Address)
			services := v.clientset.CoreV1().Services(v.Namespace())
			_, err := services.Patch(ctx, "vault-active", types.MergePatchType, patch, metav1.PatchOptions{}, "status")
			return err
		}
	}
	return fmt.Errorf("no node with the label %s is available to act as a load balancer", role)
}

func (v *Vault) initialize(ctx context.Context) error {
	return v.Initialize(ctx, func(rootToken string, keys []string) error {
		v.Token = rootToken
		if !v.autoUnseals() {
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
