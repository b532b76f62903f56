package cli

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

// newGKECluster responds as a GKE cluster that meets the prerequisites of a first deployment.
func newGKECluster(w http.ResponseWriter, r *http.Request) {
	text := map[string]string{
		"/version":                        `{"major":"1","minor":"34","gitVersion":"v1.34.0"}`,
		"/api/v1/nodes":                   `{"items":[{}]}`,
		"/api/v1/configmaps":              `{}`,
		"/api/v1/namespaces/default/pods": `{"items":[{}]}`,
		"/api/v1/namespaces/default/services/kubernetes":              `{"spec":{"clusterIPs":["10.96.0.1"],"ports":[{"port":443}]}}`,
		"/api/v1/namespaces/vault/pods":                               `{}`,
		"/api/v1/namespaces/vault/persistentvolumeclaims":             `{}`,
		"/apis/authorization.k8s.io/v1/selfsubjectaccessreviews":      `{"status":{"allowed":true}}`,
		"/apis/batch/v1/namespaces/default/jobs":                      `{"metadata":{"name":"trial"}}`,
		"/apis/discovery.k8s.io/v1/namespaces/default/endpointslices": `{}`,
		"/apis/storage.k8s.io/v1/storageclasses":                      `{"items":[{"metadata":{"name":"premium-rwo"}}]}`,
	}[r.URL.Path]
	if text == "" {
		emptyCluster(w, r)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_, _ = io.WriteString(w, text)
}

// printObjects runs deploy --print-objects with a settings file that has one patch, on line 5.
func printObjects(t *testing.T, patch string) (stdout, stderr string, err error) {
	t.Helper()
	api := httptest.NewServer(http.HandlerFunc(newGKECluster))
	defer api.Close()
	dir := t.TempDir()
	kubeconfig := writeFile(t, dir, "kubeconfig", fmt.Sprintf("apiVersion: v1\nkind: Config\ncurrent-context: a\n"+
		"contexts: [{name: a, context: {cluster: a}}]\nclusters: [{name: a, cluster: {server: '%s'}}]\n", api.URL))
	settings := writeFile(t, dir, "stack.yaml",
		"host: vault.example.com\ncustody: {project: p}\nregistry: registry.example.com\npatches:\n- "+patch)
	return execute(t, "deploy", "--kubeconfig", kubeconfig, "--config", settings, "--dry-run", "--print-objects",
		"--snapshots", "none", "--autoscaled")
}

func TestDeployPrintsPatchedObjectsWithoutSecrets(t *testing.T) {
	stdout, stderr, err := printObjects(t, `{target: {name: vault-config}, patch: "data: {extra.hcl: ui = true}"}`)
	if err != nil {
		t.Fatalf("%v\n%s", err, stderr)
	}
	if _, err := kube.Decode([]byte(stdout)); err != nil {
		t.Errorf("standard output is not a list of objects: %v", err)
	}
	for _, want := range []string{"kind: StatefulSet", "extra.hcl: ui = true", "cidr: 10.96.0.0/16"} {
		if !strings.Contains(stdout, want) {
			t.Errorf("the objects lack %q", want)
		}
	}
	if strings.Contains(stdout, "kind: Secret") {
		t.Error("a Secret was printed")
	}
	if !strings.Contains(stderr, "Nothing was changed.") {
		t.Errorf("standard error is %q", stderr)
	}
}

func TestDeployRejectsAPatchThatMatchesNothing(t *testing.T) {
	_, _, err := printObjects(t, `{target: {kind: StatefulSet, name: valut}, patch: "spec: {}"}`)
	const want = "line 5: patches[0]: the patch matches no object: select one of StatefulSet vault/vault"
	if !strings.HasSuffix(fmt.Sprint(err), want) {
		t.Errorf("got %v, want %q", err, want)
	}
	if ExitCode(err) != exitUsage {
		t.Errorf("got exit code %d, want %d", ExitCode(err), exitUsage)
	}
}

func TestDeployNamesTheMissingSettingBeforeAnyRequest(t *testing.T) {
	const deploy = "deploy --context staging --host vault.example.com --custody-project p "
	for flags, want := range map[string]string{
		"":                               "add `snapshots: gs://BUCKET/PREFIX`",
		"--snapshots none --for-restore": "add `vaultVersion: VERSION` and `seal: shamir`",
	} {
		requests, _ := mockContext(t)
		_, _, err := execute(t, strings.Fields(deploy+flags)...)
		if !strings.Contains(fmt.Sprint(err), want) || ExitCode(err) != exitUsage || requests.Load() > 0 {
			t.Errorf("%q: got %v after %d requests, want %q", flags, err, requests.Load(), want)
		}
	}
}
