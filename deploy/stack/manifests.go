package stack

import (
	"errors"
	"net"
	"net/netip"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

// Manifests returns the objects of a stack for a cluster with cert-manager, in the order in which to apply them. They
// contain no Secret, and depend only on the arguments. apiServer lists the addresses of the Service default/kubernetes
// and of its endpoints. Options.Custody.CIDRs is required unless the key store's endpoint is an IP address.
// Options.VaultVersion and Options.Seal are required too, because the manifests may be applied to existing data.
//
// The update strategy is OnDelete unless a patch selects another, so applying a change replaces no pod.
func Manifests(opts Options, apiServer []netip.AddrPort) (kube.Objects, error) {
	opts, err := opts.withDefaults()
	if err != nil {
		return nil, err
	}
	err = opts.requireIdentity("without a cluster, the version and the seal of an existing Vault are unknown")
	if err != nil {
		return nil, err
	}
	f := facts{apiServer: apiServer, tls: certificates{managed: true}}
	f.custody, err = opts.Custody.resolve(literalIP)
	if err != nil {
		return nil, err
	}
	unpatched := opts
	unpatched.Patches = nil
	objects, certManager, err := assemble(unpatched, f)
	if err != nil {
		return nil, err
	}
	objects = append(objects, certManager...)
	if err := patchWithOnDeleteDefault(objects, opts.Patches); err != nil {
		return nil, err
	}
	objects, err = complete(objects, opts, f)
	if err != nil {
		return nil, err
	}
	// cert-manager renews the certificate, and the CA does not exist until it creates it.
	ca := objects.Find("ConfigMap", caConfigMap)
	objects = slices.DeleteFunc(objects, func(o *unstructured.Unstructured) bool { return o == ca || o.GetName() == renewalName })
	preventPruning(objects)
	addAnnotations(objects.Find("StatefulSet", statefulSetName), noSubstitution)
	return objects.Sorted(), nil
}

// patchWithOnDeleteDefault applies the patches, and sets the update strategy to OnDelete if they select none. With
// Parallel pod management, RollingUpdate deletes vault-2 even if another pod is down, which loses the quorum. No field
// prevents that without the feature gate MaxUnavailableStatefulSet, which is off by default before Kubernetes 1.37.
func patchWithOnDeleteDefault(objects kube.Objects, patches []Patch) error {
	setType := func(value appsv1.StatefulSetUpdateStrategyType) error {
		return objects.Set("StatefulSet", statefulSetName, string(value), "spec", "updateStrategy", "type")
	}
	if err := setType(""); err != nil {
		return err
	}
	if err := patchAndResize(objects, patches); err != nil {
		return err
	}
	set, err := statefulSetOf(objects)
	switch {
	case err != nil:
		return err
	case set.Spec.UpdateStrategy.Type != "":
		return nil
	case set.Spec.UpdateStrategy.RollingUpdate != nil: // the API server rejects it together with OnDelete
		return setType(appsv1.RollingUpdateStatefulSetStrategyType)
	}
	return setType(appsv1.OnDeleteStatefulSetStrategyType)
}

func literalIP(host string) ([]net.IP, error) {
	ip := net.ParseIP(host)
	if ip == nil {
		return nil, errors.New("manifests must not depend on DNS")
	}
	return []net.IP{ip}, nil
}

// keepAnnotations stop Argo CD and Flux from deleting an object, or reporting one that is not in Git.
var keepAnnotations = map[string]string{
	"argocd.argoproj.io/sync-options":    "Prune=false,Delete=false",
	"argocd.argoproj.io/compare-options": "IgnoreExtraneous",
	"kustomize.toolkit.fluxcd.io/prune":  "disabled",
}

// noSubstitution stops Flux from treating the variables of a shell script as its own postBuild variables.
var noSubstitution = map[string]string{"kustomize.toolkit.fluxcd.io/substitute": "disabled"}

// preventPruning annotates the namespace, the PVCs and the PriorityClass, without which no stack in the cluster can
// create a pod. The PVCs are not in Git, but they inherit the label app.kubernetes.io/instance, by which Argo CD can
// track an application's objects.
func preventPruning(objects kube.Objects) {
	for _, object := range objects.ClusterScoped() {
		addAnnotations(object, keepAnnotations)
	}
	annotateClaims(objects, keepAnnotations)
}

// annotateClaims annotates the StatefulSet's volumeClaimTemplates.
func annotateClaims(objects kube.Objects, annotations map[string]string) {
	set := objects.Find("StatefulSet", statefulSetName)
	for _, claim := range kube.Items(set.Object, "spec", "volumeClaimTemplates") {
		addAnnotations(&unstructured.Unstructured{Object: claim}, annotations)
	}
}

// addAnnotations keeps the values that a patch has set.
func addAnnotations(object *unstructured.Unstructured, annotations map[string]string) {
	object.SetAnnotations(labels.Merge(annotations, object.GetAnnotations()))
}
