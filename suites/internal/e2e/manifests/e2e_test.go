//go:build e2e

package manifests

import (
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"text/template"

	. "github.com/onsi/gomega"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/deploy/images"
	"github.com/vaultproof/vaultproof/fixtures/cluster"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// values is the input of testdata/vault.yaml.
type values struct {
	Namespace, LogLevel  string
	Replicas             int
	HostNetwork, Ingress bool
	// KeyService and Database are HOST:PORT. Listener is one to which an init container connects.
	KeyService, Database string
	Listener             *netip.AddrPort
	// Sidecar selects the script of an unsealer: "initializes-once", "initializes-again" or "reads-placeholder".
	Sidecar string
}

func (values) Image() string { return images.PortableVaultRef }

// file renders the manifests and returns their path.
func (v values) file(t *testing.T) string {
	t.Helper()
	var text strings.Builder
	harness.Must(t, template.Must(template.ParseFiles("testdata/vault.yaml")).Execute(&text, v))
	path := filepath.Join(t.TempDir(), "vault.yaml")
	harness.Must(t, os.WriteFile(path, []byte(text.String()), 0o600))
	return path
}

// run runs vaultproof on the kind cluster.
func run(t *testing.T, args ...string) *harness.Process {
	t.Helper()
	return harness.Command(t, append(args, "--cluster", harness.Cluster())...).Run()
}

// TestCertify runs a fault and a packet capture. The end-to-end test of the README runs the entire profile failover.
func TestCertify(t *testing.T) {
	g, artifacts := NewWithT(t), harness.Reports(t, t.Name())
	certify := run(t, "certify", "--manifests", values{Namespace: "vault", Ingress: true}.file(t),
		"--run-checks", "TLS-04,RES-14", "--trials", "1", "--artifacts", artifacts)
	written := certify.Report(artifacts)
	g.Expect(certify.ExitCode()).To(BeElementOf(0, 1), "this Vault may miss a budget")
	g.Expect(certify.ExitCode()).To(Equal(report.ExitCode(written.Verdict)))
	g.Expect(written.Target.Namespace).To(Equal("vault-sandbox"))
	g.Expect(written.Faults).NotTo(BeEmpty())
	g.Expect(written.Checks).To(ContainElement(And(
		HaveField("ID", "TLS-04"), HaveField("Status", report.Passed),
		HaveField("Measurements", HaveKeyWithValue("captured_packets_total", BeNumerically(">", 0))),
	)))
	g.Expect(written.Substitutions).To(ContainElement(HaveField("Change", ContainSubstring("premium-rwo"))))
	g.Expect(written.Substitutions).To(ContainElement(HaveField("Object", "kind cluster")))
	requireRemoved(t, "vault-sandbox")
}

func requireRemoved(t *testing.T, namespace string) {
	t.Helper()
	left, err := harness.Client(t).CoreV1().Namespaces().List(t.Context(), metav1.ListOptions{LabelSelector: cluster.SandboxLabel + "=" + namespace})
	harness.Must(t, err)
	if len(left.Items) > 0 {
		t.Errorf("namespace %s was not removed", left.Items[0].Name)
	}
}
