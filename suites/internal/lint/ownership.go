package lint

import (
	"cmp"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/vaultproof/vaultproof/pkg/kube/manifest"
)

var (
	productNames = []string{"vault", "openbao"}
	// applicationKinds run or install an application.
	applicationKinds = []string{"Deployment", "StatefulSet", "DaemonSet", "HelmRelease"}
	// attachedKinds apply to the pods, Services or accounts that they select or name.
	attachedKinds = []string{
		"Service", "PodDisruptionBudget", "NetworkPolicy", "CiliumNetworkPolicy", "Ingress", "HTTPRoute", "TLSRoute", "Route",
		"Role", "RoleBinding", "ClusterRoleBinding",
	}
	// selectorFields has the path of the labels by which a kind selects pods.
	selectorFields = map[string][]string{
		"Service": {"spec", "selector"}, "PodDisruptionBudget": {"spec", "selector", "matchLabels"},
		"NetworkPolicy": {"spec", "podSelector", "matchLabels"},
	}
	vaultAddress = regexp.MustCompile(`https?://[\w.-]*(vault|openbao)`)
)

// ownership separates Vault's objects from those of the other applications in a repository or a namespace.
type ownership struct {
	vault     manifest.Vault
	namespace string
	podLabels labels.Set
	// names matches the product's names and that of the workload, but not a longer word such as vaultwarden.
	names *regexp.Regexp
	// own are the objects that are part of Vault's deployment. Only their defects are reported.
	own map[*unstructured.Unstructured]bool
	// foreign are the objects without a namespace that are deployed with another application, and so to its namespace.
	foreign map[*unstructured.Unstructured]bool
	// referenced has the texts in Vault's objects that may be the name of another object.
	referenced map[string]bool
}

func newOwnership(set *manifest.Set, vault manifest.Vault, namespace string) *ownership {
	names := strings.Join(append(slices.Clone(productNames), regexp.QuoteMeta(vault.GetName())), "|")
	w := &ownership{
		vault: vault, namespace: namespace, names: regexp.MustCompile(`(^|[^a-z])(` + names + `)($|[^a-z])`),
		own: map[*unstructured.Unstructured]bool{vault.Unstructured: true}, foreign: map[*unstructured.Unstructured]bool{},
	}
	w.podLabels, _, _ = unstructured.NestedStringMap(vault.Object.Object, "spec", "template", "metadata", "labels")
	source := Location{File: vault.File}
	if set.Origin != nil { // the release or the values file
		source.File, source.Line = set.Origin(vault.File, 0)
	}
	w.findForeign(set.Objects, source.File)
	w.referenced = map[string]bool{}
	for _, o := range set.Objects {
		isRelease := o.File == source.File && o.Line == source.Line
		if isRelease || w.own[o.Unstructured] || w.inNamespace(o) && w.concernsVault(o) {
			w.own[o.Unstructured] = true
			forEachText(nil, o.Object, func(path []string, text string) {
				w.referenced[text] = w.referenced[text] || !isRelease && path[0] != "metadata" && path[0] != "data"
			})
		}
	}
	for _, o := range set.Objects {
		if o.GetKind() == "Namespace" {
			w.own[o.Unstructured] = strings.EqualFold(o.GetName(), namespace)
		} else if w.referenced[o.GetName()] && w.inNamespace(o) {
			w.own[o.Unstructured] = true
		}
	}
	return w
}

func (w *ownership) disowns(o manifest.Object) bool { return !w.own[o.Unstructured] }

// inNamespace also accepts a cluster-scoped object.
func (w *ownership) inNamespace(o manifest.Object) bool {
	return manifest.ClusterScoped(o.GetKind()) || cmp.Or(o.GetNamespace(), w.namespace) == w.namespace && !w.foreign[o.Unstructured]
}

func (w *ownership) namedAfterVault(text string) bool {
	return w.names.MatchString(strings.ToLower(text))
}

// concernsVault reports whether an object is named after Vault, refers to it, or selects its pods.
func (w *ownership) concernsVault(o manifest.Object) bool {
	found := w.namedAfterVault(o.GetName())
	if found || !slices.Contains(attachedKinds, o.GetKind()) {
		return found
	}
	forEachText(nil, o.Object, func(path []string, text string) {
		found = found || path[0] != "metadata" && w.namedAfterVault(text)
	})
	path, selects := selectorFields[o.GetKind()]
	selector, _, _ := unstructured.NestedStringMap(o.Object, path...)
	// Only the empty selector of a Service matches no pod.
	return found || selects && (len(selector) > 0 || o.GetKind() != "Service") && w.maySelect(selector)
}

// maySelect reports false if a selector requires a label that Vault's pods do not have.
func (w *ownership) maySelect(selector map[string]string) bool {
	for key, value := range selector {
		key = key[strings.Index(key, ":")+1:] // Cilium's keys may start with their source
		have, static := w.podLabels[key]
		if key == "io.kubernetes.pod.namespace" {
			have, static = w.namespace, true
		}
		addedLater := !static && (strings.HasPrefix(key, "io.") || strings.Contains(key, "kubernetes.io/pod-") || w.namedAfterVault(key))
		if have != value && !addedLater {
			return false
		}
	}
	return true
}

// findForeign assigns an object without a namespace to the applications in the closest directory above it that has any.
func (w *ownership) findForeign(objects []manifest.Object, vaultFile string) {
	// hasVault has an entry for each directory with an application in it or below it.
	hasVault := map[string]bool{}
	mark := func(file string, isVault bool) {
		for _, dir := range directoriesAbove(file) {
			hasVault[dir] = hasVault[dir] || isVault
		}
	}
	mark(vaultFile, true)
	for _, o := range objects {
		if slices.Contains(applicationKinds, o.GetKind()) && !w.namedAfterVault(o.GetName()) {
			mark(o.File, false)
		}
	}
	for _, o := range objects {
		if o.GetNamespace() != "" || o.File == w.vault.File || manifest.ClusterScoped(o.GetKind()) || w.namedAfterVault(o.GetName()) {
			continue
		}
		for _, dir := range directoriesAbove(o.File) {
			if isVault, found := hasVault[dir]; found {
				w.foreign[o.Unstructured] = !isVault
				break
			}
		}
	}
}

// directoriesAbove starts with the directory of the file.
func directoriesAbove(file string) (all []string) {
	for dir := filepath.Dir(file); !slices.Contains(all, dir); dir = filepath.Dir(dir) {
		all = append(all, dir)
	}
	return all
}

// hides reports whether the checks must not see an object, because they would apply it to Vault. A client of Vault
// stays visible.
func (w *ownership) hides(o manifest.Object) bool {
	switch kind := o.GroupVersionKind(); {
	case w.foreign[o.Unstructured]:
		return slices.Contains(attachedKinds, kind.Kind) || !vaultAddress.MatchString(fmt.Sprint(o.Object))
	case kind.Group == "cilium.io" && strings.HasSuffix(kind.Kind, "NetworkPolicy"):
		selector, _, _ := unstructured.NestedStringMap(o.Object, "spec", "endpointSelector", "matchLabels")
		_, forNodes, _ := unstructured.NestedFieldNoCopy(o.Object, "spec", "nodeSelector")
		return o.Object["specs"] == nil && (forNodes || !w.maySelect(selector))
	case kind.Group == "projectcalico.org":
		return !strings.HasSuffix(kind.Kind, "NetworkPolicy") || !w.inNamespace(o)
	}
	return false
}

// note names a NetworkPolicy that was hidden, because its namespace is only inferred.
func (w *ownership) note(objects []manifest.Object) []string {
	for _, o := range objects {
		if w.foreign[o.Unstructured] && o.GetKind() == "NetworkPolicy" {
			return []string{plain(fmt.Sprintf("Ignored: objects without a namespace in the directories of other applications, "+
				"such as %s at %s. If one is deployed with Vault, set its namespace.", o, o.Position()))}
		}
	}
	return nil
}

// forEachText visits the strings below a value. The items of a list have the path of the list.
func forEachText(path []string, value any, visit func(path []string, text string)) {
	switch value := value.(type) {
	case map[string]any:
		for key, field := range value {
			forEachText(append(slices.Clip(path), key), field, visit)
		}
	case []any:
		for _, item := range value {
			forEachText(path, item, visit)
		}
	case string:
		visit(path, value)
	}
}
