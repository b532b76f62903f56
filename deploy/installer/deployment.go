package installer

import (
	"context"
	"fmt"

	"golang.org/x/sync/errgroup"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/deploy/chaosmesh"
	"github.com/vaultproof/vaultproof/deploy/ingress/traefik"
	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/pkg/kube"
)

// Deployment is Vault and its add-ons.
type Deployment struct {
	// Stack configures Vault.
	Stack stack.Options
	// Custody, if set, is called before Vault is deployed, concurrently with the add-ons. It starts the key store, adds
	// its address to the options, and returns a function that releases the local connection to it.
	Custody func(context.Context, *stack.Options) (done func(), err error)
	// Ingress, Chaos and Monitoring are not deployed if they are nil or false.
	Ingress    *traefik.Options
	Chaos      *chaosmesh.Options
	Monitoring bool
	// Concurrently, if set, runs concurrently with the deployment.
	Concurrently func(context.Context) error
}

// Apply deploys all components and returns when Vault is ready for certification and reachable through the ingress.
// It is idempotent, so it can be interrupted at any time and run again.
func (d Deployment) Apply(ctx context.Context, config *rest.Config) error {
	g, gctx := errgroup.WithContext(ctx)
	if d.Chaos != nil {
		g.Go(func() error {
			if err := chaosmesh.Install(gctx, config, *d.Chaos); err != nil {
				return fmt.Errorf("installing Chaos Mesh: %w", err)
			}
			return nil
		})
	}
	g.Go(func() error { return d.vault(gctx, config) })
	if d.Concurrently != nil {
		g.Go(func() error { return d.Concurrently(gctx) })
	}
	if d.Ingress != nil {
		// The ingress starts concurrently with Vault. Its route is verified once Vault is up.
		g.Go(func() error {
			if err := traefik.Deploy(gctx, config, *d.Ingress); err != nil {
				return fmt.Errorf("deploying the ingress: %w", err)
			}
			return nil
		})
	}
	if err := g.Wait(); err != nil {
		return err
	}
	if d.Monitoring {
		if err := d.monitor(ctx, config); err != nil {
			return err
		}
	}
	if d.Ingress == nil {
		return nil
	}
	ingressOpts := *d.Ingress
	if d.Stack.ForRestore { // the route has no endpoint yet
		return traefik.Ready(ctx, config, ingressOpts)
	}
	var err error
	if ingressOpts.CA, err = publishedCA(ctx, config, d.Stack.Namespace); err != nil {
		return err
	}
	return traefik.Ready(ctx, config, ingressOpts)
}

func (d Deployment) vault(ctx context.Context, config *rest.Config) error {
	opts := d.Stack
	if d.Custody != nil {
		done, err := d.Custody(ctx, &opts)
		if err != nil {
			return err
		}
		defer done()
	}
	return stack.Deploy(ctx, config, opts)
}

// monitor applies the rules and monitors for the Prometheus operator.
func (d Deployment) monitor(ctx context.Context, config *rest.Config) error {
	objects, err := monitors(d.Stack.Namespace)
	if err != nil {
		return err
	}
	applier, err := kube.New(config)
	if err != nil {
		return err
	}
	return applier.Apply(ctx, objects)
}

// Changes reports what Apply would do to each object, and changes nothing. Vault must already be deployed.
func (d Deployment) Changes(ctx context.Context, config *rest.Config) (kube.Changes, error) {
	all, err := stack.Changes(ctx, config, d.Stack)
	if err != nil {
		return nil, err
	}
	if d.Chaos != nil {
		more, err := chaosmesh.Changes(ctx, config, *d.Chaos)
		if err != nil {
			return nil, fmt.Errorf("comparing Chaos Mesh: %w", err)
		}
		all = append(all, more...)
	}
	if d.Ingress != nil {
		more, err := traefik.Changes(ctx, config, *d.Ingress)
		if err != nil {
			return nil, fmt.Errorf("comparing the ingress: %w", err)
		}
		all = append(all, more...)
	}
	if !d.Monitoring {
		return all, nil
	}
	objects, err := monitors(d.Stack.Namespace)
	if err != nil {
		return nil, err
	}
	applier, err := kube.New(config)
	if err != nil {
		return nil, err
	}
	more, err := applier.Plan(ctx, objects)
	return append(all, more...), err
}

// publishedCA returns the PEM-encoded CA certificate that the stack publishes for clients.
func publishedCA(ctx context.Context, config *rest.Config, namespace string) ([]byte, error) {
	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		return nil, fmt.Errorf("creating a Kubernetes client: %w", err)
	}
	published, err := client.CoreV1().ConfigMaps(namespace).Get(ctx, "vault-ca", metav1.GetOptions{})
	if err != nil {
		return nil, fmt.Errorf("reading the CA that the stack publishes: %w", err)
	}
	if published.Data["ca.crt"] == "" {
		return nil, fmt.Errorf("ConfigMap %s/%s has no ca.crt", published.Namespace, published.Name)
	}
	return []byte(published.Data["ca.crt"]), nil
}
