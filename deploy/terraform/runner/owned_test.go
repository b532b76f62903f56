//go:build !race

package runner_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/vault/api"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/base/owned"
	"github.com/vaultproof/vaultproof/pkg/testkit/testvault"
)

const operatorsPolicy = `path "secret/*" { capabilities = ["read"] }`

// The module itself must refuse, because its users run Terraform without this package.
func TestTheModuleKeepsAnExistingPolicy(t *testing.T) {
	g, v := NewWithT(t), testvault.Start(t)
	w := tenant(t, v, provisioner(t, v, ""), true)
	for _, name := range []string{"tenant-a-app", "tenant-a-database-owner"} {
		must(t, v.Root().Sys().PutPolicy(name, operatorsPolicy))
		before := inventory(t, v)
		err := w.Apply(t.Context())
		g.Expect(err).To(HaveOccurred())
		g.Expect(strings.Join(strings.Fields(err.Error()), " ")).To(ContainSubstring("vault policy delete " + name))
		g.Expect(inventory(t, v)).To(Equal(before))
		must(t, w.Destroy(t.Context()))
		g.Expect(v.Root().Sys().GetPolicy(name)).To(Equal(operatorsPolicy))
		must(t, v.Root().Sys().DeletePolicy(name))
	}

	must(t, w.Apply(t.Context()))
	must(t, v.Root().Sys().DisableAuth("tenant-a"))
	must(t, v.Root().Sys().Unmount("tenant-database/a"))
	g.Expect(w.Apply(t.Context())).To(Succeed(), "its own policies do not stop it from recreating the mounts")
}

func TestARecreatedMountIsNotAdopted(t *testing.T) {
	g, v := NewWithT(t), testvault.Start(t)
	w := tenant(t, v, provisioner(t, v, ""), false)
	must(t, w.Apply(t.Context()))
	must(t, v.Root().Sys().Unmount("tenant-a-kv"))
	must(t, v.Root().Sys().Mount("tenant-a-kv", &api.MountInput{Type: "kv-v2"}))
	keep(t, v)
	g.Expect(w.Apply(t.Context())).To(MatchError(owned.IsKept, "IsKept"))
	g.Expect(w.Destroy(t.Context())).To(MatchError(ContainSubstring("vault secrets disable tenant-a-kv")))
	kept(t, v)
}

// The apply was killed before it had a state, so the description of its mounts is unknown.
func TestDestroyDoesNotImportAMountWithoutADescription(t *testing.T) {
	v := testvault.Start(t)
	w := tenant(t, v, provisioner(t, v, ""), false)
	markInterrupted(t, w)
	must(t, v.Root().Sys().Mount("tenant-a-kv", &api.MountInput{Type: "kv-v2"}))
	keep(t, v)
	must(t, w.Destroy(t.Context()))
	kept(t, v)
}

func TestDestroyDeletesThePolicyOfAnInterruptedApply(t *testing.T) {
	g, v := NewWithT(t), testvault.Start(t)
	w := tenant(t, v, provisioner(t, v, ""), false)
	before := inventory(t, v)
	must(t, w.Apply(t.Context()))
	forget(t, w, "vault_policy.app", "vault_generic_endpoint.role")
	markInterrupted(t, w)
	must(t, w.Destroy(t.Context()))
	g.Expect(inventory(t, v)).To(Equal(before))
	_, err := os.Stat(filepath.Join(w.Dir(), "pending"))
	g.Expect(err).To(MatchError(os.ErrNotExist))
}
