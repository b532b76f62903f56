package vaultcopy

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/hashicorp/vault/api"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade"
)

// verifying returns a rehearsal whose verification of permissions ends with err, and the number of verifications.
func verifying(err error) (*rehearsal, *int) {
	calls := 0
	withRoot := func(context.Context, func(context.Context, *api.Client) error) error {
		calls++
		return err
	}
	return &rehearsal{original: &original{withRoot: withRoot}, result: &Result{From: "1.21.4"}}, &calls
}

func TestPermissionsAreVerifiedOnlyIfRequired(t *testing.T) {
	for name, c := range map[string]struct {
		opts  Options
		calls int
	}{
		"a running Vault":        {Options{}, 1},
		"verified by the caller": {Options{PermissionsVerified: true}, 0},
		"a backup":               {Options{Snapshot: "nightly.snap"}, 0},
	} {
		g := NewWithT(t)
		r, calls := verifying(nil)
		g.Expect(r.resultIfDenied(t.Context(), c.opts, "vault:1.21.4", "vault:2.0.4")).To(BeNil(), name)
		g.Expect(*calls).To(Equal(c.calls), name)
	}
}

func TestAMissingPermissionIsAnInconclusiveResult(t *testing.T) {
	g := NewWithT(t)
	r, _ := verifying(fmt.Errorf("%w: the rehearsal requires read on sys/mounts", target.ErrNoPrivilege))
	result, err := r.resultIfDenied(t.Context(), Options{}, "vault:1.21.4", "vault:2.0.4")
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(result.Answer).To(Equal(upgrade.Unsure))
	g.Expect(result.Back.Untried).To(ContainSubstring("read on sys/mounts"))
	g.Expect(result.New.Untried).NotTo(BeEmpty())
}

func TestAFailedVerificationIsAnError(t *testing.T) {
	refused := errors.New("connection refused")
	r, _ := verifying(refused)
	_, err := r.resultIfDenied(t.Context(), Options{}, "vault:1.21.4", "vault:2.0.4")
	NewWithT(t).Expect(err).To(MatchError(refused))
}
