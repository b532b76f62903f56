package isolation

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/vaultproof/vaultproof/pkg/target"
)

func stackSpec() corev1.PodSpec {
	return corev1.PodSpec{Containers: []corev1.Container{
		{Name: "vault", Ports: []corev1.ContainerPort{{ContainerPort: 8200}, {ContainerPort: 8201}, {ContainerPort: 8202}, {ContainerPort: 9, Protocol: corev1.ProtocolUDP}}},
		{Name: "bootstrap", Ports: []corev1.ContainerPort{{ContainerPort: 8210}}},
		{Name: "other", Ports: []corev1.ContainerPort{{ContainerPort: 80}, {ContainerPort: 9102}}},
	}}
}

func TestPortsOf(t *testing.T) {
	p := portsOf(stackSpec(), &target.Target{Container: "vault", SidecarContainer: "bootstrap"}, 8201)
	for port, class := range map[int32]portClass{8200: forClients, 8201: forPeers, 8202: forSpare, 8210: forScrapers, 80: forAdditional, 9102: forAdditional} {
		if p.class(port) != class {
			t.Errorf("port %d has class %d, want %d", port, p.class(port), class)
		}
	}
	if len(p.all()) != 6 {
		t.Errorf("ports %v", p.all())
	}
	if hosted := p.hosted(); len(hosted) != 5 || slices.Contains(hosted, 80) {
		t.Errorf("a pod that is not root listens on %v", hosted)
	}
	// If the configuration changes the cluster port, 8201 is unused.
	if p := portsOf(stackSpec(), &target.Target{Container: "vault", SidecarContainer: "bootstrap"}, 9201); p.class(9201) != forPeers || p.class(8201) != forSpare {
		t.Errorf("peers on 9201: port 9201 has class %d, and 8201 has %d", p.class(9201), p.class(8201))
	}
	// A pod that declares no ports has the two default ports.
	if p := portsOf(corev1.PodSpec{}, &target.Target{Container: "vault"}, 8201); len(p.all()) != 2 {
		t.Errorf("ports %v", p.all())
	}
}

func TestVaultPorts(t *testing.T) {
	vault := pod("vault", "vault-0", "a", "")
	p := ports{forClients: {8200}, forPeers: {8201}, forScrapers: {8210}}
	_, err := vaultPorts([]corev1.Pod{vault}, p)
	expectError(t, "no address", err, "vault-0 has no IP address")
	_, err = vaultPorts(nil, p)
	expectError(t, "no pod", err, "no Vault pod")
	vault.Status.PodIP = "10.0.0.9"
	all, err := vaultPorts([]corev1.Pod{vault}, p)
	if err != nil || len(all) != 3 || all[2].address != "10.0.0.9:8210" || all[2].class != forScrapers || all[2].want != expectBlocked {
		t.Errorf("entrances %+v (%v)", all, err)
	}
}

// Third-party policies do not use the stack's labels.
func TestApplicableProbes(t *testing.T) {
	probePods := ingressProbes("vault", "default", labels.Set{"component": "server"}, nil, nil)
	for name, c := range map[string]struct {
		from []labels.Set // the labels that the policy allows
		want int
	}{
		"the stack":   {[]labels.Set{{clientLabel: clientValue}, {scraperLabel: scraperValue}, {"component": "server"}}, 5},
		"third party": {[]labels.Set{{"role": "client"}, {"component": "server"}}, 3},
		"no peers":    {nil, 2},
	} {
		s := policyContext{around: hardened()}
		s.template.Labels = vaultLabels
		var rule networkingv1.NetworkPolicyIngressRule
		for _, selector := range c.from {
			rule.From = append(rule.From, networkingv1.NetworkPolicyPeer{PodSelector: &metav1.LabelSelector{MatchLabels: selector}})
		}
		s.around.policies[1].Spec.Ingress = []networkingv1.NetworkPolicyIngressRule{rule}
		some, left, err := s.applicableProbes(probePods)
		if err != nil || len(some) != c.want || len(some)+len(left) != len(probePods) {
			t.Errorf("%s: %d probe pods are used, %v are not (%v), want %d", name, len(some), left, err, c.want)
		}
		if some[0].role != "stranger" {
			t.Errorf("%s: the stranger is not tried", name)
		}
	}
}

// Each probe pod has the right expectations, and noneReachable reports it if it connects to a blocked port.
func TestIngressProbes(t *testing.T) {
	vault := pod("vault", "vault-0", "a", "")
	vault.Status.PodIP = "10.0.0.9"
	p := ports{forClients: {8200}, forPeers: {8201}, forSpare: {8202}, forScrapers: {8210}, forAdditional: {9102}}
	podPorts, err := vaultPorts([]corev1.Pod{vault}, p)
	if err != nil {
		t.Fatal(err)
	}
	want := map[string]string{ // 8200, 8201, 8202, 8210, 9102
		"stranger": "shut shut shut shut shut", "neighbour": "shut shut shut shut shut", "client": "open shut shut shut shut",
		"scraper": "shut shut shut open try", "peer": "open open try try try",
	}
	for _, g := range ingressProbes("vault", "default", labels.Set{"component": "server"}, podPorts, controls("10.0.0.7", "default", p)) {
		var all []found
		by := map[string]string{}
		for _, d := range g.endpoints {
			by[d.address] = d.want
			all = append(all, found{endpoint: d, probePod: g.who, Open: true})
		}
		var got []string
		for _, port := range p.all() {
			got = append(got, by[fmt.Sprintf("10.0.0.9:%d", port)])
		}
		if got := strings.Join(got, " "); got != want[g.role] {
			t.Errorf("%s: %s, want %s", g.role, got, want[g.role])
		}
		if by["10.0.0.7:8201"] != open {
			t.Errorf("%s has no control: %v", g.role, by)
		}
		// Without a policy, every probe pod reaches every port. Only a peer may.
		result := resultOf(all, blockForbiddenEndpoints(""))
		if g.role == "peer" {
			expectError(t, "no policy: peer", result)
		} else {
			expectError(t, "no policy: "+g.role, result, g.who)
		}
		delete(want, g.role)
	}
	if len(want) > 0 {
		t.Errorf("there is no %v", want)
	}
}
