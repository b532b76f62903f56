package lint

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/vaultproof/vaultproof/pkg/base/english"
	"github.com/vaultproof/vaultproof/pkg/kube/manifest"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	runner "github.com/vaultproof/vaultproof/suites/internal/run"
)

// Related returns the objects in [manifest.Set.Elsewhere] that would apply to the Vault in a namespace; none if the set
// does not have exactly one.
func Related(set *manifest.Set, namespace string) []manifest.Object {
	vault, err := set.SelectVault(namespace, "")
	if err != nil {
		return nil
	}
	return newOwnership(set, vault, cmp.Or(vault.GetNamespace(), namespace, metav1.NamespaceDefault)).related(set)
}

// related omits the objects that the input has too, because those are another environment's version.
func (w *ownership) related(set *manifest.Set) []manifest.Object {
	id := func(o manifest.Object) [3]string {
		return [3]string{o.GetKind(), cmp.Or(o.GetNamespace(), w.namespace), o.GetName()}
	}
	defined := map[[3]string]bool{}
	for _, o := range set.Objects {
		defined[id(o)] = true
	}
	return slices.DeleteFunc(slices.Clone(set.Elsewhere), func(o manifest.Object) bool {
		return defined[id(o)] || w.hides(o) || !w.appliesFromElsewhere(o)
	})
}

// appliesFromElsewhere reports whether an object outside the input would apply to Vault if it were deployed.
func (w *ownership) appliesFromElsewhere(o manifest.Object) bool {
	switch kind := o.GetKind(); {
	case providedName(o) != "" && w.referenced[providedName(o)] && cmp.Or(o.GetNamespace(), w.namespace) == w.namespace:
		return true
	case kind == "Namespace":
		return o.GetName() == w.namespace
	case strings.HasSuffix(kind, "NetworkPolicy") && kind != "NetworkPolicy" && kind != "CiliumNetworkPolicy": // cluster-wide
		return true
	case kind == "CiliumNetworkPolicy":
		return o.GetNamespace() == w.namespace
	case slices.Contains(attachedKinds, kind):
		return o.GetNamespace() == w.namespace && w.concernsVault(o)
	}
	// An unsealer may run in any namespace.
	return slices.Contains([]string{"Deployment", "DaemonSet", "StatefulSet", "CronJob", "ConfigMap"}, o.GetKind()) &&
		strings.Contains(fmt.Sprint(o.Object), "unseal")
}

// providedName returns the name under which a pod refers to an object, or to the Secret that is created from it; empty
// for other kinds.
func providedName(o manifest.Object) string {
	switch o.GetKind() {
	case "Certificate":
		name, _, _ := unstructured.NestedString(o.Object, "spec", "secretName")
		return name
	case "ExternalSecret":
		name, _, _ := unstructured.NestedString(o.Object, "spec", "target", "name")
		return cmp.Or(name, o.GetName())
	case "Secret", "SealedSecret", "ConfigMap", "ServiceAccount", "PersistentVolumeClaim":
		return o.GetName()
	}
	return ""
}

// withdrawDefinedElsewhere removes the findings that the repository's other objects would resolve, and returns a note
// about those and about the ones that they would add. The objects are not simply added, because it is unknown whether
// and how they are deployed.
func withdrawDefinedElsewhere(ctx context.Context, set *manifest.Set, file target.File, s subject, results []runner.StaticResult) []string {
	others := s.store.owner.related(set)
	if len(others) == 0 {
		return nil
	}
	all := *set
	all.Objects = slices.Concat(others, set.Objects) // the last definition takes effect
	_, complete, err := runChecks(ctx, &all, file)
	if err != nil { // one of the other objects is invalid, and so resolves nothing
		return nil
	}
	ids := withdraw(results, definedElsewhere, func(id, cause, message string) bool {
		r := complete[slices.IndexFunc(complete, func(r runner.StaticResult) bool { return r.ID == id })]
		if cause == "" {
			return !slices.Contains(r.Warnings, message)
		}
		return !slices.ContainsFunc(r.Findings, func(f report.Finding) bool { return f.Cause == cause })
	})
	for i, r := range complete {
		adds := len(r.Findings) > len(results[i].Findings) || len(r.Warnings) > len(results[i].Warnings)
		if adds && !slices.Contains(ids, r.ID) {
			ids = append(ids, r.ID)
		}
	}
	if len(ids) == 0 {
		return nil
	}
	var files []string
	for _, o := range others {
		if !slices.Contains(files, o.File) {
			files = append(files, o.File)
		}
	}
	return []string{plain(fmt.Sprintf("Not checked in full: %s. The repository has objects for Vault that are not part of the input, in %s. "+
		"To check them, also pass their directories.", strings.Join(ids, ", "), english.ListFirst(files, 5)))}
}
