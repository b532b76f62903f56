//go:build e2e

package manual

import (
	"slices"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/reference"
)

func lintWithoutSealEgress(t *testing.T, term *terminal, vault *reference.Vault) {
	g, objects := NewWithT(t), vault.Manifests(t, reference.Image)
	term.run("vaultproof lint " + writeObjects(t, objects))

	i := slices.Index(objects, objects.Find("NetworkPolicy", reference.SealPolicy))
	lint := term.command("vaultproof lint " + writeObjects(t, slices.Delete(objects, i, i+1))).Run()
	g.Expect(lint.ExitCode()).To(Equal(1))
	g.Expect(unwrap(lint.Output())).To(ContainSubstring("the gcpckms seal cannot reach its KMS"))
}

func failoverWithRevokedKey(t *testing.T, term *terminal, vault *reference.Vault) {
	g, command := NewWithT(t), term.prepare(failoverPage.steps(t), 2)[1]
	before, err := vault.Target.Active(t.Context())
	harness.Must(t, err)
	run := term.command(command)
	// The permission returns when this subtest ends.
	t.Run("run", func(t *testing.T) {
		vault.RevokeSealPermission(t)
		run.Run()
	})
	g.Expect(run.ExitCode()).To(Equal(1))
	g.Expect(unwrap(run.Output())).To(MatchRegexp(`PermissionDenied|cloudkms\.\S+ denied`))
	after, err := vault.Target.Active(t.Context())
	harness.Must(t, err)
	g.Expect(after.Pod.UID).To(Equal(before.Pod.UID))
	g.Expect(after.Pod.Status.ContainerStatuses).To(Equal(before.Pod.Status.ContainerStatuses))
}
