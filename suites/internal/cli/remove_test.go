package cli

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// emptyCluster responds as an API server without any objects.
func emptyCluster(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	answers := map[string]string{
		"/api":                                `{"kind":"APIVersions","versions":["v1"]}`,
		"/api/v1":                             `{"kind":"APIResourceList","groupVersion":"v1","resources":[{"name":"namespaces","kind":"Namespace","verbs":["delete","get","list"]}]}`,
		"/apis":                               `{"kind":"APIGroupList","apiVersion":"v1","groups":[]}`,
		"/apis/apps/v1/deployments":           `{"kind":"DeploymentList","apiVersion":"apps/v1","items":[]}`,
		"/apis/apps/v1/statefulsets":          `{"kind":"StatefulSetList","apiVersion":"apps/v1","items":[]}`,
		"/apis/coordination.k8s.io/v1/leases": `{"kind":"LeaseList","apiVersion":"coordination.k8s.io/v1","items":[]}`,
	}
	if text := answers[r.URL.Path]; text != "" {
		_, _ = io.WriteString(w, text)
		return
	}
	w.WriteHeader(http.StatusNotFound)
	_, _ = io.WriteString(w, `{"kind":"Status","apiVersion":"v1","status":"Failure","reason":"NotFound","code":404}`)
}

func TestRemoveReportsAnEmptyNamespace(t *testing.T) {
	api := httptest.NewServer(http.HandlerFunc(emptyCluster))
	defer api.Close()
	kubeconfig := filepath.Join(t.TempDir(), "kubeconfig")
	text := fmt.Sprintf("apiVersion: v1\nkind: Config\ncurrent-context: a\ncontexts: [{name: a, context: {cluster: a}}]\nclusters: [{name: a, cluster: {server: '%s'}}]\n", api.URL)
	if err := os.WriteFile(kubeconfig, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	if err := Run(t.Context(), []string{"remove", "--kubeconfig", kubeconfig, "--namespace", "vualt"}, &out, io.Discard); err != nil {
		t.Fatal(err)
	}
	if printedText := out.String(); strings.Contains(printedText, "was removed") || !strings.Contains(printedText, "Namespace vualt contains nothing that vaultproof deployed") {
		t.Errorf("got %q", printedText)
	}
}
