package installer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/deploy/chaosmesh"
	"github.com/vaultproof/vaultproof/deploy/images"
	"github.com/vaultproof/vaultproof/deploy/ingress/traefik"
	"github.com/vaultproof/vaultproof/deploy/internal/publish"
	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/kube"
)

// startTimeout is the time allowed for Vault, and for each replaced pod, to become ready. Nodes and volumes may have to
// be provisioned and images pulled first.
const startTimeout = 10 * time.Minute

const (
	// platformGKE and platformAny are the overlays of both manifests.
	platformGKE = "gke"
	platformAny = "minimal"
	// gkeLabel is on every node of Google Kubernetes Engine.
	gkeLabel = "cloud.google.com/gke-nodepool"
	// pool and poolOwner are the key and value of the label and taint on Vault's dedicated nodes.
	pool, poolOwner = "dedicated", "vault"
)

// For resolves the settings into a deployment for a cluster.
func (s Settings) For(ctx context.Context, client kubernetes.Interface) (Deployment, error) {
	d, err := s.base()
	if err != nil {
		return d, err
	}
	if err := s.fit(ctx, client, &d); err != nil {
		return d, err
	}
	return d, s.pin(&d)
}

// base resolves the settings that do not depend on the cluster.
func (s Settings) base() (Deployment, error) {
	d := Deployment{Stack: stack.Options{
		Namespace: s.namespace(), Host: s.Host, Registry: s.Registry, Snapshots: s.Snapshots, Timeout: startTimeout,
		Seal: s.Seal, Autoscaled: s.Autoscaled, Copy: s.Copy,
		VaultVersion: s.VaultVersion, NodeSelector: s.NodeSelector, Zones: cmp.Or(s.Zones, defaultZones), StorageClass: s.StorageClass,
		Custody: stack.Custody{
			Project: s.Custody.Project, Region: s.Custody.Region, Prefix: s.Custody.Prefix,
			Endpoint: s.Custody.Endpoint, Audience: s.Custody.Audience, CIDRs: s.Custody.Networks,
		},
	}}
	d.Stack.Patches = s.loadedPatches()
	if s.Tolerations != nil {
		d.Stack.Tolerations = []corev1.Toleration{}
		for _, t := range s.Tolerations {
			d.Stack.Tolerations = append(d.Stack.Tolerations, t.toleration())
		}
	}
	if s.Custody.Endpoint == "" {
		d.Stack.Custody.Audience = cmp.Or(s.Custody.Audience, googleAudience)
		if len(s.Custody.Networks) == 0 {
			d.Stack.Custody.CIDRs = []string{googleNetwork}
		}
	}
	var err error
	d.Stack.Custody.CAPEM, err = s.custodyCA()
	return d, err
}

// CheckFiles reads the files that the settings refer to, without contacting a cluster.
func (s Settings) CheckFiles() error {
	if _, err := s.custodyCA(); err != nil {
		return err
	}
	return s.pin(&Deployment{})
}

// CheckRequired returns an error if a setting is missing that every stack needs, except that of a test.
func (s Settings) CheckRequired(forRestore bool) error {
	d, err := s.base()
	if err != nil {
		return err
	}
	d.Stack.Overlay, d.Stack.ForRestore = platformAny, forRestore
	return d.Stack.CheckRequired()
}

func (s Settings) custodyCA() ([]byte, error) {
	if s.Custody.CAFile == "" {
		return nil, nil
	}
	ca, err := bounded.ReadFile(s.Custody.CAFile, largestFile)
	if err != nil {
		return nil, fmt.Errorf("cannot read custody.caFile: %w", err)
	}
	return ca, nil
}

// pin configures the images to be pulled by digest, if the settings name a lock file.
func (s Settings) pin(d *Deployment) error {
	if s.Digests == "" {
		return nil
	}
	lock, err := publish.ReadLock(s.Digests)
	if err != nil {
		return err
	}
	if s.Registry != "" && strings.TrimSuffix(s.Registry, "/") != lock.Registry {
		return fmt.Errorf("%s lists images in %s, but registry is %s: push the images there with `vaultproof images push`", s.Digests, lock.Registry, s.Registry)
	}
	lock.Pin(&d.Stack, d.Ingress, d.Chaos)
	return nil
}

// fit derives the unspecified settings from the cluster.
func (s Settings) fit(ctx context.Context, client kubernetes.Interface, d *Deployment) error {
	given, err := isGiven(ctx, client, d.Stack.Namespace)
	if err != nil {
		return err
	}
	d.Stack.GivenNamespace = given
	nodes, err := client.CoreV1().Nodes().List(ctx, metav1.ListOptions{LabelSelector: gkeLabel, Limit: 1})
	if err != nil && !apierrors.IsForbidden(err) {
		return fmt.Errorf("detecting the cluster platform: %w", err)
	}
	d.selectOverlay(err == nil && len(nodes.Items) > 0)
	if slices.Contains(s.With, WithIngress) {
		d.Ingress = &traefik.Options{
			Overlay: d.Stack.Overlay, Registry: s.Registry, Host: s.Host, VaultNamespace: d.Stack.Namespace, AllowFrom: s.AllowFrom, Timeout: startTimeout,
		}
		if s.Registry == "" && s.Digests == "" { // RequireRegistry accepts that only for the nodes of the kind cluster
			d.Ingress.Version = images.TraefikVersion
		}
	}
	if slices.Contains(s.With, WithChaos) {
		d.Chaos = &chaosmesh.Options{Registry: s.Registry, NodeSelector: map[string]any{}, Timeout: startTimeout,
			Tolerations: d.Stack.Tolerations, AvoidNodes: d.Stack.NodeSelector}
		services, err := kube.ServicesNode(ctx, client)
		if err != nil && !apierrors.IsForbidden(err) {
			return err
		}
		for key, value := range services {
			d.Chaos.NodeSelector[key] = value
		}
	}
	d.Monitoring = slices.Contains(s.With, WithMonitoring)
	return nil
}

func (d *Deployment) selectOverlay(onGKE bool) {
	if onGKE {
		d.Stack.Overlay = platformGKE
		return
	}
	d.Stack.Overlay = platformAny // this overlay does not select dedicated nodes
	if d.Stack.NodeSelector == nil {
		d.Stack.NodeSelector = map[string]string{pool: poolOwner}
	}
	if d.Stack.Tolerations == nil {
		d.Stack.Tolerations = []corev1.Toleration{{Key: pool, Operator: corev1.TolerationOpEqual, Value: poolOwner, Effect: corev1.TaintEffectNoSchedule}}
	}
}

// isGiven reports whether a namespace exists that vaultproof did not create.
func isGiven(ctx context.Context, client kubernetes.Interface, name string) (bool, error) {
	live, err := client.CoreV1().Namespaces().Get(ctx, name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("looking for namespace %s: %w", name, err)
	}
	return live.Labels[kube.ManagedByLabel] != kube.ManagedBy, nil
}

var errNoRegistry = errors.New("deploy requires your registry, because no public registry has vaultproof's images: run `vaultproof images push REGISTRY`, and set registry or --registry")

// RequireRegistry returns an error if the nodes would pull the sidecar, which handles the unseal keys, from a Docker
// Hub namespace that the project does not own.
func (d Deployment) RequireRegistry(ctx context.Context, client kubernetes.Interface) error {
	if d.Stack.Registry != "" {
		return nil
	}
	const mostKindNodes = 100
	nodes, err := client.CoreV1().Nodes().List(ctx, metav1.ListOptions{Limit: mostKindNodes})
	if err == nil && kube.Preloaded(nodes.Items, kube.OfficialName(images.BootstrapRef)) {
		return nil
	}
	return errNoRegistry
}
