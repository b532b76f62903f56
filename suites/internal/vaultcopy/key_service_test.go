package vaultcopy

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
)

// The test only reads objects from its own API server. It connects to none of these addresses.
func TestOnlyADedicatedKeyServiceIsAllowed(t *testing.T) {
	service := func(ip, balancer string) corev1.Service {
		s := corev1.Service{Spec: corev1.ServiceSpec{
			ClusterIP: ip, ClusterIPs: []string{ip}, Selector: map[string]string{"app": "transit"},
			Ports: []corev1.ServicePort{{Port: 443, TargetPort: intstr.FromInt32(8200)}},
		},
			Namespace: "keys"}
		if balancer != "" {
			s.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: balancer}}
		}
		return s
	}
	var ingress networkingv1.Ingress
	ingress.Status.LoadBalancer.Ingress = []networkingv1.IngressLoadBalancerIngress{{IP: "192.0.2.80"}}
	cluster := clusterWith(t, map[string]any{
		"/api/v1/namespaces/keys/services/transit":  service("10.96.0.5", ""),
		"/api/v1/namespaces/keys/services/headless": service(corev1.ClusterIPNone, ""),
		"/api/v1/namespaces/keys/services/proxy":    service("10.96.0.6", "192.0.2.80"),
		"/api/v1/namespaces/keys/pods":              corev1.PodList{Items: []corev1.Pod{{Status: corev1.PodStatus{Phase: corev1.PodRunning, PodIP: "10.244.0.9"}}}},
		"/apis/networking.k8s.io/v1/ingresses":      networkingv1.IngressList{Items: []networkingv1.Ingress{ingress}},
		"/api/v1/nodes":                             corev1.NodeList{Items: []corev1.Node{{Status: corev1.NodeStatus{Addresses: []corev1.NodeAddress{{Address: "192.0.2.10"}}}}}},
	})
	const pods = `{"ports":[{"port":8200}],"to":[{"podSelector":{"matchLabels":{"app":"transit"}},"namespaceSelector":{"matchLabels":{"kubernetes.io/metadata.name":"keys"}}}]}`
	for _, c := range []struct{ kind, address, given, want string }{
		{transitSeal, "https://transit.keys.svc", "", "[10.96.0.5:443] " + pods},
		{transitSeal, "https://transit-0.headless.keys.svc.cluster.local:8200", "", "[10.244.0.9:8200] " + pods},
		{transitSeal, "https://transit.keys:8300", "", "port 8300, which Service"},
		{transitSeal, "https://transit.keys", "192.0.2.5", "omit the flag"},
		{transitSeal, "https://proxy.keys.svc", "", "belongs to the controller of Ingress"},
		{transitSeal, "https://192.0.2.5:8200", "", `[192.0.2.5:8200] {"ports":[{"port":8200}],"to":[{"ipBlock":{"cidr":"192.0.2.5/32"}}]}`},
		{transitSeal, "https://transit.example.test", "", "to --seal-address"},
		{transitSeal, "https://transit.example.test", "2001:db8::5", `"cidr":"2001:db8::5/128"`},
		{transitSeal, "https://transit.example.test", "192.0.2.80", "belongs to the controller of Ingress"},
		{transitSeal, "https://192.0.2.10:30200", "", "belongs to node"},
		{transitSeal, "http://127.0.0.1:8100", "", "local to Vault's pod"},
		{awsSeal, "", "", "create an interface VPC endpoint"},
		{awsSeal, "", "192.0.2.5", "is a public address"},
		{awsSeal, "", "10.0.1.5", "[10.0.1.5:443]"},
	} {
		var given []netip.Addr
		if c.given != "" {
			given = append(given, netip.MustParseAddr(c.given))
		}
		k, err := findKeyService(t.Context(), cluster, &seal{kind: c.kind, settings: map[string]string{"address": c.address, "region": "test"}}, given)
		got := fmt.Sprint(err)
		if err == nil {
			rule, _ := json.Marshal(k.rule)
			got = fmt.Sprint(k.endpoints(), " ", string(rule))
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestCredentialsStayOutOfThePodSpec(t *testing.T) {
	s, err := source(`seal "transit" { address = "https://transit.keys", mount_path = "m", key_name = "k", token = "hvs.secret", tls_ca_cert = "/ca" }`, nil, nil).read(transitSeal)
	must(t, err)
	spec := corev1.PodSpec{Containers: []corev1.Container{{Env: []corev1.EnvVar{{Name: "https_proxy", Value: "unreachable"}, {Name: "VAULT_CACERT", Value: "unreachable"}}}}}
	removeProxies(&spec.Containers[0])
	(&sealAccess{seal: s, service: &keyService{host: "transit.keys", ips: []netip.Addr{netip.MustParseAddr("10.96.0.5")}}}).applyTo(&spec, sealSecret)
	encoded, err := json.Marshal(spec)
	must(t, err)
	got := string(encoded) + s.stanza().HCL()
	for part, want := range map[string]bool{"hvs.secret": false, "unreachable": false, `"key":"VAULT_TOKEN"`: true, `"mountPath":"` + sealDir: true, `{"ip":"10.96.0.5","hostnames":["transit.keys"]}`: true} {
		if strings.Contains(got, part) != want {
			t.Errorf("contains %s: want %t in %s", part, want, got)
		}
	}
}
