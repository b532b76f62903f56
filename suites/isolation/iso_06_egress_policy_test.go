package isolation

import (
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/vaultproof/vaultproof/pkg/target"
)

func TestRequiredEndpoints(t *testing.T) {
	service := func(namespace, name, ip string, port int32, marks map[string]string) *corev1.Service {
		return &corev1.Service{
			Namespace: namespace, Name: name, Labels: marks,
			Spec: corev1.ServiceSpec{ClusterIP: ip, Ports: []corev1.ServicePort{{Port: port}}},
		}
	}
	api := service("default", "kubernetes", "10.96.0.1", 443, nil)
	dns := service("kube-system", "kube-dns", "10.96.0.10", 53, map[string]string{"k8s-app": "kube-dns"})
	custody := &corev1.ConfigMap{Namespace: "vault", Name: custodyConfig, Data: map[string]string{"endpoint": "10.9.8.7:8443"}}
	published := []corev1.Pod{labeledPod("vault-0")}
	places := func(vault []corev1.Pod, objects ...runtime.Object) ([]endpoint, error) {
		return requiredEndpoints(t.Context(), &target.Target{Namespace: "vault", Client: fake.NewClientset(objects...)}, vault, target.Traits{})
	}
	endpoints, err := places(published, api, dns, custody)
	if err != nil || len(endpoints) != 3 || endpoints[0].address != "10.96.0.1:443" || endpoints[1].address != "10.96.0.10:53" || endpoints[2].address != "10.9.8.7:8443" {
		t.Errorf("places %+v (%v)", endpoints, err)
	}
	for _, d := range endpoints {
		if d.want != open || d.optional != (d.to == "DNS") { // DNS may be allowed over UDP only
			t.Errorf("%s is wanted %s, optional %t", d.to, d.want, d.optional)
		}
	}
	if endpoints, err := places(published, api); err != nil || len(endpoints) != 1 {
		t.Errorf("without a key store and DNS: %+v (%v)", endpoints, err)
	}
	another := &corev1.ConfigMap{ObjectMeta: custody.ObjectMeta, Data: map[string]string{"owner": "somebody"}}
	if endpoints, err := places(published, api, another); err != nil || len(endpoints) != 1 {
		t.Errorf("with a ConfigMap that names no key store: %+v (%v), want only the API server", endpoints, err)
	}
	// A Vault without service registration may be blocked from the API server. Its own pods are then the control.
	silent := pod("vault", "vault-0", "a", "")
	silent.Status.PodIP = "10.0.0.9"
	if endpoints, err := places([]corev1.Pod{silent}, api, dns); err != nil || len(endpoints) != 4 || !endpoints[0].optional ||
		endpoints[2].address != "10.0.0.9:8200" || !endpoints[2].optional || endpoints[2].pod != "vault-0" || endpoints[3].address != "10.0.0.9:8201" || endpoints[2].without != "" {
		t.Errorf("of a Vault that publishes nothing: %+v (%v)", endpoints, err)
	}
	_, err = places(published)
	expectError(t, "no API server", err, "default/kubernetes")
	if d := keyStoreEndpoint(""); d.address != "secretmanager.googleapis.com:443" {
		t.Errorf("Google Secret Manager is at %s", d.address)
	}
}

func TestEgressProbes(t *testing.T) {
	vault := pod("vault", "vault-0", "a", "")
	vault.Status.HostIP = "172.18.0.3"
	const outside = "172.18.0.99:443"
	probePods := egressProbes("vault", "default", vaultLabels, []endpoint{endpointAt("the API server", "10.96.0.1", 443, open)}, "10.0.0.7", forbidden(outside, []corev1.Pod{vault, vault}, nil))
	want := map[string]map[string]string{
		"insider":  {"10.96.0.1:443": open, outside: expectBlocked, "172.18.0.3:10250": expectBlocked, "10.0.0.7:8080": expectBlocked, "10.0.0.7:9": try},
		"outsider": {outside: try, "172.18.0.3:10250": try, "10.0.0.7:8080": open, "10.0.0.7:9": try},
	}
	var all []found
	for _, g := range probePods {
		if len(g.endpoints) != len(want[g.role]) {
			t.Errorf("%s has %d endpoints, want %d", g.role, len(g.endpoints), len(want[g.role]))
		}
		if args := g.args(); !slices.Contains(args, "try="+outside) || slices.Contains(args, "shut="+outside) {
			t.Errorf("%s has arguments %v, want the external host to be tried once", g.role, args)
		}
		for _, d := range g.endpoints {
			if want[g.role][d.address] != d.want {
				t.Errorf("%s: %s is wanted %s, want %q", g.role, d.address, d.want, want[g.role][d.address])
			}
			all = append(all, found{endpoint: d, probePod: g.who, on: "172.18.0.9", Open: true})
		}
	}
	if probePods[0].outbound || probePods[1].namespace == "vault" {
		t.Error("the insider must be under Vault's policies, the outsider must not")
	}
	// Without any policy, or on a network that ignores them, everything is open.
	expectError(t, "no policy", resultOf(excludeOwnNode(all), blockForbiddenEndpoints("none")), outside, "172.18.0.3:10250", "10.0.0.7:8080")
	if n := connectionsTo(outside, []found{{address: outside, Attempts: 1}, {address: outside, Attempts: 1}, {Attempts: 9}}); n != 2 {
		t.Errorf("%d connections to the external host, want 2", n)
	}
	https := []protocolPort{{corev1.ProtocolTCP, httpsPort}}
	for place, spared := range map[string][]protocolPort{"": nil, outside: https} {
		if endpoints := forbidden(place, []corev1.Pod{vault}, spared); len(endpoints) != 1 || endpoints[0].address != "172.18.0.3:10250" {
			t.Errorf("with external host %q and %v spared, %+v must be blocked, want only the kubelet", place, spared, endpoints)
		}
	}
	if endpoints := forbidden("172.18.0.99:80", []corev1.Pod{vault}, https); len(endpoints) != 2 {
		t.Errorf("an external host on a port that is not spared is not tried: %+v", endpoints)
	}
}

// A new pod can connect anywhere until the network plugin applies its policies.
func TestRequiredEndpointsAreTriedOncePoliciesApply(t *testing.T) {
	needed := peerEndpoints([]corev1.Pod{{Status: corev1.PodStatus{PodIP: "10.0.0.1"}}, {Status: corev1.PodStatus{PodIP: "10.0.0.2"}}}, 8200, 8201, true)
	insider := egressProbes("vault", "default", vaultLabels, needed, "10.0.0.7", nil)[0]
	args := insider.args()
	var reports []report
	for _, arg := range args {
		if want, address, is := strings.Cut(arg, "="); is {
			reports = append(reports, report{Address: address, Want: want, Open: want == open}) // blocked by the second attempt
		}
	}
	all, err := match(insider.endpoints, reports)
	if err != nil {
		t.Fatal(err)
	}
	cut := 0
	for _, f := range all {
		if f.without != "" && !f.Open {
			cut++
		}
	}
	if cut != len(needed) {
		t.Errorf("%d of %d endpoints count as blocked, with arguments %v", cut, len(needed), args)
	}
}

func TestExcludeOwnNode(t *testing.T) {
	home := found{endpoint: endpointAt("the kubelet of node a", "172.18.0.3", kubeletPort, expectBlocked), on: "172.18.0.3", Open: true}
	away := home
	away.on = "172.18.0.4"
	expectError(t, "its own node", resultOf(excludeOwnNode([]found{home}), blockForbiddenEndpoints("")))
	expectError(t, "another node", resultOf(excludeOwnNode([]found{home, away}), blockForbiddenEndpoints("")), "the kubelet of node a")
}

func TestUnproved(t *testing.T) {
	at := func(address string, f found) found {
		f.address = address
		return f
	}
	all := []found{
		at("203.0.113.7:443", seen("a place outside", try, false)), at("203.0.113.7:443", seen("a place outside", expectBlocked, false)),
		at("172.18.0.3:10250", seen("a kubelet", try, true)), at("172.18.0.3:10250", seen("a kubelet", expectBlocked, false)),
		at("10.96.0.1:443", seen("the API server", try, false)), // has no expectation
	}
	if left := unproved(all); len(left) != 1 || left[0].to != "a place outside" {
		t.Errorf("unproved %+v", left)
	}
}
