package cli

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
)

// mockCluster writes a kubeconfig whose current context is prod, and counts the requests to its server,
// which has no objects. No program is on the PATH, so that a command cannot reach Docker.
func mockCluster(t *testing.T) (kubeconfig string, requests *atomic.Int32) {
	t.Helper()
	isolate(t)
	requests = new(atomic.Int32)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		w.Header().Set("Content-Type", "application/json")
		switch {
		case r.URL.Path == "/api/v1/namespaces":
			fmt.Fprint(w, `{"items":[{"metadata":{"name":"kube-system","uid":"a"}}]}`)
		case strings.Contains(r.URL.Path, "chaos-mesh"):
			w.WriteHeader(http.StatusNotFound)
		default:
			fmt.Fprint(w, `{}`)
		}
	}))
	t.Cleanup(server.Close)
	kubeconfig = filepath.Join(t.TempDir(), "kubeconfig")
	text := fmt.Sprintf(`apiVersion: v1
kind: Config
current-context: prod
clusters: [{name: eu, cluster: {server: %q}}]
contexts: [{name: prod, context: {cluster: eu}}, {name: staging, context: {cluster: eu}}, {name: kind-ci, context: {cluster: eu}}]
`, server.URL)
	if err := os.WriteFile(kubeconfig, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return kubeconfig, requests
}

// applyGuards reads the flags of a command line as its command does, and runs nothing.
func applyGuards(args []string) error {
	c := newCall(io.Discard, io.Discard)
	root := c.commandTree()
	for _, cmd := range allCommands(root) {
		cmd.RunE = c.readFlags
	}
	args, err := commandFirst(root, args)
	if err != nil {
		return err
	}
	root.SetArgs(args)
	return root.Execute()
}

func TestClusterDoesNotSelectAContext(t *testing.T) {
	kubeconfig, requests := mockCluster(t)
	for _, command := range []string{"certify", "clean", "deploy", "describe", "leakscan", "recover", "remove", "gate --to 2.0.4", "upgrade run --to 2.0.4"} {
		args := append(strings.Fields(command), "--cluster", "staging", "--kubeconfig", kubeconfig, "--artifacts", t.TempDir())
		err := applyGuards(args)
		if ExitCode(err) != 2 || !strings.Contains(err.Error(), "--context") || !strings.Contains(err.Error(), `"prod"`) || requests.Load() > 0 {
			t.Errorf("%s: %v after %d requests", command, err, requests.Load())
		}
	}
	for _, flags := range []string{"--cluster vaultproof", "--cluster prod", "--cluster eu", "--cluster staging --context staging", "--cluster ci --context kind-ci"} {
		if err := applyGuards(append(strings.Fields(flags), "certify", "--kubeconfig", kubeconfig)); err != nil {
			t.Errorf("%s: %v", flags, err)
		}
	}
}

func TestVaultVersionFlag(t *testing.T) {
	kubeconfig, _ := mockCluster(t)
	for want, args := range map[string][]string{
		"cannot be used with --kubeconfig": {"certify", "--vault-version", "2.0.1", "--kubeconfig", kubeconfig},
		"MAJOR.MINOR.PATCH":                {"up", "--vault-version", "latest"},
	} {
		if err := applyGuards(args); ExitCode(err) != 2 || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: %v, want %q", args, err, want)
		}
	}
	if err := applyGuards([]string{"certify", "--vault-version", "2.0.1"}); err != nil {
		t.Errorf("on the kind cluster: %v", err)
	}
}

func TestCleanWithAKubeconfigKeepsKind(t *testing.T) {
	kubeconfig, requests := mockCluster(t)
	bin, artifacts := t.TempDir(), t.TempDir()
	called, timeline := filepath.Join(bin, "called"), filepath.Join(artifacts, "20270101t203819-6a79", "timeline.ndjson")
	if err := os.Mkdir(filepath.Dir(timeline), 0o700); err != nil {
		t.Fatal(err)
	}
	for path, text := range map[string]string{timeline: "", filepath.Join(bin, "docker"): "#!/bin/sh\necho \"$@\" >>'" + called + "'\n"} {
		if err := os.WriteFile(path, []byte(text), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("PATH", bin)
	if err := Run(t.Context(), []string{"clean", "--kubeconfig", kubeconfig, "--context", "prod", "--artifacts", artifacts}, io.Discard, io.Discard); err != nil || requests.Load() == 0 {
		t.Errorf("%v after %d requests", err, requests.Load())
	}
	if calls, err := os.ReadFile(called); err == nil {
		t.Errorf("Docker was called:\n%s", calls)
	}
	if _, err := os.Stat(timeline); err == nil {
		t.Error("the finished run was not removed")
	}
}

func TestKubernetesVersionFlag(t *testing.T) {
	kubeconfig, _ := mockCluster(t)
	for flags, want := range map[string]string{
		"--kubernetes-version 1.32":                            "",
		"--kubernetes-version 1.20":                            "unsupported Kubernetes version",
		"--kubernetes-version 1.32 --kubeconfig " + kubeconfig: "cannot be used with --kubeconfig",
	} {
		err := applyGuards(strings.Fields("certify " + flags))
		if (err == nil) != (want == "") || err != nil && (ExitCode(err) != 2 || !strings.Contains(err.Error(), want)) {
			t.Errorf("%s: %v, want %q", flags, err, want)
		}
	}
}
