package ingress

import (
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	networkingv1 "k8s.io/api/networking/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	dynamicfake "k8s.io/client-go/dynamic/fake"
	"k8s.io/client-go/kubernetes/fake"
	ktesting "k8s.io/client-go/testing"
)

// cluster is a fake cluster for ingress discovery.
type cluster struct {
	client  *fake.Clientset
	dynamic *dynamicfake.FakeDynamicClient
	// dialed are the addresses that the guard would have connected to.
	dialed []string
}

func clusterOf(t *testing.T, objects []runtime.Object, gateways ...*unstructured.Unstructured) *cluster {
	t.Helper()
	lists := map[schema.GroupVersionResource]string{}
	for _, kind := range routeKinds {
		for _, version := range kind.versions {
			lists[schema.GroupVersionResource{Group: GatewayGroup, Version: version, Resource: kind.resource}] = kind.name + "List"
		}
	}
	lists[openShiftRoutes] = "RouteList"
	for _, kind := range proxyKinds {
		lists[schema.GroupVersionResource{Group: kind.group, Version: "v1", Resource: kind.resource}] = "List"
	}
	c := &cluster{client: fake.NewClientset(objects...), dynamic: dynamicfake.NewSimpleDynamicClientWithCustomListKinds(runtime.NewScheme(), lists)}
	resources := map[string]schema.GroupVersionResource{
		"TLSRoute": gatewayResource("tlsroutes"), "HTTPRoute": gatewayResource("httproutes"),
		"Gateway": gatewayResource("gateways"), "GatewayClass": gatewayResource("gatewayclasses"), "Route": openShiftRoutes,
	}
	for _, g := range gateways {
		resource, known := resources[g.GetKind()]
		if !known {
			continue
		}
		if err := c.dynamic.Tracker().Create(resource, g, g.GetNamespace()); err != nil {
			t.Fatal(err)
		}
	}
	return c
}

// refuse makes list requests for a resource fail.
func refuse(f *ktesting.Fake, resource string, refusal error) {
	f.PrependReactor("list", resource, func(ktesting.Action) (bool, runtime.Object, error) { return true, nil, refusal })
}

func (c *cluster) discover(t *testing.T) Ways {
	t.Helper()
	f := &finder{client: c.client, dynamic: c.dynamic, vault: Vault{Namespace: "vault", Services: []string{"vault-active", "vault-internal"}}}
	f.guard = c.offlineGuard()
	discovered, err := f.find(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return discovered
}

func routesIn(t *testing.T, objects []runtime.Object, gateways ...*unstructured.Unstructured) []Route {
	t.Helper()
	return clusterOf(t, objects, gateways...).discover(t).Doors
}

func controllerPod(namespace, app string) *corev1.Pod {
	return &corev1.Pod{
		Namespace: namespace, Name: app + "-0", Labels: map[string]string{"app.kubernetes.io/name": app},
		Spec:   corev1.PodSpec{Containers: []corev1.Container{{Ports: []corev1.ContainerPort{{Name: "web", ContainerPort: 8000}, {Name: "websecure", ContainerPort: 8443}}}}},
		Status: corev1.PodStatus{Phase: corev1.PodRunning, Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}},
	}
}

func class(name, controller string) *networkingv1.IngressClass {
	return &networkingv1.IngressClass{Name: name, Spec: networkingv1.IngressClassSpec{Controller: controller}}
}

func ingressTo(namespace, service, host string, edit func(*networkingv1.Ingress)) *networkingv1.Ingress {
	name := "nginx"
	ing := &networkingv1.Ingress{
		Namespace: namespace, Name: "way", Annotations: map[string]string{PassthroughAnnotation: "true"},
		Spec: networkingv1.IngressSpec{IngressClassName: &name, Rules: []networkingv1.IngressRule{{Host: host,
			HTTP: &networkingv1.HTTPIngressRuleValue{Paths: []networkingv1.HTTPIngressPath{{Path: "/", Backend: networkingv1.IngressBackend{Service: &networkingv1.IngressServiceBackend{Name: service}}}}}}}},
	}
	if edit != nil {
		edit(ing)
	}
	return ing
}

func TestThirdPartyIngresses(t *testing.T) {
	nginx := []runtime.Object{class("nginx", "k8s.io/ingress-nginx"), controllerPod("ingress-nginx", "ingress-nginx"), controllerPod("edge", "traefik")}
	for name, c := range map[string]struct {
		ingress *networkingv1.Ingress
		judge   func(Route) bool
	}{
		"passes TLS through": {ingressTo("vault", "vault-active", "v.example.org", nil), func(d Route) bool {
			// An unrelated Traefik must not be selected.
			return d.Passthrough && len(d.Pods) == 1 && d.Pods[0].Name == "ingress-nginx-0"
		}},
		"terminates TLS": {ingressTo("vault", "vault-active", "v.example.org", func(i *networkingv1.Ingress) {
			i.Annotations = nil
			i.Spec.TLS = []networkingv1.IngressTLS{{SecretName: "edge", Hosts: []string{"v.example.org"}}}
		}), func(d Route) bool {
			return !d.Passthrough && slices.Equal(d.Secrets, []string{"vault/edge"}) && len(d.Entries) == 1
		}},
		"unknown controller": {ingressTo("vault", "vault-active", "*.example.org", func(i *networkingv1.Ingress) {
			other := "cloud"
			i.Spec.IngressClassName = &other
			i.Status.LoadBalancer.Ingress = []networkingv1.IngressLoadBalancerIngress{{IP: "192.0.2.9"}}
		}), func(d Route) bool {
			return len(d.Pods) == 0 && len(d.Entries) == 1 && d.Entries[0].Name == "address 192.0.2.9" && d.Name() == "vault.example.org"
		}},
		"a default backend": {ingressTo("vault", "", "", func(i *networkingv1.Ingress) {
			i.Spec.Rules = nil
			i.Spec.DefaultBackend = &networkingv1.IngressBackend{Service: &networkingv1.IngressServiceBackend{Name: "vault-internal"}}
		}), func(d Route) bool { return d.Host == "" }},
	} {
		routes := routesIn(t, append(slices.Clone(nginx), c.ingress))
		if len(routes) != 1 || !c.judge(routes[0]) {
			t.Errorf("%s: found %+v", name, routes)
		}
	}
}

// Each controller has its own passthrough annotation.
func TestIngressesThatPassTLSThrough(t *testing.T) {
	for annotation, want := range map[string]bool{
		PassthroughAnnotation + "=true":                      true,
		PassthroughAnnotation + "=false":                     false,
		"haproxy.org/ssl-passthrough=true":                   true,
		"haproxy-ingress.github.io/ssl-passthrough=true":     true,
		"ingress.cilium.io/tls-passthrough=enabled":          true,
		"ingress.cilium.io/tls-passthrough=disabled":         false,
		"route.openshift.io/termination=passthrough":         true,
		"route.openshift.io/termination=reencrypt":           false,
		"haproxy.org/ssl-passthrough-port=true":              false,
		"nginx.ingress.kubernetes.io/backend-protocol=HTTPS": false,
	} {
		name, value, _ := strings.Cut(annotation, "=")
		if got := hasAnnotation(map[string]string{name: value}, passthrough); got != want {
			t.Errorf("%s: passes TLS through: %t, want %t", annotation, got, want)
		}
	}
}

// The pods of an unknown controller cannot be found, regardless of its configuration.
func TestForeignControllers(t *testing.T) {
	for name, c := range map[string]struct {
		controller string
		blind      bool
		want       bool
	}{
		"of a cloud":                  {"cloud.example.org/ingress", false, true},
		"known, and not there":        {"projectcontour.io/contour", false, false},
		"without a class":             {"", false, false},
		"whose pods cannot be listed": {"cloud.example.org/ingress", true, false},
	} {
		rule := ingressTo("vault", "vault-active", "v.example.org", func(i *networkingv1.Ingress) {
			i.Status.LoadBalancer.Ingress = []networkingv1.IngressLoadBalancerIngress{{IP: "192.0.2.9"}}
		})
		in := clusterOf(t, []runtime.Object{class("nginx", c.controller), rule})
		if c.blind {
			refuse(&in.client.Fake, "pods", apierrors.NewForbidden(schema.GroupResource{}, "", nil))
		}
		if routes := in.discover(t).Doors; len(routes) != 1 || routes[0].Foreign != c.want {
			t.Errorf("a controller %s: found %+v, want it foreign: %t", name, routes, c.want)
		}
	}
}

// Each of two ingress-nginx installations serves only the classes that name it.
func TestControllerClassSelectsTheInstallation(t *testing.T) {
	expected := func(namespace, class string) *corev1.Pod {
		pod := controllerPod(namespace, "ingress-nginx")
		pod.Spec.Containers[0].Args = []string{"/nginx-ingress-controller", "--controller-class=" + class}
		return pod
	}
	const inside = "k8s.io/internal-ingress-nginx"
	both := []runtime.Object{expected("public", nginxController), expected("inside", inside), class("nginx", nginxController), class("internal", inside)}
	for name, want := range map[string]string{"nginx": "public", "internal": "inside"} {
		rule := ingressTo("vault", "vault-active", "v.example.org", func(i *networkingv1.Ingress) { i.Spec.IngressClassName = &name })
		routes := routesIn(t, append(slices.Clone(both), rule))
		if len(routes) != 1 || len(routes[0].Pods) != 1 || routes[0].Pods[0].Namespace != want {
			t.Errorf("class %s: found %+v, want the pod in namespace %s", name, routes, want)
		}
	}
}

func TestRoutesToOtherServicesAreIgnored(t *testing.T) {
	elsewhere := &corev1.Service{Namespace: "web", Name: "alias", Spec: corev1.ServiceSpec{Type: corev1.ServiceTypeExternalName, ExternalName: "vault-active.other.svc.cluster.local"}}
	manual := &corev1.Service{Namespace: "web", Name: "by-hand"}
	endpoint := &discoveryv1.EndpointSlice{
		Namespace: "web", Name: "by-hand", Labels: map[string]string{discoveryv1.LabelServiceName: "by-hand"},
		Endpoints: []discoveryv1.Endpoint{{Addresses: []string{"192.0.2.77"}}},
	}
	for name, ing := range map[string]*networkingv1.Ingress{
		"another service":             ingressTo("vault", "shop", "shop.example.org", nil),
		"the same name elsewhere":     ingressTo("web", "vault-active", "shop.example.org", nil),
		"an alias of another service": ingressTo("web", "alias", "shop.example.org", nil),
		"endpoints written by hand":   ingressTo("web", "by-hand", "shop.example.org", nil),
	} {
		if routes := routesIn(t, []runtime.Object{ing, elsewhere, manual, endpoint}); len(routes) > 0 {
			t.Errorf("%s: found %+v", name, routes)
		}
	}
}

// Discovery reports the kinds that are missing or forbidden, and finds the rest.
func TestMissingAndForbiddenKindsAreReported(t *testing.T) {
	forbidden := apierrors.NewForbidden(schema.GroupResource{}, "", nil)
	objects := []runtime.Object{class("nginx", "k8s.io/ingress-nginx"), controllerPod("edge", "traefik"), ingressTo("vault", "vault-active", "v.example.org", nil)}
	for name, c := range map[string]struct {
		edit     func(*cluster)
		routes   int
		expected string
	}{
		"no Gateway API": {func(c *cluster) {
			refuse(&c.dynamic.Fake, "tlsroutes", apierrors.NewNotFound(schema.GroupResource{}, ""))
		}, 1, "TLSRoute: the cluster does not serve this resource"},
		"routes are secret":      {func(c *cluster) { refuse(&c.dynamic.Fake, "tlsroutes", forbidden) }, 1, "TLSRoute: listing TLSRoutes"},
		"HTTPRoutes are secret":  {func(c *cluster) { refuse(&c.dynamic.Fake, "httproutes", forbidden) }, 1, "HTTPRoute: listing HTTPRoutes"},
		"Ingresses are secret":   {func(c *cluster) { refuse(&c.client.Fake, "ingresses", forbidden) }, 0, "Ingress: listing Ingresses"},
		"controllers are secret": {func(c *cluster) { refuse(&c.client.Fake, "pods", forbidden) }, 1, ""},
		"classes are secret":     {func(c *cluster) { refuse(&c.client.Fake, "ingressclasses", forbidden) }, 1, ""},
		"services are secret":    {func(c *cluster) { refuse(&c.client.Fake, "services", forbidden) }, 1, "Service in another namespace"},
	} {
		in := clusterOf(t, objects)
		c.edit(in)
		discovered := in.discover(t)
		if len(discovered.Doors) != c.routes || !strings.Contains(strings.Join(discovered.Absent, "\n"), c.expected) || (c.expected == "") != (len(discovered.Absent) == 0) {
			t.Errorf("%s: found %d routes, absent %q", name, len(discovered.Doors), discovered.Absent)
		}
		if secret := strings.HasSuffix(name, "are secret") && c.expected != ""; secret != (len(discovered.Hidden) > 0) {
			t.Errorf("%s: %q are hidden", name, discovered.Hidden)
		}
	}
}

func TestIngressFromTheTargetFile(t *testing.T) {
	for address, want := range map[string]string{"192.0.2.9": "address 192.0.2.9", "vault.example.org:8443": "address vault.example.org", "[fd00::9]:443": "address fd00::9", "fd00::9": "address fd00::9"} {
		if d := Told("vault.example.org", address); len(d.Entries) != 1 || d.Entries[0].Name != want || d.Host != "vault.example.org" || d.Entries[0].DialHTTP == nil {
			t.Errorf("%s: %+v", address, d)
		}
	}
}

// The wildcard of an Ingress matches one label; that of a TLSRoute matches any number.
func TestServes(t *testing.T) {
	for name, c := range map[string]struct {
		route Route
		want  []string
	}{
		"one name":          {Route{Host: "v.example.org"}, []string{"v.example.org"}},
		"no name":           {Route{}, nil},
		"an Ingress's star": {Route{Host: "*.example.org"}, []string{"v.example.org"}},
		"a TLSRoute's star": {Route{Host: "*.example.org", AnyDepth: true}, []string{"v.example.org", "x.v.example.org"}},
	} {
		var served []string
		for _, name := range []string{"", "example.org", "v.example.org", "x.v.example.org", "vexample.org", ".example.org"} {
			if c.route.Serves(name) {
				served = append(served, name)
			}
		}
		if !slices.Equal(served, c.want) {
			t.Errorf("%s serves %q, want %q", name, served, c.want)
		}
	}
}

// On kind, an Ingress has no address that could decide between several installations of Traefik.
func TestTraefikServesOnlyTheControllersOfItsProviders(t *testing.T) {
	traefik := func(namespace string, arguments ...string) *corev1.Pod {
		pod := controllerPod(namespace, "traefik")
		pod.Spec.Containers[0].Args = arguments
		return pod
	}
	installations := []runtime.Object{
		traefik("stack", "--providers.kubernetesIngressNGINX.controllerClass="+OwnController,
			"--providers.kubernetesGateway.namespaces=ingress"),
		traefik("reference", "--providers.kubernetesingressnginx.controllerclass=example.org/reference"),
		traefik("mixed", "--providers.kubernetesingressnginx.controllerclass=traefik.io/mixed", "--providers.kubernetesingress"),
		traefik("default"),
	}
	for controller, want := range map[string][]string{
		OwnController:                   {"stack"},
		nginxController:                 {"default"},
		"example.org/reference":         {"reference"},
		"traefik.io/ingress-controller": {"default", "mixed"},
		"traefik.io/gateway-controller": {"default", "stack"},
	} {
		rule := ingressTo("vault", "vault-active", "v.example.org", func(*networkingv1.Ingress) {})
		var got []string
		for _, route := range routesIn(t, append(slices.Clone(installations), class("nginx", controller), rule)) {
			for _, pod := range route.Pods {
				got = append(got, pod.Namespace)
			}
		}
		slices.Sort(got)
		if !slices.Equal(got, want) {
			t.Errorf("controller %s is served in the namespaces %v, want %v", controller, got, want)
		}
	}
}
