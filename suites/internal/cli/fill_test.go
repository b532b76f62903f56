package cli

import (
	"strings"
	"testing"

	. "github.com/onsi/gomega"
)

func TestFillIsRefused(t *testing.T) {
	g := NewWithT(t)
	kubeconfig, requests := mockCluster(t)
	t.Setenv("KUBECONFIG", kubeconfig)
	t.Setenv("PATH", t.TempDir()) // without Docker
	for args, want := range map[string]string{
		"--fill mounts=1 --context staging":                         "only to the test Vault",
		"--fill mounts=1 --context prod --kubeconfig " + kubeconfig: "only to the test Vault",
		"--fill mounts=1 --namespace team":                          "only to the test Vault",
		"--fill mounts=1 --target target.yaml":                      "only to the test Vault",
		"--fill data=900GB":                                         "GB of memory",
		"--fill=":                                                   "counts such as",
	} {
		_, _, err := execute(t, strings.Fields("certify --profile quick "+args)...)
		g.Expect(err).To(MatchError(ContainSubstring(want)), args)
		g.Expect(ExitCode(err)).To(Equal(exitUsage), args)
	}
	g.Expect(requests.Load()).To(BeZero())
}
