package traefik

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io/fs"
	"maps"
	"net/netip"
	"path"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/vaultproof/vaultproof/deploy"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/kustomize"
)

// checksumAnnotation on the pod template rolls the pods when their configuration changes.
const checksumAnnotation = "vaultproof.dev/config-checksum"

// Render returns every object as Deploy would apply it to a new cluster with the Gateway API. Addresses that only a
// cluster can provide are replaced by documentation addresses.
func Render(opts Options) (kube.Objects, error) { return render(opts.withDefaults(), documented) }

func render(opts Options, f facts) (kube.Objects, error) {
	objects, err := build(opts, f)
	if err != nil {
		return nil, err
	}
	objects.Manage()
	err = cmp.Or(
		objects.Set("Service", "vault", opts.VaultService+"."+opts.VaultNamespace+".svc.cluster.local", "spec", "externalName"),
		objects.Set("NetworkPolicy", "vault", toVault(opts), "spec", "egress"),
		objects.Set("NetworkPolicy", "api-server", kube.APIServerEgress(f.servers), "spec", "egress"),
	)
	if f.vault.IsValid() {
		err = cmp.Or(err,
			objects.Set("EndpointSlice", "vault-address", string(familyOf(f.vault)), "addressType"),
			objects.Set("EndpointSlice", "vault-address", toAddress(f.vault), "endpoints"),
			objects.Set("TLSRoute", "vault", []any{opts.Host}, "spec", "hostnames"))
	}
	if err != nil {
		return nil, err
	}
	if err := setHost(objects, opts.Host); err != nil {
		return nil, err
	}
	if err := expose(objects, opts, f); err != nil {
		return nil, err
	}
	return objects, stamp(objects)
}

// chosen is the template of the kustomization that selects an overlay and its components.
const chosen = `apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [../ingress/overlays/%s]
components: [%s]
`

// build runs kustomize on an overlay of the embedded manifests, with the components that the cluster requires.
func build(opts Options, f facts) (kube.Objects, error) {
	if _, err := fs.Stat(deploy.FS, path.Join("ingress/overlays", opts.Overlay)); err != nil {
		return nil, fmt.Errorf("unknown ingress overlay %q", opts.Overlay)
	}
	choice := fmt.Sprintf(chosen, opts.Overlay, strings.Join(f.components(), ", "))
	choice += fmt.Sprintf("images: [{name: traefik, newName: %q, newTag: %q}]\n", path.Join(opts.Registry, "traefik"), opts.Version)
	objects, err := kustomize.Build(deploy.FS, "chosen", []byte(choice))
	if err != nil {
		return nil, fmt.Errorf("rendering ingress overlay %s: %w", opts.Overlay, err)
	}
	return objects, objects.TakeImagesFrom(opts.Registry, opts.Digests)
}

// components returns the paths of the kustomize components for a cluster, in order.
func (f facts) components() (paths []string) {
	if !f.nginxClass {
		paths = append(paths, "../ingress/own-class")
	}
	if f.vault.IsValid() {
		paths = append(paths, "../ingress/gateway")
	}
	return paths
}

// setHost sets the public host name in the Ingress.
func setHost(objects kube.Objects, host string) error {
	object := objects.Find("Ingress", "vault")
	if object == nil {
		return fmt.Errorf("the manifests have no Ingress vault")
	}
	rules := kube.Items(object.Object, "spec", "rules")
	if len(rules) != 1 {
		return fmt.Errorf("Ingress vault has %d rules, want 1", len(rules))
	}
	rules[0]["host"] = host
	return nil
}

// toVault returns the egress rule for the pods behind Vault's Service.
func toVault(opts Options) []any {
	return []any{map[string]any{
		"to": []any{map[string]any{
			"namespaceSelector": map[string]any{"matchLabels": map[string]any{corev1.LabelMetadataName: opts.VaultNamespace}},
			"podSelector":       map[string]any{"matchLabels": map[string]any{"app.kubernetes.io/name": "vault", "component": "server"}},
		}},
		"ports": []any{map[string]any{"protocol": "TCP", "port": int64(8200)}},
	}}
}

// toAddress returns the single endpoint of the Service that the routes use as their backend.
func toAddress(address netip.Addr) []any {
	return []any{map[string]any{"addresses": []any{address.String()}, "conditions": map[string]any{"ready": true}}}
}

func familyOf(address netip.Addr) discoveryv1.AddressType {
	if address.Is4() {
		return discoveryv1.AddressTypeIPv4
	}
	return discoveryv1.AddressTypeIPv6
}

// stamp writes a checksum of Traefik's configuration into the pod template.
func stamp(objects kube.Objects) error {
	config, deployment := objects.Find("ConfigMap", "traefik-config"), objects.Find("Deployment", "traefik")
	if config == nil || deployment == nil {
		return fmt.Errorf("the manifests lack ConfigMap traefik-config or Deployment traefik")
	}
	data, _, err := unstructured.NestedStringMap(config.Object, "data")
	if err != nil {
		return fmt.Errorf("reading ConfigMap traefik-config: %w", err)
	}
	digest := sha256.New()
	for _, key := range slices.Sorted(maps.Keys(data)) {
		fmt.Fprintf(digest, "%s\x00%s\x00", key, data[key])
	}
	sum := hex.EncodeToString(digest.Sum(nil))[:16]
	return unstructured.SetNestedField(deployment.Object, sum, "spec", "template", "metadata", "annotations", checksumAnnotation)
}
