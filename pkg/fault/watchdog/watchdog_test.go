package watchdog

import (
	"context"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
)

// apiServer serves one version of an object for each read, and then repeats the last one. An empty one is deleted.
type apiServer struct {
	versions []string

	mu       sync.Mutex
	requests []string
	body     []byte
}

func (s *apiServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if r.Header.Get("Authorization") != "Bearer token" {
		http.Error(w, "{}", http.StatusUnauthorized)
		return
	}
	object := s.versions[min(len(s.requests), len(s.versions)-1)]
	s.requests = append(s.requests, r.Method+" "+r.URL.Path)
	switch {
	case r.Method == http.MethodPatch, r.Method == http.MethodPut:
		s.body, _ = io.ReadAll(r.Body)
	case r.Method == http.MethodDelete:
		object = `{"kind":"Status"}`
	case object == "":
		http.Error(w, `{"kind":"Status","reason":"NotFound","code":404}`, http.StatusNotFound)
		return
	}
	fmt.Fprintln(w, object)
}

// runScript runs the watchdog with the real Vault CLI and without its delays.
func runScript(t *testing.T, change Change, versions ...string) *apiServer {
	g, dir, api := NewWithT(t), t.TempDir(), &apiServer{versions: versions}
	vault, err := filepath.Abs(testprogram.Vault(t))
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(os.Symlink(vault, filepath.Join(dir, "vault"))).To(Succeed())
	server := httptest.NewTLSServer(api)
	defer server.Close()
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	g.Expect(os.WriteFile(filepath.Join(dir, "ca.crt"), ca, 0o600)).To(Succeed())
	g.Expect(os.WriteFile(filepath.Join(dir, "token"), []byte("token"), 0o600)).To(Succeed())
	host, port, err := net.SplitHostPort(server.Listener.Addr().String())
	g.Expect(err).NotTo(HaveOccurred())

	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "sh", "-c", script)
	w := &Watchdog{helpers: kube.Helpers{Namespace: "tools"}}
	w.meta.Name = "watchdog"
	for _, v := range w.variables(change) {
		cmd.Env = append(cmd.Env, v.Name+"="+v.Value)
	}
	cmd.Env = append(cmd.Env, "PATH="+dir+":"+os.Getenv("PATH"), "HOME="+dir, "ACCOUNT="+dir, "INTERVAL=0", "MAX_MISSED=1",
		"KUBERNETES_SERVICE_HOST="+host, "KUBERNETES_SERVICE_PORT="+port)
	output, err := cmd.CombinedOutput()
	g.Expect(err).NotTo(HaveOccurred(), "%s", output)
	return api
}

const (
	readNode   = "GET /api/v1/nodes/n"
	deleteSelf = "DELETE /api/v1/namespaces/tools/pods/watchdog"

	cordonedNode = `{"metadata":{"resourceVersion":"7","annotations":{"cordon":"r1","vaultproof.dev/heartbeat":"first"},"managedFields":[` +
		`{"manager":"vaultproof","operation":"Update","fieldsV1":{"f:unschedulable":{}}},` +
		`{"manager":"kubectl","operation":"Update","fieldsV1":{"f:other":{}}}]},"spec":{"unschedulable":true}}`
)

var cordon = Change{
	Resource: "nodes", Name: "n", Field: "unschedulable", Written: "true", Original: `"spec":{"unschedulable":null}`,
	Mark: "cordon", MarkValue: "r1",
}

func TestScriptUncordonsWhenTheHeartbeatStops(t *testing.T) {
	g := NewWithT(t)
	api := runScript(t, cordon, cordonedNode, strings.Replace(cordonedNode, "first", "second", 1))
	g.Expect(api.requests).To(HaveExactElements(readNode, readNode, readNode, "PATCH /api/v1/nodes/n", deleteSelf))
	g.Expect(api.body).To(MatchJSON(
		`{"metadata":{"resourceVersion":"7","annotations":{"cordon":null,"vaultproof.dev/heartbeat":null}},"spec":{"unschedulable":null}}`))
}

func TestScriptKeepsTheChangesOfOthers(t *testing.T) {
	for name, node := range map[string]string{
		"cordoned again by an operator": strings.NewReplacer("f:other", "f:unschedulable", "f:unschedulable", "f:other").Replace(cordonedNode),
		"cordoned by another run":       strings.Replace(cordonedNode, "r1", "r12", 1),
		"deleted":                       "",
	} {
		t.Run(name, func(t *testing.T) {
			NewWithT(t).Expect(runScript(t, cordon, cordonedNode, node).requests).To(HaveExactElements(readNode, readNode, deleteSelf))
		})
	}
}

func TestScriptRestoresARole(t *testing.T) {
	g := NewWithT(t)
	api := runScript(t, Change{
		Group: "rbac.authorization.k8s.io", Resource: "roles", Namespace: "vault", Name: "labels", ByUpdate: true,
		Field: "rules", Written: `[{"verbs":["get"]}]`, Original: `"rules":[{"verbs":["get","patch"]}]`,
		Mark: "run", MarkValue: "r1", OtherMarks: []string{"before"},
	}, `{"metadata":{"resourceVersion":"7","labels":{"run":"x"},"annotations":{"before":"[{\"verbs\":[]}]","note":"a\n\"$b\" %s",`+
		`"run":"r1","vaultproof.dev/heartbeat":"first"}},"rules":[{"verbs":["get"]}]}`)
	g.Expect(api.requests).To(ContainElement("PUT /apis/rbac.authorization.k8s.io/v1/namespaces/vault/roles/labels"))
	g.Expect(api.body).To(MatchJSON(
		`{"metadata":{"resourceVersion":"7","labels":{"run":"x"},"annotations":{"note":"a\n\"$b\" %s"}},"rules":[{"verbs":["get","patch"]}]}`))
}
