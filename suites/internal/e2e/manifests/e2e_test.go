//go:build e2e

package manifests

import (
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"text/template"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/fixtures/cluster"
	"github.com/vaultproof/vaultproof/fixtures/harness"
	"github.com/vaultproof/vaultproof/fixtures/images"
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

func TestCertify(t *testing.T) {
	artifacts := harness.Reports(t, t.Name())
	certify := run(t, "certify", "--manifests", values{Namespace: "vault"}.file(t), "--profile", "failover", "--trials", "1", "--artifacts", artifacts)
	written, code := certify.Report(artifacts), certify.ExitCode()
	if written.Target.Namespace != "vault-sandbox" || len(written.Faults) == 0 || code > 1 || code != report.ExitCode(written.Verdict) {
		t.Errorf("verdict %s with exit code %d, after %d faults in namespace %s", written.Verdict, code, len(written.Faults), written.Target.Namespace)
	}
	for _, want := range []string{"premium-rwo", "container restarts", "heartbeat"} {
		if !slices.ContainsFunc(written.Substitutions, func(s report.Substitution) bool { return strings.Contains(s.Change, want) }) {
			t.Errorf("no substitution mentions %q: %v", want, written.Substitutions)
		}
	}
	requireRemoved(t, "vault-sandbox")
}

func TestRedirectWithTLSAtTheIngress(t *testing.T) {
	artifacts := harness.Reports(t, t.Name())
	certify := run(t, "certify", "--manifests", values{Namespace: "manifests-ingress", Ingress: true}.file(t), "--run-checks", "TLS-04", "--artifacts", artifacts)
	written := certify.Report(artifacts)
	if !slices.ContainsFunc(written.Checks, func(c report.Check) bool {
		return c.ID == "TLS-04" && c.Status == report.Passed && c.Measurements["captured_packets_total"] > 0
	}) {
		t.Error("TLS-04 did not pass with a packet capture")
	}
}

func requireRemoved(t *testing.T, namespace string) {
	t.Helper()
	left, err := harness.Client(t).CoreV1().Namespaces().List(t.Context(), metav1.ListOptions{LabelSelector: cluster.SandboxLabel + "=" + namespace})
	harness.Must(t, err)
	if len(left.Items) > 0 {
		t.Errorf("namespace %s was not removed", left.Items[0].Name)
	}
}
