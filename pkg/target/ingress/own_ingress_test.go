package ingress_test

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/vaultproof/vaultproof/deploy/ingress/traefik"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target/ingress"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func rendered(t *testing.T) kube.Objects {
	t.Helper()
	objects, err := traefik.Render(traefik.Options{})
	testutil.Must(t, err)
	return objects
}

func typed[T runtime.Object](t *testing.T, objects kube.Objects, kind, name string, into T) T {
	t.Helper()
	testutil.Must(t, runtime.DefaultUnstructuredConverter.FromUnstructured(objects.Find(kind, name).Object, into))
	return into
}

// ownTraefik returns a pod of the ingress that Deploy creates.
func ownTraefik(t *testing.T) *corev1.Pod {
	pod := ingress.ControllerPod(traefik.Namespace, "traefik")
	pod.Spec = typed(t, rendered(t), "Deployment", "traefik", &appsv1.Deployment{}).Spec.Template.Spec
	return pod
}

// Discovery must find the Ingress and the TLSRoute of the vaultproof manifests.
func TestRoutesOfOurManifestsAreFound(t *testing.T) {
	all := rendered(t)
	objects := []runtime.Object{&corev1.Service{
		Namespace: "vault", Name: "vault-active", Spec: corev1.ServiceSpec{ClusterIPs: []string{"192.0.2.3"}, Selector: map[string]string{"a": "b"}},
	}}
	for _, object := range all {
		switch object.GetKind() {
		case "Ingress":
			objects = append(objects, typed(t, all, "Ingress", object.GetName(), &networkingv1.Ingress{}))
		case "Service":
			objects = append(objects, typed(t, all, "Service", object.GetName(), &corev1.Service{}))
		case "EndpointSlice":
			objects = append(objects, typed(t, all, "EndpointSlice", object.GetName(), &discoveryv1.EndpointSlice{}))
		case "IngressClass":
			objects = append(objects, typed(t, all, "IngressClass", object.GetName(), &networkingv1.IngressClass{}))
		}
	}
	found := map[string]ingress.Route{}
	for _, d := range ingress.RoutesIn(t, append(objects, ownTraefik(t)), all...) {
		found[d.Object] = d
	}
	for _, object := range []string{"Ingress ingress/vault", "TLSRoute ingress/vault"} {
		if d := found[object]; d.Host != traefik.DefaultHost || !d.Passthrough || len(d.Secrets) > 0 || len(d.Entries) != 1 || d.Entries[0].DialHTTP == nil {
			t.Errorf("%s: found %+v", object, d)
		}
	}
	if len(found) != 2 {
		t.Errorf("found %d routes, want 2", len(found))
	}
}

// The checks must connect to our Traefik, even though ingress-nginx serves the class nginx.
func TestOwnClassIsServedByTraefik(t *testing.T) {
	pods := ingress.Serving(ingress.OwnController, *ingress.ControllerPod("ingress-nginx", "ingress-nginx"), *ownTraefik(t))
	if len(pods) != 1 || pods[0].Namespace != traefik.Namespace {
		t.Errorf("the pods are %v, want only Traefik's", pods)
	}
}
