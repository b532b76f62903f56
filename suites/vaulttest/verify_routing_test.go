package vaulttest

import (
	"encoding/base64"
	"fmt"
	"testing"
	"time"

	. "github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/vaultproof/vaultproof/pkg/base/issuer"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
)

func TestOnlyTheTenantsClientsAreRoutedToTheProxy(t *testing.T) {
	g := NewWithT(t)
	vaultCA, err := issuer.NewCA("vault", time.Hour)
	g.Expect(err).NotTo(HaveOccurred())
	proxyCA, err := issuer.NewCA("proxy", time.Hour)
	g.Expect(err).NotTo(HaveOccurred())
	v := &Vault{CA: vaultCA.PEM(), Target: &target.Target{Namespace: "vault", ActiveService: "vault-active"}}
	a := &App{Tenant: Tenant{Namespace: "shop", state: &tenantState{proxyCA: proxyCA}}, proxy: &appProxy{ip: "192.0.2.7"}}
	a.objects, err = kube.Decode(fmt.Appendf(nil, `
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 2
  template:
    metadata: {labels: {vaultproof.dev/client: vault}}
    spec: {containers: [{name: app}], hostAliases: [{ip: 192.0.2.1, hostnames: [db]}]}
---
{apiVersion: v1, kind: Pod, metadata: {name: bare, labels: {vaultproof.dev/client: vault}}, spec: {containers: [{name: app}]}}
---
{apiVersion: v1, kind: Pod, metadata: {name: unlabeled}, spec: {containers: [{name: app}]}}
---
apiVersion: v1
kind: Pod
metadata: {name: elsewhere, namespace: other, labels: {vaultproof.dev/client: vault}}
spec: {containers: [{name: app}]}
---
{apiVersion: v1, kind: Secret, metadata: {name: ca}, stringData: {plain: %q}, data: {encoded: %q}}
`, v.CA, base64.StdEncoding.EncodeToString(v.CA)))
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(a.manifestHasClient()).To(BeTrue())
	g.Expect(v.routeManifest(a)).To(Succeed())

	aliases := func(kind, name string) []corev1.HostAlias {
		pod, _, _ := a.clientTemplate(a.objects.Find(kind, name))
		return pod.Spec.HostAliases
	}
	proxy := corev1.HostAlias{
		IP: "192.0.2.7", Hostnames: []string{"vault-active.vault.svc", "vault-active.vault.svc.cluster.local", "vault-active.vault"},
	}
	g.Expect(aliases("Deployment", "web")).To(Equal([]corev1.HostAlias{{IP: "192.0.2.1", Hostnames: []string{"db"}}, proxy}))
	g.Expect(aliases("Pod", "bare")).To(ConsistOf(proxy))
	g.Expect(aliases("Pod", "unlabeled")).To(BeEmpty())
	g.Expect(aliases("Pod", "elsewhere")).To(BeEmpty())
	secret, bundle := a.objects.Find("Secret", "ca").Object, string(v.CA)+string(proxyCA.PEM())
	g.Expect(secret["stringData"]).To(HaveKeyWithValue("plain", bundle))
	g.Expect(secret["data"]).To(HaveKeyWithValue("encoded", base64.StdEncoding.EncodeToString([]byte(bundle))))
}

func TestRunningWorkloadGetsTheAlias(t *testing.T) {
	g, ctx := NewWithT(t), t.Context()
	earlier := corev1.HostAlias{IP: "192.0.2.6", Hostnames: []string{"vault"}}
	alias := corev1.HostAlias{IP: "192.0.2.7", Hostnames: []string{"vault"}}
	meta := metav1.ObjectMeta{Namespace: "shop", Name: "web"}
	manual := &appsv1.StatefulSet{ObjectMeta: meta}
	manual.Spec.UpdateStrategy.Type = appsv1.OnDeleteStatefulSetStrategyType
	client := fake.NewClientset(&appsv1.Deployment{ObjectMeta: meta}, manual)

	pod := shopPod("web-a", corev1.ConditionTrue, 0)
	pod.Spec.HostAliases = []corev1.HostAlias{earlier}
	changed, err := addAlias(ctx, client, pod, alias)
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(kube.String(changed)).To(ContainSubstring("shop/web"))
	g.Expect(client.AppsV1().Deployments("shop").Get(ctx, "web", metav1.GetOptions{})).
		To(HaveField("Spec.Template.Spec.HostAliases", ConsistOf(alias)))

	pod.OwnerReferences[0].Kind, pod.OwnerReferences[0].Name = "StatefulSet", "web"
	g.Expect(addAlias(ctx, client, pod, alias)).To(BeNil(), "it would never roll out")
}

func TestProxyPoliciesRestrictNoOtherPod(t *testing.T) {
	g := NewWithT(t)
	policy := func(kind networkingv1.PolicyType) networkingv1.NetworkPolicy {
		return networkingv1.NetworkPolicy{Spec: networkingv1.NetworkPolicySpec{
			PodSelector: metav1.LabelSelector{MatchLabels: map[string]string{"restricted": string(kind)}},
			PolicyTypes: []networkingv1.PolicyType{kind},
		}}
	}
	existing := []networkingv1.NetworkPolicy{policy(networkingv1.PolicyTypeIngress), policy(networkingv1.PolicyTypeEgress)}
	added := proxyPolicies(existing)
	g.Expect(added).To(HaveLen(2))
	g.Expect(added[0].Spec.Ingress[0].From).To(ConsistOf(HaveField("NamespaceSelector", BeNil())))
	g.Expect(added[1].Spec.PodSelector).To(Equal(existing[1].Spec.PodSelector))
	g.Expect(proxyPolicies(append(existing, added...))).To(Equal(added), "a second Verify adds nothing")
}
