// Package traefik deploys and removes the ingress that exposes Vault outside the cluster: Traefik, with TLS
// passthrough to the active pod.
package traefik

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target/ingress"
)

// Namespace contains all objects of the ingress except the classes and the cluster roles.
const Namespace = "ingress"

const (
	// DefaultOverlay is a directory of deploy/ingress/overlays.
	DefaultOverlay = "kind"
	// DefaultHost is the public name in the stack's certificate.
	DefaultHost = "vault.vaultproof.test"

	readyTimeout = 60 * time.Second
	readyPoll    = 250 * time.Millisecond
)

// Options configures the ingress. A zero field selects its default.
type Options struct {
	// Overlay is a directory of deploy/ingress/overlays; default "kind".
	Overlay string
	// Registry is a registry, with an optional path, that mirrors the traefik image; default Docker Hub.
	Registry string
	// Digests, if not nil, maps official image names such as traefik:v3.7.23 to their digests in that registry.
	Digests map[string]string
	// Version replaces the tag of the overlay's Traefik, where that one is not available.
	Version string
	// Host is the public name of Vault.
	Host string
	// VaultNamespace and VaultService identify the backend; default Service vault-active in namespace vault.
	VaultNamespace, VaultService string
	// AllowFrom lists the CIDR blocks that the load balancer allows, if the overlay has one. It is required
	// except on GKE, where the load balancer is internal unless one of these blocks is public. 0.0.0.0/0 allows
	// everyone. Deploy refuses to make an existing internal load balancer public.
	AllowFrom []string
	// CA is the PEM bundle that verifies Vault's certificate. If it is set, readiness also requires that every route
	// presents Vault's own certificate. Otherwise, readiness depends only on the Kubernetes status.
	CA []byte
	// Timeout bounds the wait; default 60 s.
	Timeout time.Duration
}

func (o Options) withDefaults() Options {
	o.Overlay = cmp.Or(o.Overlay, DefaultOverlay)
	o.Host = cmp.Or(o.Host, DefaultHost)
	o.VaultNamespace = cmp.Or(o.VaultNamespace, "vault")
	o.VaultService = cmp.Or(o.VaultService, "vault-active")
	o.Timeout = cmp.Or(o.Timeout, readyTimeout)
	return o
}

// Deploy applies the ingress and waits until it is ready. It creates an Ingress, and a TLSRoute if the cluster
// supports it. Deploy is idempotent. If a namespace or class of the same name was not created by vaultproof, Deploy
// does not modify it and returns an error.
func Deploy(ctx context.Context, config *rest.Config, opts Options) error {
	opts = opts.withDefaults()
	applier, objects, err := wanted(ctx, config, opts)
	if err != nil {
		return err
	}
	start := time.Now()
	if err := applier.Apply(ctx, objects); err != nil {
		return err
	}
	if err := Ready(ctx, config, opts); err != nil {
		return err
	}
	slog.Info("ingress is ready", "namespace", Namespace, "host", opts.Host, "took", time.Since(start).Round(100*time.Millisecond))
	return nil
}

// Changes returns what Deploy would do to each object, without changing anything. Vault must already exist.
func Changes(ctx context.Context, config *rest.Config, opts Options) (kube.Changes, error) {
	applier, objects, err := wanted(ctx, config, opts.withDefaults())
	if err != nil {
		return nil, err
	}
	return applier.Plan(ctx, objects)
}

// wanted renders the objects for this cluster.
func wanted(ctx context.Context, config *rest.Config, opts Options) (*kube.Client, kube.Objects, error) {
	applier, err := kube.New(config)
	if err != nil {
		return nil, nil, err
	}
	facts, gap, err := readClusterInfo(ctx, applier.Typed(), opts)
	if err != nil {
		return nil, nil, err
	}
	if gap != "" {
		slog.Info("deploying the ingress without a TLSRoute", "because", gap)
	}
	opts.AllowFrom = facts.stillOpen(opts)
	objects, err := render(opts, facts)
	return applier, objects, err
}

// LeadsTo returns the namespace of the Vault that the vaultproof ingress routes to, or "" if there is none.
func LeadsTo(ctx context.Context, client kubernetes.Interface) (string, error) {
	service, err := client.CoreV1().Services(Namespace).Get(ctx, "vault", metav1.GetOptions{})
	if apierrors.IsNotFound(err) || err == nil && service.Labels[kube.ManagedByLabel] != kube.ManagedBy {
		return "", nil
	}
	if err != nil {
		return "", fmt.Errorf("inspecting the ingress backend: %w", err)
	}
	_, rest, _ := strings.Cut(service.Spec.ExternalName, ".")
	namespace, _, _ := strings.Cut(rest, ".")
	return namespace, nil
}

// Ready waits until every ingress pod is ready and, if CA is set, presents Vault's certificate. The error describes
// what is missing.
func Ready(ctx context.Context, config *rest.Config, opts Options) error {
	opts = opts.withDefaults()
	ctx, cancel := context.WithTimeout(ctx, opts.Timeout)
	defer cancel()
	applier, err := kube.New(config)
	if err != nil {
		return err
	}
	workloads, err := build(opts, facts{})
	if err != nil {
		return err
	}
	if err := applier.WaitReady(ctx, workloads); err != nil {
		return err
	}
	if len(opts.CA) == 0 {
		return nil
	}
	retry := kube.Retry{Interval: readyPoll, Pending: "not checked yet"}
	err = retry.Do(ctx, func(ctx context.Context) error { return vaultShown(ctx, config, applier.Typed(), opts) })
	if err != nil {
		return fmt.Errorf("the ingress in namespace %s does not route to Vault for host %s after %s: %w", Namespace, opts.Host, opts.Timeout, err)
	}
	return nil
}

// Remove deletes the ingress and waits until it is gone. It skips objects without the vaultproof label.
func Remove(ctx context.Context, config *rest.Config, opts Options) error {
	applier, err := kube.New(config)
	if err != nil {
		return err
	}
	f := documented
	f.nginxClass, err = ownsNginxClass(ctx, applier.Typed())
	if err != nil {
		return err
	}
	objects, err := build(opts.withDefaults(), f)
	if err != nil {
		return err
	}
	return applier.DeleteSparing(ctx, objects.ClusterScoped()) // deleting the namespace also deletes its objects
}

// vaultShown returns an error unless every route that Deploy created presents Vault's certificate.
func vaultShown(ctx context.Context, config *rest.Config, client kubernetes.Interface, opts Options) error {
	discovered, err := ingress.Find(ctx, config, client, ingress.Vault{Namespace: opts.VaultNamespace, Services: []string{opts.VaultService}})
	if err != nil {
		return err
	}
	own := 0
	for _, d := range discovered.Doors {
		if d.Namespace != Namespace || d.Host != opts.Host {
			continue
		}
		own++
		if err := d.ShowsVault(ctx, opts.CA); err != nil {
			return fmt.Errorf("%s: %w", d.Object, err)
		}
	}
	if own == 0 {
		return errors.New("no Ingress in namespace " + Namespace + " routes to Vault for host " + opts.Host)
	}
	return nil
}
