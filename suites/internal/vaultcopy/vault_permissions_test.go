package vaultcopy

import (
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/target"
)

// A request to this target would fail.
func TestABackupNeedsNoPermissionsInVault(t *testing.T) {
	NewWithT(t).Expect(VerifyPermissions(t.Context(), &target.Target{}, Options{Snapshot: "nightly.snap"})).To(Succeed())
}
