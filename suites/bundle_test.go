package suites_test

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path"
	"strings"
	"testing"

	. "github.com/onsi/gomega"
)

// The audit lacks its permissions, so it ends at once, and still collects the logs.
func TestAnAuditWithoutATokenRedactsTheKeysFromItsBundle(t *testing.T) {
	g, key := NewWithT(t), base64.StdEncoding.EncodeToString([]byte("abcdefghijklmnopqrstuvwxyz0123456"))
	cluster, err := url.Parse(readOnlyCluster(t))
	g.Expect(err).NotTo(HaveOccurred())
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch path.Base(r.URL.Path) {
		case "log":
			fmt.Fprintf(w, "submitting %s now\n", key)
		case "selfsubjectaccessreviews":
			w.Header().Set("Content-Type", "application/json")
			fmt.Fprint(w, `{"status": {"allowed": false}}`)
		default:
			httputil.NewSingleHostReverseProxy(cluster).ServeHTTP(w, r)
		}
	}))
	defer server.Close()
	self, err := os.Executable()
	g.Expect(err).NotTo(HaveOccurred())
	t.Chdir(t.TempDir())
	kubeconfig := fmt.Sprintf("{current-context: a, contexts: [{name: a, context: {cluster: a}}], "+
		"clusters: [{name: a, cluster: {server: %q}}]}", server.URL)
	g.Expect(os.WriteFile("kubeconfig", []byte(kubeconfig), 0o600)).To(Succeed())
	g.Expect(os.WriteFile("keys", []byte(key), 0o600)).To(Succeed())

	line := "-test.run=^TestEntryPoint$ -kubeconfig=kubeconfig -profile=audit -namespace=vault -keys-file=keys -artifacts=artifacts"
	process := exec.CommandContext(t.Context(), self, strings.Fields(line)...)
	process.Env = []string{"HOME=" + t.TempDir(), "ENTRY_POINT=Run"}
	out, _ := process.CombinedOutput()
	g.Expect(string(out)).To(ContainSubstring("lacks these permissions"))

	const bundle = "artifacts/latest/bundle"
	files, err := os.ReadDir(bundle)
	g.Expect(err).NotTo(HaveOccurred())
	var all strings.Builder
	for _, file := range files {
		text, err := os.ReadFile(path.Join(bundle, file.Name()))
		g.Expect(err).NotTo(HaveOccurred())
		all.Write(text)
	}
	g.Expect(all.String()).To(ContainSubstring("submitting"))
	g.Expect(all.String()).NotTo(ContainSubstring(key))
}
