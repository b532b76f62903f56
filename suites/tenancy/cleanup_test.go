package tenancy

import (
	"context"
	"errors"
	"testing"

	. "github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"

	"github.com/vaultproof/vaultproof/fixtures/tenant/tenancy"
	"github.com/vaultproof/vaultproof/pkg/kube"
)

func TestOnlyLeftoversOfRunsAreSweptFromTheCluster(t *testing.T) {
	account := func(name string, labels map[string]string) *corev1.ServiceAccount {
		return &corev1.ServiceAccount{Namespace: "tenant-vaultproof-a", Name: name, Labels: labels}
	}
	client := fake.NewClientset(bindingOf("left", "x", "r1"), account("vaultproof-other", runLabels("r1")), account("foreign", nil))
	if err := sweepCluster(t.Context(), client); err != nil {
		t.Fatal(err)
	}
	bindings, err := client.RbacV1().ClusterRoleBindings().List(t.Context(), metav1.ListOptions{})
	if err != nil || len(bindings.Items) != 0 {
		t.Errorf("%d bindings are left (%v)", len(bindings.Items), err)
	}
	accounts, err := client.CoreV1().ServiceAccounts("").List(t.Context(), metav1.ListOptions{})
	if err != nil || len(accounts.Items) != 1 {
		t.Errorf("%d accounts are left (%v), want the foreign one", len(accounts.Items), err)
	}
}

func TestTenantObjectsAreCreatedAndDeleted(t *testing.T) {
	client := fake.NewClientset()
	e := &Env{Cluster: &tenancy.Cluster{Client: client}, A: tenancy.NewTenant(tenantA), B: tenancy.NewTenant(tenantB)}
	for range 2 { // the second time, the objects already exist
		for _, tenant := range e.both() {
			if err := e.createTenantObjects(t.Context(), tenant); err != nil {
				t.Fatal(err)
			}
		}
	}
	bindings, err := client.RbacV1().ClusterRoleBindings().List(t.Context(), metav1.ListOptions{})
	if err != nil || len(bindings.Items) != 2 {
		t.Fatalf("%d bindings (%v), want one for each tenant", len(bindings.Items), err)
	}
	if err := matchResult(bindings.Items, delegateOnlyTo(e.both())); err != nil {
		t.Errorf("the bindings created by the setup: %v", err)
	}
	if err := e.deleteTenantObjects(t.Context()); err != nil {
		t.Fatal(err)
	}
	if left, err := client.CoreV1().Namespaces().List(t.Context(), metav1.ListOptions{}); err != nil || len(left.Items) != 0 {
		t.Errorf("%d namespaces are left (%v)", len(left.Items), err)
	}
	foreign := fake.NewClientset(&corev1.Namespace{Name: e.A.Namespace})
	e.Cluster.Client = foreign
	if err := e.createTenantObjects(t.Context(), e.A); !errors.Is(err, kube.ErrForeign) {
		t.Errorf("a foreign namespace is taken over: %v", err)
	}
}

func TestForeignObjectsInTheTenantClusterAreNotUsedOrDeleted(t *testing.T) {
	g := NewWithT(t)
	a := tenancy.NewTenant(tenantA)
	binding := bindingOf(a.Namespace, a.ServiceAccount, "")
	binding.Labels = nil
	client := fake.NewClientset(binding,
		&corev1.Namespace{Name: a.Namespace, Labels: own},
		&appsv1.Deployment{Namespace: a.Namespace, Name: "left", Labels: own},
		&appsv1.Deployment{Namespace: a.Namespace, Name: "shop"},
		&corev1.Namespace{Name: "vaultproof-ten-01-r1"},
		&corev1.ServiceAccount{Namespace: "shop", Name: "app"})
	e := &Env{Cluster: &tenancy.Cluster{Client: client}, A: a, B: tenancy.NewTenant(tenantB)}
	g.Expect(e.createTenantObjects(t.Context(), a)).To(MatchError(ContainSubstring("does not have the label")))
	g.Expect(e.deleteTenantObjects(t.Context())).To(Succeed())

	var cleanups []func(context.Context) error
	objects := &testObjects{client: client, check: "ten-01", run: "r1"}
	objects.cleanup = func(f func(context.Context) error) { cleanups = append(cleanups, f) }
	g.Expect(objects.namespace(t.Context())).Error().To(HaveOccurred())
	g.Expect(objects.account(t.Context(), "shop", "app")).NotTo(Succeed())
	for _, cleanup := range cleanups {
		g.Expect(cleanup(t.Context())).To(Succeed())
	}

	var deleted []string
	for _, action := range client.Actions() {
		if deletion, ok := action.(clienttesting.DeleteActionImpl); ok {
			deleted = append(deleted, deletion.Name)
		}
	}
	g.Expect(deleted).To(ConsistOf("left"))
}
