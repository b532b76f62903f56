package cli

import (
	"fmt"
	"os"
	"regexp"
	"testing"

	. "github.com/onsi/gomega"
)

func extraConfig(hcl string) string {
	return fmt.Sprintf("{target: {name: vault-config}, patch: %q}", fmt.Sprintf("data: {extra.hcl: %q}", hcl))
}

func TestDeployRefusesPatchesWithWhichVaultCannotStart(t *testing.T) {
	for want, patch := range map[string]string{
		"max_lease_ttl": extraConfig(`max_lease_ttl = "1y"`),
		"log_level":     extraConfig(`log_level = "verbose"`),
		"tls_cert_file": extraConfig(`listener "tcp" { address = "0.0.0.0:8300" }`),
		"seal block":    extraConfig(`seal "gcpckms" {}`),
		"2048m": `{target: {kind: StatefulSet}, patch: "spec: {template: {spec: {containers: ` +
			`[{name: vault, resources: {limits: {memory: 2048m}}}]}}}"}`,
	} {
		g := NewWithT(t)
		_, _, err := printObjects(t, patch)
		g.Expect(err).To(MatchError(ContainSubstring(want)))
		g.Expect(ExitCode(err)).To(Equal(exitUsage))
	}
}

func TestPatchesAreCheckedWithoutACluster(t *testing.T) {
	t.Setenv("PATH", t.TempDir()) // a missed error must not create a cluster
	invalid := writeFile(t, t.TempDir(), "stack.yaml", offlineSettings+"patches:\n- "+extraConfig(`log_level = "verbose"`))
	for _, c := range []struct {
		want string
		args []string
	}{
		{"log_level", []string{"deploy", "--print-objects", "--config", invalid}},
		{"log_level", []string{"up", "--patches", invalid}},
		{"has no patches", []string{"certify", "--patches", writeFile(t, t.TempDir(), "stack.yaml", offlineSettings)}},
		{"only the hardened Vault", []string{"certify", "--patches", invalid, "--namespace", "other"}},
	} {
		g := NewWithT(t)
		_, _, err := execute(t, c.args...)
		g.Expect(err).To(MatchError(ContainSubstring(c.want)))
		g.Expect(ExitCode(err)).To(Equal(exitUsage))
	}
}

func TestDocumentedPatchesPassTheStartupChecks(t *testing.T) {
	for _, page := range []string{"../../../deploy/README.md", "../../../bootstrap/README.md"} {
		g := NewWithT(t)
		text, err := os.ReadFile(page)
		g.Expect(err).NotTo(HaveOccurred())
		patches := regexp.MustCompile("(?m)^patches:\n[^`]+").FindString(string(text))
		g.Expect(patches).NotTo(BeEmpty(), page)
		g.Expect(printManifests(t, patches)).NotTo(BeEmpty(), page)
	}
}
