package cli

import (
	"io"
	"strings"
	"testing"

	. "github.com/onsi/gomega"
	"github.com/spf13/pflag"
)

func TestHelpGroupsEveryFlagOfCertify(t *testing.T) {
	g := NewWithT(t)
	var help strings.Builder
	g.Expect(Run(t.Context(), []string{"certify", "--help"}, &help, io.Discard)).To(Succeed())
	g.Expect(help.String()).To(MatchRegexp(`(?s)\nVault flags:\n +--context .*\nCheck flags:\n +--profile .*-v, --verbose `))
	g.Expect(help.String()).NotTo(ContainSubstring("\nFlags:"), "add the new flag to the table of package cmdline")
	certify := child(newCall(io.Discard, io.Discard).commandTree(), certifyName)
	certify.LocalFlags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			g.Expect(help.String()).To(MatchRegexp(`(?m)^  (-., |    )--` + f.Name + ` `))
		}
	})
}
