package bugs_test

import (
	"testing"
	"time"

	. "github.com/onsi/gomega"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/suites/vaulttest"
)

func TestTenantIsDeletedAfterItsDatabase(t *testing.T) {
	vault := vaulttest.Shared(t)
	t.Run("tenant", func(t *testing.T) {
		g := NewWithT(t)
		tenant := vault.TenantWith(t, "cleanup", vaulttest.TenantOptions{PostgreSQL: true, TokenTTL: 10 * time.Second})
		g.Expect(tenant.Client.Auth().Token().RenewSelf(0)).To(HaveField("Auth.LeaseDuration", BeNumerically(">", 3000)))
		g.Expect(vault.Client(t).Auth().Login(t.Context(), tenant)).To(HaveField("Auth.LeaseDuration", 10))

		readCredentials := func() error {
			_, err := tenant.Client.Logical().Read(tenant.DatabaseCreds)
			return err
		}
		g.Expect(readCredentials()).To(Succeed())
		core := vault.Target.Client.CoreV1()
		g.Expect(core.Pods(tenant.Namespace).Delete(t.Context(), "vaulttest-postgres", metav1.DeleteOptions{})).To(Succeed())
		g.Expect(core.Services(tenant.Namespace).Delete(t.Context(), "vaulttest-postgres", metav1.DeleteOptions{})).To(Succeed())
		g.Eventually(readCredentials, time.Minute, time.Second).ShouldNot(Succeed())
	})
	NewWithT(t).Expect(vault.Client(t).Sys().ListMounts()).NotTo(HaveKey(ContainSubstring("cleanup")))
}
