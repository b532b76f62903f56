package bugs_test

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	. "github.com/onsi/gomega"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/suites/vaulttest"
)

func TestTenantIsDeletedAfterItsDatabase(t *testing.T) {
	vault := vaulttest.Shared(t)
	before := contents(t, vault)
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
	NewWithT(t).Expect(contents(t, vault)).To(ConsistOf(before))
}

// contents lists Vault's mounts, auth methods, policies, token roles and identity entities.
func contents(t *testing.T, vault *vaulttest.Vault) (names []string) {
	g := NewWithT(t)
	g.Expect(vault.Target.WithRoot(t.Context(), func(_ context.Context, root *api.Client) error {
		for _, path := range []string{"sys/mounts", "sys/auth"} {
			table, err := root.Logical().Read(path)
			if err != nil {
				return err
			}
			names = slices.AppendSeq(names, maps.Keys(table.Data))
		}
		for _, path := range []string{"sys/policies/acl", "auth/token/roles", "identity/entity/id"} {
			list, err := root.Logical().List(path)
			if err != nil {
				return err
			}
			if list != nil {
				names = append(names, fmt.Sprint(path, list.Data["keys"]))
			}
		}
		return nil
	})).To(Succeed())
	return names
}
