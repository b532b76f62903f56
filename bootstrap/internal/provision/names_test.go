package provision

import (
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/bootstrap/policies"
)

func TestAMigratedVaultKeepsItsOwnPoliciesAndRoles(t *testing.T) {
	g, r := NewWithT(t), newRig(t)
	r.KeepRoot, r.Snapshots = true, true
	root := r.real.Root()
	const theirs = `path "secret/*" { capabilities = ["read"] }`
	for _, name := range policies.Names {
		must(t, root.Sys().PutPolicy(name, theirs))
		_, err := root.Logical().Write("auth/token/roles/"+name, map[string]any{"allowed_policies": "theirs"})
		must(t, err)
	}
	must(t, MarkMigrated(t.Context(), root))
	r.ensure()
	for _, name := range policies.Names {
		g.Expect(root.Sys().GetPolicy(name)).To(Equal(theirs))
		role, err := root.Logical().Read("auth/token/roles/" + name)
		must(t, err)
		g.Expect(role.Data["allowed_policies"]).To(ConsistOf("theirs"))
	}

	// A new process without a root token finds no drift, and can replace every token.
	r.KeepRoot = false
	r.ensure()
	first := r.secret(r.Ring.Provisioner())
	r.prefix, r.MaxAge = "", time.Nanosecond
	r.ensure()
	g.Expect(r.secret(r.Ring.Provisioner())).NotTo(Equal(first))
	must(t, r.fit(r.secret(r.Ring.Provisioner()), "vaultproof.provisioner"))
	must(t, r.fit(r.secret(r.Ring.Handover()), "vaultproof.handover"))
}
