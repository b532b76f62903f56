package cli

import (
	"strings"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

const offlineSettings = `host: vault.example.com
custody: {project: p}
registry: registry.example.com
snapshots: gs://bucket/vault
vaultVersion: 2.2.2
seal: shamir
platform: gke
apiServer: ["10.96.0.1:443", "[fd00::2]:6443"]
`

func printManifests(t *testing.T, more string, flags ...string) (string, error) {
	t.Helper()
	settings := writeFile(t, t.TempDir(), "stack.yaml", offlineSettings+more)
	stdout, _, err := execute(t, append([]string{"deploy", "--config", settings, "--print-objects"}, flags...)...)
	return stdout, err
}

func TestManifestsAreReproducibleAndPassLint(t *testing.T) {
	for _, platform := range []string{"gke", "other"} {
		g := NewWithT(t)
		text, err := printManifests(t, "", "--platform", platform)
		g.Expect(err).NotTo(HaveOccurred())
		g.Expect(printManifests(t, "", "--platform", platform, "--dry-run")).To(Equal(text))
		g.Expect(text).NotTo(MatchRegexp(`kind: Secret|BEGIN|192\.0\.2\.`))
		g.Expect(text).To(ContainSubstring("cidr: fd00::/48"))
		g.Expect(strings.Count(text, "Prune=false")).To(Equal(3), "the namespace, the PriorityClass and the PVCs")
		g.Expect(strings.Contains(text, "premium-rwo")).To(Equal(platform == "gke"))

		objects, err := kube.Decode([]byte(text))
		g.Expect(err).NotTo(HaveOccurred())
		g.Expect(objects.Find("Certificate", "vault-server")).NotTo(BeNil())
		g.Expect(objects.Find("ConfigMap", "vault-ca")).To(BeNil())
		findings, _, err := execute(t, "lint", writeFile(t, t.TempDir(), "vault.yaml", text))
		g.Expect(err).NotTo(HaveOccurred(), findings)
	}
}

func TestManifestsRequireAChoiceOfSnapshots(t *testing.T) {
	settings := strings.Replace(offlineSettings, "snapshots: gs://bucket/vault\n", "", 1)
	_, _, err := execute(t, "deploy", "--config", writeFile(t, t.TempDir(), "stack.yaml", settings), "--print-objects")
	NewWithT(t).Expect(err).To(MatchError(ContainSubstring("`snapshots: none`")))
}

func TestManifestsRequireWhatAClusterWouldSupply(t *testing.T) {
	for flags, want := range map[string]string{
		"--platform=":           "set platform",
		"--vault-version=":      "add `vaultVersion: VERSION`",
		"--seal=":               "add `seal: shamir`",
		"--platform=eks":        "must be gke or other",
		"--api-server=":         "set apiServer",
		"--api-server=10.0.0.2": "not an IP address with a port",

		"--api-server=127.0.0.1:6443": "a pod reaches only itself",
		"--api-server=[::1]:6443":     "a pod reaches only itself",
		"--api-server=0.0.0.0:6443":   "a pod reaches only itself",
		"--registry=":                 "requires your registry",
		"--vault-version=2.0.1":       "IPC_LOCK",
		"--custody-endpoint=keys.invalid:443 --custody-audience=a": "set custody.networks",
	} {
		g := NewWithT(t)
		text, err := printManifests(t, "", strings.Fields(flags)...)
		g.Expect(err).To(MatchError(ContainSubstring(want)))
		g.Expect(ExitCode(err)).To(Equal(exitUsage))
		g.Expect(text).To(BeEmpty())
	}
}
