package preflight

import (
	"errors"
	"testing"

	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	k8stesting "k8s.io/client-go/testing"
	"sigs.k8s.io/yaml"

	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// defaultDeny returns a Vault with one pod, in a namespace that admits no traffic.
func defaultDeny(more ...runtime.Object) (*target.Target, *fake.Clientset) {
	client := fake.NewClientset(append(more,
		&corev1.Namespace{Name: "secrets"},
		&networkingv1.NetworkPolicy{Namespace: "secrets", Name: "default-deny"},
		&corev1.Pod{
			Namespace: "secrets", Name: "vault-0",
			Spec:   corev1.PodSpec{Containers: []corev1.Container{{Ports: []corev1.ContainerPort{{Name: "api", ContainerPort: 8200}}}}},
			Status: corev1.PodStatus{PodIP: "192.0.2.5"},
		},
	)...)
	return &target.Target{Client: client, Namespace: "secrets", Selector: labels.Everything()}, client
}

func networkPolicy(t *testing.T, namespace, spec string) *networkingv1.NetworkPolicy {
	policy := &networkingv1.NetworkPolicy{Namespace: namespace, Name: "other"}
	testutil.Must(t, yaml.UnmarshalStrict([]byte(spec), &policy.Spec))
	return policy
}

func TestIngressRulesForTheProber(t *testing.T) {
	const labeled = "podSelector: {matchLabels: {vaultproof.dev/client: vault}}"
	for _, c := range []struct {
		rule   string
		blocks bool
	}{
		{"from: [{namespaceSelector: {}, " + labeled + "}]", false},
		{"from: [{" + labeled + "}]", true}, // only in Vault's namespace
		{"from: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: vaultproof-system}}}]", false},
		{"from: [{namespaceSelector: {matchLabels: {team: a}}}]", true},
		{"from: [{ipBlock: {cidr: 192.0.2.0/24}}]", false},
		{"from: [{ipBlock: {cidr: 0.0.0.0/0, except: [192.0.2.0/24]}}]", true},
		{"ports: [{port: api}]", false},
		{"ports: [{port: 8000, endPort: 8200}]", false},
		{"ports: [{port: 8201}, {port: 8200, protocol: UDP}]", true},
	} {
		vault, _ := defaultDeny(networkPolicy(t, "secrets", "ingress: [{"+c.rule+"}]"))
		want := BeZero()
		if c.blocks {
			want = HaveField("Blockers", ConsistOf(MatchRegexp(`default-deny.* in namespace secrets .*client=vault in namespace vaultproof-system`)))
		}
		NewWithT(t).Expect(Network(t.Context(), vault, target.Traits{})).To(want, c.rule)
	}
}

func TestEgressOfTheProbersNamespace(t *testing.T) {
	vault, _ := defaultDeny(
		&corev1.Namespace{Name: probe.DefaultNamespace},
		networkPolicy(t, "secrets", "ingress: [{}]"), networkPolicy(t, probe.DefaultNamespace, "policyTypes: [Egress]"),
	)
	testutil.WantError(t, t.Name(), Network(t.Context(), vault, target.Traits{}).Err(), "other in namespace vaultproof-system (egress)")
}

func TestAnUncertainNetworkIsANote(t *testing.T) {
	g := NewWithT(t)
	vault, client := defaultDeny()
	note := func(text string) OmegaMatcher {
		return And(HaveField("Blockers", BeEmpty()), HaveField("Notes", ConsistOf(ContainSubstring(text))))
	}
	g.Expect(Network(t.Context(), vault, target.Traits{Mesh: "Istio"})).To(note("default-deny"))

	client.PrependReactor("list", "networkpolicies", func(k8stesting.Action) (bool, runtime.Object, error) {
		return true, nil, errors.New("forbidden")
	})
	g.Expect(Network(t.Context(), vault, target.Traits{})).To(note("Cannot verify"))
}
