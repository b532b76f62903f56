package manifest

import (
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes/scheme"
)

// validate rejects an object that no cluster would accept. An object with a misspelled kind would otherwise be
// ignored, and reported as missing.
func (p *parser) validate(o Object) error {
	version, err := schema.ParseGroupVersion(o.GetAPIVersion())
	switch {
	case o.GetKind() == "":
		return p.errorAt(o.Line, "the object has no kind: add it, or check the spelling of the field")
	case o.GetAPIVersion() == "":
		return p.errorAt(o.Line, "the %.60s has no apiVersion: add it, or check the spelling of the field", o.GetKind())
	case err != nil:
		return p.errorAt(o.FieldLine("apiVersion"), "apiVersion is not valid: write GROUP/VERSION, such as apps/v1")
	case version.Group == "kustomize.config.k8s.io":
		return p.errorAt(o.Line, "this is a kustomization that has not been rendered: "+
			"run vaultproof on its directory, or pass the output of kubectl kustomize")
	case o.GetName() == "" && o.GetGenerateName() == "" && builtIn(version.Group):
		return p.errorAt(o.FieldLine("metadata"), "the %.60s has no metadata.name: add it, in quotes if it is a number", o.GetKind())
	case strings.Contains(o.GetName()+o.GetNamespace(), "{{"):
		return p.errorAt(o.FieldLine("metadata"), renderFirst)
	case !builtIn(version.Group) || scheme.Scheme.Recognizes(version.WithKind(o.GetKind())):
		return nil
	}
	for _, kind := range slices.Sorted(maps.Keys(scheme.Scheme.KnownTypes(version))) {
		if similar(strings.ToLower(kind), strings.ToLower(o.GetKind()), 2) {
			return p.errorAt(o.FieldLine("kind"), "%s has no kind %.60s: change it to %s", version, o.GetKind(), kind)
		}
	}
	for _, group := range []string{"", "apps", "batch", "policy", "networking.k8s.io", "rbac.authorization.k8s.io"} {
		if right := (schema.GroupVersion{Group: group, Version: "v1"}); scheme.Scheme.Recognizes(right.WithKind(o.GetKind())) {
			return p.errorAt(o.FieldLine("apiVersion"), "%.60s has no kind %s: change apiVersion to %s", version.String(), o.GetKind(), right)
		}
	}
	if version.Version == "v1" && slices.Contains([]string{"", "apps", "policy"}, version.Group) && o.GetKind() != "Template" { // OpenShift's
		return p.errorAt(o.FieldLine("kind"), "%s has no kind %.60s: check its spelling", version, o.GetKind())
	}
	return nil // removed from Kubernetes, such as PodSecurityPolicy, or newer than this client
}

// ClusterScoped reports whether a kind that commonly accompanies Vault has no namespace.
func ClusterScoped(kind string) bool {
	return slices.Contains([]string{
		"Namespace", "Node", "PersistentVolume", "StorageClass", "PriorityClass", "RuntimeClass", "IngressClass", "GatewayClass",
		"ClusterRole", "ClusterRoleBinding", "CustomResourceDefinition", "MutatingWebhookConfiguration", "ValidatingWebhookConfiguration",
	}, kind)
}

// builtIn reports whether an API group belongs to Kubernetes. The group of a custom resource contains a dot.
func builtIn(group string) bool {
	return !strings.Contains(group, ".") || scheme.Scheme.IsGroupRegistered(group)
}

// similar reports whether a becomes b with at most that many inserted, deleted or replaced characters.
func similar(a, b string, edits int) bool {
	for a != "" && b != "" && a[0] == b[0] {
		a, b = a[1:], b[1:]
	}
	if a == "" || b == "" {
		return len(a)+len(b) <= edits
	}
	return edits > 0 && (similar(a[1:], b, edits-1) || similar(a, b[1:], edits-1) || similar(a[1:], b[1:], edits-1))
}
