package stack

import (
	"errors"
	"net"
	"net/netip"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

// Manifests returns the objects of a stack for a cluster with cert-manager, in the order in which to apply them. They
// contain no Secret, and depend only on the arguments. apiServer lists the addresses of the Service default/kubernetes
// and of its endpoints. Options.Custody.CIDRs is required unless the key store's endpoint is an IP address.
func Manifests(opts Options, apiServer []netip.AddrPort) (kube.Objects, error) {
	opts, err := opts.withDefaults()
	if err != nil {
		return nil, err
	}
	f := facts{apiServer: hostAddresses(apiServer), tls: certificates{managed: true}}
	f.custody, err = opts.Custody.resolve(literalIP)
	if err != nil {
		return nil, err
	}
	objects, certManager, err := assemble(opts, f)
	if err != nil {
		return nil, err
	}
	objects, err = complete(append(objects, certManager...), opts, f)
	if err != nil {
		return nil, err
	}
	// The CA does not exist until cert-manager creates it.
	ca := objects.Find("ConfigMap", caConfigMap)
	objects = slices.DeleteFunc(objects, func(o *unstructured.Unstructured) bool { return o == ca })
	protectData(objects, opts.Namespace)
	return objects.Sorted(), nil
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

// protectData annotates the namespace and the PVCs. The PVCs are not in Git, but they inherit the label
// app.kubernetes.io/instance, by which Argo CD can track an application's objects.
func protectData(objects kube.Objects, namespace string) {
	protected := kube.Objects{objects.Find("Namespace", namespace)}
	field, _, _ := unstructured.NestedFieldNoCopy(objects.Find("StatefulSet", statefulSetName).Object, "spec", "volumeClaimTemplates")
	claims, _ := field.([]any)
	for _, claim := range claims {
		content, _ := claim.(map[string]any)
		protected = append(protected, &unstructured.Unstructured{Object: content})
	}
	for _, object := range protected {
		if object != nil { // a given namespace is not among the objects
			object.SetAnnotations(labels.Merge(keepAnnotations, object.GetAnnotations()))
		}
	}
}
