//go:build e2e

package manifests

import (
	"errors"
	"flag"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"text/template"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/fixtures/cluster"
	"github.com/vaultproof/vaultproof/fixtures/images"
	"github.com/vaultproof/vaultproof/fixtures/suite"
	"github.com/vaultproof/vaultproof/pkg/report"
)

var (
	kubeconfig  = suite.KubeconfigFlag()
	clusterName = flag.String("cluster", cluster.DefaultName, "name of the kind cluster")
	program     = flag.String("vaultproof", "", "path of the vaultproof program")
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
	must(t, template.Must(template.ParseFiles("testdata/vault.yaml")).Execute(&text, v))
	path := filepath.Join(t.TempDir(), "vault.yaml")
	must(t, os.WriteFile(path, []byte(text.String()), 0o600))
	return path
}

// run runs vaultproof and returns its standard output and exit code.
func run(t *testing.T, args ...string) (string, int) {
	t.Helper()
	if *program == "" {
		t.Fatal("--vaultproof is required: run `make e2e NAME=manifests`")
	}
	cmd := exec.CommandContext(t.Context(), *program, append(args, "--cluster", *clusterName)...)
	cmd.Stderr = t.Output()
	output, err := cmd.Output()
	if exit := (*exec.ExitError)(nil); !errors.As(err, &exit) {
		must(t, err)
	}
	return string(output), cmd.ProcessState.ExitCode()
}

func TestCertify(t *testing.T) {
	artifacts := t.TempDir()
	output, code := run(t, "certify", "--manifests", values{Namespace: "vault"}.file(t), "--profile", "failover", "--trials", "1", "--artifacts", artifacts)
	t.Log(output)
	written, err := report.Load(filepath.Join(artifacts, "latest"))
	must(t, err)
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
	artifacts := t.TempDir()
	output, _ := run(t, "certify", "--manifests", values{Namespace: "manifests-ingress", Ingress: true}.file(t), "--run-checks", "TLS-04", "--artifacts", artifacts)
	written, err := report.Load(filepath.Join(artifacts, "latest"))
	must(t, err)
	if !slices.ContainsFunc(written.Checks, func(c report.Check) bool {
		return c.ID == "TLS-04" && c.Status == report.Passed && c.Measurements["captured_packets_total"] > 0
	}) {
		t.Errorf("TLS-04 did not pass with a packet capture:\n%s", output)
	}
}

func requireRemoved(t *testing.T, namespace string) {
	t.Helper()
	config, err := cluster.NewExisting(kubeconfig(), "").Config()
	must(t, err)
	client, err := kubernetes.NewForConfig(config)
	must(t, err)
	left, err := client.CoreV1().Namespaces().List(t.Context(), metav1.ListOptions{LabelSelector: cluster.SandboxLabel + "=" + namespace})
	must(t, err)
	if len(left.Items) > 0 {
		t.Errorf("namespace %s was not removed", left.Items[0].Name)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
