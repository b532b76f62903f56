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
	g.Expect(help.String()).To(MatchRegexp(`(?s)\nCommon flags:\n +--profile .*\nTarget flags:\n.*-v, --verbose `))
	g.Expect(help.String()).NotTo(ContainSubstring("Other flags:"), "add the new flag to flagGroups")
	certify := child(newCall(io.Discard, io.Discard).commandTree(nil, nil), certifyName)
	certify.LocalFlags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			g.Expect(help.String()).To(MatchRegexp(`(?m)^  (-., |    )--` + f.Name + ` `))
		}
	})
}

func TestRenamedFlagsAcceptBothNames(t *testing.T) {
	for _, c := range []struct{ former, current, value string }{
		{"v", "verbose", "true"},
		{"twin", "test-pod", "false"},
		{"patience", "pod-timeout", "7m0s"},
	} {
		for _, name := range []string{c.former, c.current} {
			t.Run(name, func(t *testing.T) {
				g := NewWithT(t)
				cmd, _, err := dispatch([]string{"upgrade", "run", "--" + name + "=" + c.value})
				g.Expect(err).NotTo(HaveOccurred())
				g.Expect(cmd.Flags().Lookup(c.current).Value.String()).To(Equal(c.value))
				g.Expect(cmd.UsageString()).NotTo(ContainSubstring("--" + c.former + " "))
			})
		}
	}
}
