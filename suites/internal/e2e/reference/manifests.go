package reference

import (
	"embed"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/vaultproof/vaultproof/deploy"
	"github.com/vaultproof/vaultproof/deploy/images"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/kube"
)

//go:embed manifests
var manifests embed.FS

// SealPolicy is the NetworkPolicy that lets Vault reach Cloud KMS and the token server.
const SealPolicy = "seal"

// Manifests returns what the owner of the reference Vault keeps in Git for an image of Vault: the rendered chart and
// the other objects of Vault's namespace, without the certificates.
func (i Installation) Manifests(t testing.TB, image string) kube.Objects {
	t.Helper()
	others := i.objects(t, Namespace, "default-deny.yaml", "network.yaml", "snapshots.yaml")
	return slices.Concat(hardenedObjects(t), i.renderChart(t, image), others)
}

// expand returns a file of the directory manifests with the values of its variables.
func (i Installation) expand(t testing.TB, file string) string {
	return strings.NewReplacer(
		"${API_SERVER}", i.APIServer, "${KMS_ADDRESS}", i.KMSAddress, "${INGRESS_ADDRESS}", i.IngressAddress,
		"${CLOUD_IMAGE}", images.SecretManagerRef, "${CLIENT_IMAGE}", Image,
	).Replace(read(t, manifests, "manifests/"+file))
}

func (i Installation) objects(t testing.TB, namespace string, files ...string) (all kube.Objects) {
	for _, file := range files {
		all = append(all, decode(t, namespace, i.expand(t, file))...)
	}
	return all
}

// hardenedObjects adapts deploy/chart/objects.yaml. The cluster has no cert-manager, and the address ranges in the
// NetworkPolicy include real metadata servers, so both are removed.
func hardenedObjects(t testing.TB) kube.Objects {
	objects := decode(t, Namespace, renameRelease.Replace(read(t, deploy.FS, "chart/objects.yaml")))
	objects.Find("Namespace", "vault").SetName(Namespace)
	edit(t, objects.Find("NetworkPolicy", "vault"), func(policy *networkingv1.NetworkPolicy) {
		var rules []networkingv1.NetworkPolicyEgressRule
		for _, rule := range policy.Spec.Egress {
			rule.To = slices.DeleteFunc(rule.To, func(peer networkingv1.NetworkPolicyPeer) bool { return peer.IPBlock != nil })
			if len(rule.To) > 0 {
				rules = append(rules, rule)
			}
		}
		policy.Spec.Egress = rules
	})
	return withoutKinds(objects, "Certificate")
}

// ingress adapts deploy/ingress, which passes TLS through to Vault, so that it can run next to the hardened stack's.
func (i Installation) ingress(t testing.TB) kube.Objects {
	const base, controller = "ingress/base/", "traefik.io/" + Namespace
	rename := strings.NewReplacer(
		"namespace: ingress", "namespace: "+IngressNamespace, "watchNamespace=ingress", "watchNamespace="+IngressNamespace,
		"vaultproof-traefik", IngressNamespace, ": nginx\n", ": "+IngressNamespace+"\n",
		"metadata.name: vault", "metadata.name: "+Namespace, "vault-active.vault.", StatefulSet+"-active."+Namespace+".",
		"vault.vaultproof.test", Host, "192.0.2.1", i.APIServer, "replicas: 2", "replicas: 1",
		"k8s.io/ingress-nginx", controller, "traefik:"+images.DefaultTraefik, "traefik:"+images.TraefikVersion,
	)
	all := kube.Objects{configMap(IngressNamespace, "traefik-config", "routes.toml", read(t, deploy.FS, base+"routes.toml"))}
	for _, file := range []string{"rbac.yaml", "networkpolicy.yaml", "traefik.yaml", "service.yaml", "vault.yaml"} {
		all = append(all, decode(t, IngressNamespace, rename.Replace(read(t, deploy.FS, base+file)))...)
	}
	edit(t, all.Find("Deployment", "traefik"), func(d *appsv1.Deployment) {
		traefik := &d.Spec.Template.Spec.Containers[0]
		traefik.Args = append(traefik.Args, "--providers.kubernetesIngressNGINX.controllerClass="+controller)
	})
	return all
}

func read(t testing.TB, files embed.FS, path string) string {
	text, err := files.ReadFile(path)
	harness.Must(t, err)
	return string(text)
}

func decode(t testing.TB, namespace, text string) kube.Objects {
	objects, err := kube.Decode([]byte(text))
	harness.Must(t, err)
	for _, object := range withoutKinds(objects, "Namespace", "ClusterRole", "ClusterRoleBinding", "IngressClass") {
		object.SetNamespace(namespace)
	}
	return objects
}

func withoutKinds(objects kube.Objects, kinds ...string) kube.Objects {
	return slices.DeleteFunc(slices.Clone(objects), func(o *unstructured.Unstructured) bool {
		return slices.Contains(kinds, o.GetKind())
	})
}

// edit changes an object through its Go type.
func edit[T any](t testing.TB, object *unstructured.Unstructured, change func(*T)) {
	var typed T
	harness.Must(t, runtime.DefaultUnstructuredConverter.FromUnstructured(object.Object, &typed))
	change(&typed)
	changed, err := runtime.DefaultUnstructuredConverter.ToUnstructured(&typed)
	harness.Must(t, err)
	delete(changed, "status")
	object.Object = changed
}

func coreObject(kind, namespace, name string, content fields) *unstructured.Unstructured {
	object := &unstructured.Unstructured{Object: content}
	object.SetAPIVersion("v1")
	object.SetKind(kind)
	object.SetNamespace(namespace)
	object.SetName(name)
	return object
}

func configMap(namespace, name, key, value string) *unstructured.Unstructured {
	return coreObject("ConfigMap", namespace, name, fields{"data": fields{key: value}})
}
