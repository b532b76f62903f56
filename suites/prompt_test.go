package suites_test

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"testing"

	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/portforward"
	"k8s.io/streaming/pkg/httpstream"
	"k8s.io/streaming/pkg/httpstream/spdy"

	"github.com/vaultproof/vaultproof/pkg/testkit/testterminal"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/suites/internal/run"
)

// deleteActivePod returns a test process for which only $KUBECONFIG selects the cluster.
func deleteActivePod(t *testing.T, server string) *exec.Cmd {
	home := t.TempDir()
	kubeconfig := testutil.WriteFile(t, filepath.Join(home, "config"), fmt.Sprintf(`
clusters: [{name: a, cluster: {server: %q}}]
contexts: [{name: production, context: {cluster: a}}]
current-context: production`, server))
	targetFile := testutil.WriteFile(t, filepath.Join(home, "vault.yaml"),
		`{namespace: vault, storage: raft, unsealer: a script, tls: {plaintext: true}}`)

	test := exec.CommandContext(t.Context(), os.Args[0],
		"--target", targetFile, "--artifacts", home, "--profile", "failover", "--ginkgo.label-filter=RES-01")
	test.Env = []string{"HOME=" + home, "KUBECONFIG=" + kubeconfig}
	return test
}

func TestCIIsNoConsentForTheClusterOfKubeconfig(t *testing.T) {
	g, test := NewWithT(t), deleteActivePod(t, readOnlyCluster(t))
	test.Env = append(test.Env, "CI=true")
	out, err := test.CombinedOutput()
	g.Expect(string(out)).To(ContainSubstring("only the environment selected this cluster"))
	g.Expect(string(out)).To(ContainSubstring("pass --yes"))
	g.Expect(err).To(MatchError("exit status 2"))
}

func TestGoTestPromptsForTheClusterOfKubeconfig(t *testing.T) {
	g, server := NewWithT(t), readOnlyCluster(t)
	test := deleteActivePod(t, server)
	screen := testterminal.Attach(t, test, "n\n")
	out, err := test.CombinedOutput()
	g.Expect(string(out)).To(ContainSubstring(run.ErrDeclined.Error()))
	g.Expect(err).To(MatchError("exit status 2"))
	shown := screen()
	g.Expect(shown).To(MatchRegexp(`Context: +production\s+Server: +` + server))
	g.Expect(shown).To(ContainSubstring("deletes the active pod"))
	g.Expect(shown).NotTo(ContainSubstring("sends SIGKILL"), "the filter excludes that fault")
}

const (
	vaultPodSpec = `{"containers": [{"name": "vault", "image": "hashicorp/vault:1.21.4", "args": ["server"]}]}`
	vaultSet     = `{"metadata": {"name": "vault", "namespace": "vault"}, "spec": {
		"replicas": 3, "serviceName": "vault-internal", "selector": {"matchLabels": {"app": "vault"}},
		"template": {"metadata": {"labels": {"app": "vault"}}, "spec": ` + vaultPodSpec + `}}}`
	vaultStatus = `{"version": "1.21.4", "initialized": true, "type": "shamir", "storage_type": "raft",
		"ha_enabled": true, "is_self": true}`
)

// readOnlyCluster returns the address of an API server with enough of a Vault for a plan. A write fails the test.
func readOnlyCluster(t *testing.T) string {
	byName := map[string]string{
		"version":      `{"gitVersion": "v1.34.0"}`,
		"statefulsets": `{"items": [` + vaultSet + `]}`,
		"vault":        vaultSet,
		"pods": `{"items": [{"metadata": {"name": "vault-0", "namespace": "vault", "labels": {"app": "vault"}},
			"spec": ` + vaultPodSpec + `, "status": {"phase": "Running", "podIP": "127.0.0.1",
			"containerStatuses": [{"name": "vault", "state": {"running": {}}}]}}]}`,
		"services": `{"items": [
			{"metadata": {"name": "vault"}, "spec": {"selector": {"app": "vault"}, "ports": [{"port": 8200}]}},
			{"metadata": {"name": "vault-internal"}, "spec": {"selector": {"app": "vault"}, "clusterIP": "None"}}]}`,
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		switch name := path.Base(r.URL.Path); {
		case name == "portforward":
			serveVaultStatus(w, r)
		case name == "selfsubjectaccessreviews":
			_, _ = io.WriteString(w, `{"status": {"allowed": true}}`)
		case name == "vault-custody", name == "exec":
			http.NotFound(w, r)
		case r.Method == http.MethodGet:
			_, _ = io.WriteString(w, cmp.Or(byName[name], "{}"))
		default:
			t.Errorf("%s %s without consent", r.Method, r.URL.Path)
		}
	}))
	t.Cleanup(server.Close)
	return server.URL
}

// serveVaultStatus responds to every request through a port-forward with vaultStatus.
func serveVaultStatus(w http.ResponseWriter, r *http.Request) {
	if _, err := httpstream.Handshake(r, w, []string{portforward.PortForwardProtocolV1Name}); err != nil {
		return // the client tries WebSocket first
	}
	conn := spdy.NewResponseUpgrader().UpgradeResponse(w, r, func(s httpstream.Stream, accepted <-chan struct{}) error {
		go func() {
			<-accepted
			defer s.Close()
			if s.Headers().Get(corev1.StreamType) == corev1.StreamTypeData {
				_, _ = http.ReadRequest(bufio.NewReader(s))
				_, _ = fmt.Fprintf(s, "HTTP/1.0 200 OK\r\nContent-Length: %d\r\n\r\n%s", len(vaultStatus), vaultStatus)
			}
		}()
		return nil
	})
	if conn != nil {
		defer conn.Close()
		<-conn.CloseChan()
	}
}
