package run

import (
	"io"
	"os"
	"testing"

	"github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
)

// Specs and Evaluate get their options from code, which usually starts from DefaultOptions.
func TestOptionsFromCodeRequireAProfileOutsideKind(t *testing.T) {
	withCatalogue(t, checksNamed("ACT-01")...)
	g, opts := gomega.NewWithT(t), conformance.DefaultOptions()
	opts.Context, opts.Yes, opts.Artifacts, opts.Out = "production", true, t.TempDir(), io.Discard
	u := &suite{}
	u.open(t.Context(), opts)
	g.Expect(u.err).To(gomega.MatchError(gomega.ContainSubstring("choose what to test")))
	g.Expect(os.ReadDir(opts.Artifacts)).To(gomega.BeEmpty())

	opts.Profile = DefaultProfile
	g.Expect(RequireProfile(opts)).To(gomega.Succeed())
}
