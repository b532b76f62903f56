package vaulttest

import (
	"context"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/fixtures/tenant/tenancy"
	"github.com/vaultproof/vaultproof/pkg/faulttest"
	"github.com/vaultproof/vaultproof/pkg/testkit/testvault"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
)

// AppRole replaces Kubernetes auth, which needs an API server. Vault limits the tokens of both in the same way.
func TestPeriodicTokenReachesItsMaximumTTL(t *testing.T) {
	t.Parallel()
	g, vault, names := NewWithT(t), testvault.Start(t), tenancy.NewTenant("shop")
	root := vault.Root()
	g.Expect(root.Sys().EnableAuthWithOptions(names.Mount, &api.EnableAuthOptions{Type: "approle"})).To(Succeed())
	mounts, err := root.Sys().ListAuth()
	g.Expect(err).NotTo(HaveOccurred())
	mount := vaultclient.Mount{Path: "auth/" + names.Mount, Type: "approle", Accessor: mounts[names.Mount+"/"].Accessor}
	tenant := Tenant{
		Namespace: names.Namespace, AuthMount: names.Mount, Role: names.Role, KV: names.KV,
		state: &tenantState{names: names, tokenTTL: time.Hour, mounts: []vaultclient.Mount{mount}},
	}
	g.Expect(root.Logical().Write(tenant.rolePath(), map[string]any{
		"role_id": "shop", "bind_secret_id": false, "token_bound_cidrs": "127.0.0.1/32",
		"token_ttl": 3600, "token_period": 3600, "token_max_ttl": 86400,
	})).Error().NotTo(HaveOccurred())
	login, err := root.Logical().Write(mount.Path+"/login", map[string]any{"role_id": "shop"})
	g.Expect(err).NotTo(HaveOccurred())
	renew := func() (seconds int, err error) {
		renewed, err := vault.Client(login.Auth.ClientToken).Auth().Token().RenewSelf(86400)
		if err != nil {
			return 0, err
		}
		return renewed.Auth.LeaseDuration, nil
	}

	withRoot := func(_ context.Context, do func(*api.Client) error) error { return do(vault.Root()) }
	chosen, err := reachMaxTTL(withRoot, []*App{{Tenant: tenant}})(faulttest.State{})
	g.Expect(err).NotTo(HaveOccurred())
	injected, err := chosen.Inject(t.Context()) // it waits only for a token that has been renewed
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(renew()).To(BeNumerically("<=", 3602), "no token outlasts the step")
	g.Eventually(renew, time.Minute, time.Second).Should(BeNumerically("<", 3600), "the renewals become shorter")

	g.Expect(injected.Recover(t.Context())).To(Succeed())
	g.Expect(renew()).To(Equal(3600))
	g.Expect(decode[roleLimits](root.Logical().Read(tenant.rolePath()))).To(Equal(roleLimits{MaxTTL: 86400, Period: 3600}))
}
