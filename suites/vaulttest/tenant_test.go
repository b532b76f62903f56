package vaulttest

import (
	"io"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"
	"testing"
	"time"

	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/rest"
	clienttesting "k8s.io/client-go/testing"

	"github.com/vaultproof/vaultproof/fixtures/tenant/tenancy"
	"github.com/vaultproof/vaultproof/pkg/target"
)

func TestTenantInUseIsRefused(t *testing.T) {
	discovery := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, map[string]string{
			"endpointslices":   `{"items":[{"ports":[{"port":6443}],"endpoints":[{"addresses":["192.0.2.1"]}]}]}`,
			"kube-root-ca.crt": `{"data":{"ca.crt":"ca"}}`,
			"token":            `{"spec":{"audiences":["api"]}}`,
		}[path.Base(r.URL.Path)])
	}))
	defer discovery.Close()
	g, v, client := NewWithT(t), handle(t), fake.NewClientset()
	v.Target = &target.Target{Config: &rest.Config{Host: discovery.URL}, Client: client}
	first, second := &fakeT{name: "TestShop"}, &fakeT{name: "TestShop/a"}
	tenant := Tenant{Namespace: "tenant-shop", state: &tenantState{test: first.name, tokenTTL: time.Minute}}
	g.Expect(v.usage.addTenant(t.Context(), first, "shop", tenant)).To(Succeed())

	g.Expect(second.run(func() { v.Tenant(second, "shop") })).To(ContainSubstring("is still in use"))
	sameNamespace := TenantOptions{Variables: map[string]any{"namespace": "tenant-shop"}}
	g.Expect(second.run(func() { v.TenantWith(second, "other", sameNamespace) })).To(ContainSubstring(`"other": tenant "shop"`))
	second.end()
	g.Expect(client.Actions()).To(BeEmpty())

	g.Expect(v.usage.renewalTime(second)).To(Equal(63 * time.Second))
	g.Expect(v.usage.renewalTime(&fakeT{name: "TestOther"})).To(BeZero())
	first.end()
	g.Expect(v.usage.addTenant(t.Context(), second, "shop", tenant)).To(Succeed())
}

func TestTenantOptions(t *testing.T) {
	g, names := NewWithT(t), tenancy.NewTenant("shop")
	opts := TenantOptions{Policy: "rules", Variables: map[string]any{"service_account": "web", "token_max_ttl": 120}}
	g.Expect(opts.apply(&names, map[string]any{"service_account": "app"})).To(Equal(map[string]any{
		"service_account": "web", "token_ttl": 120, "token_max_ttl": 120, "additional_policy": "rules",
	}))
	g.Expect(names.ServiceAccount).To(Equal("web"))
	for want, opts := range map[string]TenantOptions{
		"set either":      {DatabasePassword: "secret"},
		"at least 1s":     {TokenTTL: 60},
		`variable "ttl"`:  {Variables: map[string]any{"ttl": 60}},
		`variable "name"`: {Variables: map[string]any{"name": "other"}},
	} {
		_, err := opts.apply(&names, map[string]any{})
		g.Expect(err).To(MatchError(ContainSubstring(want)))
	}
}

func TestNamespaceOfAKilledTest(t *testing.T) {
	g, v, client, ctx := NewWithT(t), handle(t), fake.NewClientset(), t.Context()
	v.Target = &target.Target{Client: client}
	deletions := func() int {
		return len(slices.DeleteFunc(client.Actions(), func(a clienttesting.Action) bool { return a.GetVerb() != "delete" }))
	}
	g.Expect(v.newNamespace(ctx, "tenant-shop")).NotTo(BeNil())
	g.Expect(deletions()).To(BeZero())
	g.Expect(v.newNamespace(ctx, "tenant-shop")).NotTo(BeNil())
	g.Expect(deletions()).To(Equal(1), "an untouched one is replaced")

	added := &corev1.PersistentVolumeClaim{Name: "orders"}
	byOperator := metav1.CreateOptions{FieldManager: "kubectl-create"}
	g.Expect(client.CoreV1().PersistentVolumeClaims("tenant-shop").Create(ctx, added, byOperator)).NotTo(BeNil())
	_, err := v.newNamespace(ctx, "tenant-shop")
	g.Expect(err).To(MatchError(ContainSubstring("contains PersistentVolumeClaim orders")))
	g.Expect(deletions()).To(Equal(1))
}
