package traefik

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target/ingress"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func TestAPIServers(t *testing.T) {
	port := int32(6443)
	service := &corev1.Service{Namespace: "default", Name: "kubernetes", Spec: corev1.ServiceSpec{ClusterIPs: []string{"10.96.0.1"}, Ports: []corev1.ServicePort{{Port: 443}}}}
	slice := &discoveryv1.EndpointSlice{
		Namespace: "default", Name: "kubernetes", Labels: map[string]string{discoveryv1.LabelServiceName: "kubernetes"},
		Endpoints: []discoveryv1.Endpoint{{Addresses: []string{"172.18.0.2"}}}, Ports: []discoveryv1.EndpointPort{{Port: &port}},
	}
	got, err := kube.APIServers(t.Context(), fake.NewClientset(service, slice))
	if want := []netip.AddrPort{netip.MustParseAddrPort("10.96.0.1:443"), netip.MustParseAddrPort("172.18.0.2:6443")}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %v (%v), want %v", got, err, want)
	}
	if _, err := kube.APIServers(t.Context(), fake.NewClientset()); err == nil {
		t.Error("a cluster without the Service has an API server")
	}
}

// gatewayAPI returns the discovery response for resources of the Gateway API, given as resource.version.
func gatewayAPI(resources string) (lists []*metav1.APIResourceList) {
	versions := map[string]*metav1.APIResourceList{}
	for resource := range strings.FieldsSeq(resources) {
		name, version, _ := strings.Cut(resource, ".")
		if versions[version] == nil {
			versions[version] = &metav1.APIResourceList{GroupVersion: ingress.GatewayGroup + "/" + version}
			lists = append(lists, versions[version])
		}
		versions[version].APIResources = append(versions[version].APIResources, metav1.APIResource{Name: name})
	}
	return lists
}

func TestGatewaySupport(t *testing.T) {
	const (
		core         = "gatewayclasses.v1 gateways.v1 httproutes.v1 grpcroutes.v1 referencegrants.v1beta1 "
		standard     = core + "backendtlspolicies.v1 "
		experimental = "tcproutes.v1alpha2 tlsroutes.v1alpha2 "
	)
	for name, c := range map[string]struct{ served, gap string }{
		"none":             {gap: "Gateway API is not installed"},
		"1.5 standard":     {served: standard + "tlsroutes.v1"},
		"1.5 experimental": {served: standard + experimental + "tlsroutes.v1"},
		"1.4 standard":     {served: standard, gap: "lacks tlsroutes.v1,"},
		"1.4 experimental": {served: standard + experimental, gap: "lacks tlsroutes.v1,"},
		"1.3 experimental": {served: core + experimental, gap: "lacks backendtlspolicies.v1, tlsroutes.v1,"},
	} {
		client := fake.NewClientset()
		client.Resources = gatewayAPI(c.served)
		gap, err := gatewayGap(client.Discovery())
		if err != nil {
			t.Fatal(err)
		}
		if (c.gap == "") != (gap == "") || !strings.Contains(gap, c.gap) {
			t.Errorf("%s: the gap is %q, want %q", name, gap, c.gap)
		}
	}
}

func TestAnIngressWithAnAlphaRouteIsNotUpdated(t *testing.T) {
	service := func(namespace, name string) *corev1.Service {
		return &corev1.Service{Namespace: namespace, Name: name, Spec: corev1.ServiceSpec{
			ClusterIP: "10.96.0.1", ClusterIPs: []string{"10.96.0.1"}, Ports: []corev1.ServicePort{{Port: 443}},
		}}
	}
	for exists, want := range map[bool]string{false: "", true: "upgrade the cluster's Gateway API"} {
		client := fake.NewClientset(service("default", "kubernetes"), service("vault", "vault-active"))
		client.Resources = gatewayAPI("gateways.v1 tlsroutes.v1alpha2")
		if exists {
			traefik := typed(t, renderedFor(t, documented), "Deployment", "traefik", &appsv1.Deployment{})
			traefik.Spec.Template.Spec.Containers[0].Args = []string{"--providers.kubernetesGateway.experimentalChannel=true"}
			testutil.Must(t, client.Tracker().Add(traefik))
		}
		f, gap, err := readClusterInfo(t.Context(), client, Options{Overlay: overlayGKE}.withDefaults())
		testutil.WantError(t, gap, err, want)
		if f.vault.IsValid() {
			t.Errorf("with an existing route: %t, the ingress gets a TLSRoute", exists)
		}
	}
}

func TestVaultAddress(t *testing.T) {
	service := &corev1.Service{Namespace: "vault", Name: "vault-active", Spec: corev1.ServiceSpec{ClusterIP: "10.96.7.7"}}
	opts := Options{Timeout: 2 * readyPoll}.withDefaults()
	if got, err := vaultAddress(t.Context(), fake.NewClientset(service), opts); err != nil || got.String() != "10.96.7.7" {
		t.Errorf("got %s (%v)", got, err)
	}
	service.Spec.ClusterIP = corev1.ClusterIPNone
	for _, client := range []*fake.Clientset{fake.NewClientset(), fake.NewClientset(service)} {
		start := time.Now()
		if _, err := vaultAddress(t.Context(), client, opts); err == nil || !strings.Contains(err.Error(), "deploy Vault first") || time.Since(start) < opts.Timeout/2 {
			t.Errorf("a Service that has no address: %v after %s", err, time.Since(start))
		}
	}
}
