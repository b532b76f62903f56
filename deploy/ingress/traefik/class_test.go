package traefik

import (
	"slices"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target/ingress"
)

func TestIngressClass(t *testing.T) {
	const nginxController = "k8s.io/ingress-nginx"
	released := class("nginx", nginxController)
	released.Labels = map[string]string{kube.ManagedByLabel: kube.ManagedBy}
	for name, c := range map[string]struct {
		existing          []runtime.Object
		class, controller string
	}{
		"a new cluster":      {nil, ingress.OwnClass, ingress.OwnController},
		"with ingress-nginx": {[]runtime.Object{class("nginx", nginxController)}, ingress.OwnClass, ingress.OwnController},
		"an earlier release": {[]runtime.Object{released}, "nginx", nginxController},
	} {
		t.Run(name, func(t *testing.T) {
			owned, err := ownsNginxClass(t.Context(), fake.NewClientset(c.existing...))
			if err != nil {
				t.Fatal(err)
			}
			objects := renderedFor(t, facts{nginxClass: owned})
			if got := typed(t, objects, "IngressClass", c.class, &networkingv1.IngressClass{}).Spec.Controller; got != c.controller {
				t.Errorf("the controller is %s, want %s", got, c.controller)
			}
			if got := *typed(t, objects, "Ingress", "vault", &networkingv1.Ingress{}).Spec.IngressClassName; got != c.class {
				t.Errorf("the Ingress has class %s, want %s", got, c.class)
			}
			if got := objects.Find("IngressClass", "nginx") != nil; got != owned {
				t.Errorf("IngressClass nginx is applied: %v, want %v", got, owned)
			}
			args := typed(t, objects, "Deployment", "traefik", &appsv1.Deployment{}).Spec.Template.Spec.Containers[0].Args
			if slices.Contains(args, "--providers.kubernetesIngressNGINX.controllerClass="+ingress.OwnController) == owned {
				t.Errorf("Traefik does not serve controller %s: %v", c.controller, args)
			}
		})
	}
}

func class(name, controller string) *networkingv1.IngressClass {
	return &networkingv1.IngressClass{Name: name, Spec: networkingv1.IngressClassSpec{Controller: controller}}
}
