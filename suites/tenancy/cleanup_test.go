package tenancy

import (
	"errors"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/tenancy"
)

// Mounts of other tenants are kept, even if their names are similar.
func TestOnlyOurTenantsAreSweptFromVault(t *testing.T) {
	a, b := tenancy.NewTenant(tenantA), tenancy.NewTenant(tenantB)
	mount, path := a.Mount, b.KV
	auths, engines := tenantMounts([]tenancy.Tenant{a, b}, []string{"token", mount, "tenant-a", "tenant-vaultproof-ab"}, []string{"secret", path, "tenant-a-kv", "sys"})
	if !slices.Equal(auths, []string{mount}) || !slices.Equal(engines, []string{path}) {
		t.Errorf("auth methods %v and engines %v, want only %s and %s", auths, engines, mount, path)
	}
}

func TestOnlyLeftoversOfRunsAreSweptFromTheCluster(t *testing.T) {
	account := func(name string, labels map[string]string) *corev1.ServiceAccount {
		return &corev1.ServiceAccount{ObjectMeta: metav1.ObjectMeta{Namespace: "tenant-vaultproof-a", Name: name, Labels: labels}}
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
	foreign := fake.NewClientset(&corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: e.A.Namespace}})
	e.Cluster.Client = foreign
	if err := e.createTenantObjects(t.Context(), e.A); !errors.Is(err, kube.ErrForeign) {
		t.Errorf("a foreign namespace is taken over: %v", err)
	}
}
