//go:build e2e

package e2e

import (
	"slices"
	"testing"

	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// The names in the output test_stack of deploy/terraform/gke.
const testNamespace, testPrefix = "vault-test", "vault_test"

const (
	account = "system:serviceaccount:"
	runner  = account + target.SystemNamespace + ":" + target.RunnerAccount
	secrets = "projects/" + project + "/secrets/"
)

// moduleGrants returns the grants of deploy/terraform/gke with nightly and tests enabled. With Google, a test uses the
// credentials of one of test_runners. With this key store, it uses the runner's account and the remover's instead.
func moduleGrants() []secretmanager.Grant {
	all := slices.Concat(
		secretmanager.SidecarGrants(account+"vault:vault", project, "vault", 5),
		secretmanager.SidecarGrantsForTests(account+testNamespace+":vault", project, testPrefix),
	)
	all = append(all, secretmanager.Grant{
		Principal: runner, Role: secretmanager.RoleAccessor, Prefix: secrets + "vault-provisioner-token", Exact: true, OnSecret: true,
	})
	for _, testRunner := range []string{runner, account + testNamespace + ":vault-remover"} {
		all = append(all,
			secretmanager.Grant{Principal: testRunner, Role: secretmanager.RoleAdmin, Prefix: secrets + testPrefix + "-"},
			secretmanager.Grant{Principal: testRunner, Role: secretmanager.RoleViewer, Prefix: "projects/" + project},
		)
	}
	return all
}

// grant replaces all grants.
func (p *place) grant(t *testing.T, grants []secretmanager.Grant) {
	t.Helper()
	harness.Must(t, p.keyStore.SetGrants(grants))
}

// actAsOwner adds, until the step ends, the access that the project's owner has to the keys of the deployed Vault.
func (p *place) actAsOwner(t *testing.T) {
	t.Helper()
	p.grant(t, append(moduleGrants(),
		secretmanager.Grant{Principal: runner, Role: secretmanager.RoleAccessor, Prefix: secrets + "vault-"},
		secretmanager.Grant{Principal: account + "vault:vault-remover", Role: secretmanager.RoleAdmin, Prefix: secrets + "vault-"},
	))
	t.Cleanup(func() { p.grant(t, moduleGrants()) })
}
