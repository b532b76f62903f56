package helmchart

import (
	"bytes"
	"cmp"
	"path/filepath"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/kube/manifest"
)

const fluxKustomizationKind = "Kustomization.kustomize.toolkit.fluxcd.io"

// mayAffectVault reports whether a file may have an object that applies to Vault without naming it.
func mayAffectVault(data []byte) bool {
	return !bytes.Contains(data, []byte("CustomResourceDefinition")) && slices.ContainsFunc([]string{
		"NetworkPolicy", "kind: Namespace", "kustomize.toolkit.fluxcd.io", "argoproj.io/v1alpha1", "unseal",
	}, func(text string) bool { return bytes.Contains(data, []byte(text)) })
}

// addDeployers records the namespaces to which Flux Kustomizations and Argo CD Applications deploy directories.
func (r *repository) addDeployers(objects []manifest.Object) {
	add := func(path, namespace field) {
		if path.text() == "" || namespace.text() == "" {
			return
		}
		dir := filepath.Join(r.root, path.text())
		if earlier, found := r.deployedTo[dir]; found && earlier != namespace.text() {
			r.deployedTo[dir] = ""
		} else {
			r.deployedTo[dir] = namespace.text()
		}
	}
	for _, o := range objects {
		switch spec := rootOf(o).at("spec"); kindOf(o) {
		case fluxKustomizationKind:
			add(spec.at("path"), spec.at("targetNamespace"))
		case argoApplication:
			for _, source := range append(spec.at("sources").items(), spec.at("source")) {
				add(source.at("path"), spec.at("destination", "namespace"))
			}
		}
	}
}

// namespaceOf returns the namespace that the objects of a file get if they have none; empty if it is unknown.
func (r *repository) namespaceOf(file string) string {
	path := file
	for range r.files { // kustomizations can form a cycle
		dir := path
		if path == file {
			dir = filepath.Dir(file)
		}
		if namespace := cmp.Or(r.deployedTo[dir], r.namespaces[dir]); namespace != "" {
			return namespace
		}
		if len(r.parents[path]) != 1 {
			break
		}
		path = r.parents[path][0]
	}
	return ""
}

// setNamespaces gives the objects without a namespace the one that they are deployed to.
func (r *repository) setNamespaces(objects []manifest.Object) {
	// Flux also replaces a namespace, and Argo CD does not. If Vault has another one, its objects stay with it.
	var disputed []string
	for _, o := range objects {
		if slices.Contains(r.installers, o.File) && o.GetNamespace() != "" && o.GetNamespace() != r.namespaceOf(o.File) {
			disputed = append(disputed, r.namespaceOf(o.File))
		}
	}
	for _, o := range objects {
		if o.GetNamespace() != "" || manifest.ClusterScoped(o.GetKind()) || strings.HasPrefix(o.GetKind(), "Cluster") {
			continue
		}
		if namespace := r.namespaceOf(o.File); !slices.Contains(disputed, namespace) {
			o.SetNamespace(namespace)
		}
	}
}

// objectsOutside returns the objects in the files that a set does not include, other than patches.
func (r *repository) objectsOutside(set *manifest.Set) []manifest.Object {
	included := map[string]bool{}
	for _, o := range set.Objects {
		included[o.File] = true
	}
	outside := slices.DeleteFunc(slices.Clone(r.objects), func(o manifest.Object) bool { return included[o.File] || r.auxiliary[o.File] })
	r.setNamespaces(outside)
	return outside
}
