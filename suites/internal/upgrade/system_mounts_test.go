package upgrade

import (
	"testing"

	"github.com/hashicorp/vault/api"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/testkit/testvault"
)

// No catalog lists the mounts of a new Vault, so taking one for a plugin would block every upgrade.
func TestSystemMountsAreNotPlugins(t *testing.T) {
	mounts, err := testvault.Start(t).Root().Sys().ListMounts()
	if err != nil || len(mounts) == 0 {
		t.Fatalf("got %d mounts (%v)", len(mounts), err)
	}
	for path, m := range mounts {
		if mountOf(m).BuiltIn {
			t.Errorf("%s of type %s is taken for a plugin", path, m.Type)
		}
	}
}

func TestTypesOutsideTheCatalogAreSupported(t *testing.T) {
	g, root := NewWithT(t), testvault.Start(t).Root()
	for path, kind := range map[string]string{"orders": "database", "billing": "database", "old": "generic", "pki": "pki"} {
		g.Expect(root.Sys().Mount(path, &api.MountInput{Type: kind})).To(Succeed())
	}
	found := &facts{}
	g.Expect(found.readMounts(t.Context(), root)).To(Succeed())
	found.mounts["removed/"] = mount{Type: "removed", BuiltIn: true}
	found.mounts["auth/centrify/"] = mount{Type: "centrify", BuiltIn: true}

	var result TestPodResult
	g.Expect(result.offerMounts(t.Context(), root, found)).To(Succeed())
	g.Expect(result.Refused).To(ConsistOf(HaveField("Where", "mount removed/"), HaveField("Where", "mount auth/centrify/")))
	g.Expect(result.Taken).To(Equal(4))
}
