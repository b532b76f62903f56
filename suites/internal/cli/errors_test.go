package cli

import (
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"
)

func TestUnusableClusterExitsWith3(t *testing.T) {
	for name, handler := range map[string]http.HandlerFunc{
		"no connection": nil,
		"bad gateway":   func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) },
		"unauthorized":  func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusUnauthorized) },
	} {
		isolate(t)
		server := httptest.NewUnstartedServer(handler)
		if handler == nil { // the handshake fails, because the kubeconfig has no CA
			server.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
			server.StartTLS()
		} else {
			server.Start()
		}
		defer server.Close()
		kubeconfig := writeFile(t, t.TempDir(), "config", fmt.Sprintf(
			"{apiVersion: v1, kind: Config, current-context: a, contexts: [{name: a, context: {cluster: a}}], clusters: [{name: a, cluster: {server: %q}}]}", server.URL))
		for _, line := range contextCommands {
			if _, _, err := execute(t, append(strings.Fields(line), "--kubeconfig", kubeconfig, "--artifacts", t.TempDir())...); ExitCode(err) != exitInfrastructure {
				t.Errorf("%s, %s: exit code %d: %v", name, line, ExitCode(err), err)
			}
		}
	}
}

func TestContextCommandsAreComplete(t *testing.T) {
	for _, cmd := range allCommands(callFor(t, "version").cmd.Root())[1:] {
		if uses(cmd, "context") && !slices.ContainsFunc(contextCommands, func(line string) bool { return strings.HasPrefix(line, commandName(cmd)) }) {
			t.Errorf("%s works on the user's cluster: add it to contextCommands", commandName(cmd))
		}
	}
}

func TestKubeconfigListPointsToTheVariable(t *testing.T) {
	kubeconfig, requests := mockCluster(t)
	for _, line := range contextCommands {
		_, _, err := execute(t, append(strings.Fields(line), "--kubeconfig", kubeconfig+string(os.PathListSeparator)+kubeconfig)...)
		if ExitCode(err) != exitUsage || !strings.Contains(err.Error(), "list them in $KUBECONFIG") || requests.Load() > 0 {
			t.Errorf("%s: %v", line, err)
		}
	}
	if _, _, err := planOf(t, "--profile smoke --kubeconfig "+writeFile(t, t.TempDir(), "arn:aws:eks", "")); err != nil {
		t.Errorf("a file with a colon in its name: %v", err)
	}
}

func TestFaultsOnAUserClusterRequireProfileOrYes(t *testing.T) {
	tenants := "--tenant-kubeconfig " + writeFile(t, t.TempDir(), "tenants", "")
	for args, want := range map[string]string{
		"--run-checks RES-08":               "inject faults (RES-08)",
		"--run-checks TLS-01,RES-*":         "--profile or --yes",
		"--run-checks *,!TLS-01":            "--profile or --yes",
		"--run-checks RES-08 --yes=false":   "--profile or --yes",
		tenants:                             "--profile or --yes",
		"--yes":                             "choose what to test",
		"--run-checks RES-08 --yes":         "",
		"--run-checks RES-08 --profile any": "",
		"--run-checks RES-08 --dry-run":     "",
		"--run-checks RES-08 --list":        "",
		"--run-checks TLS-01":               "",
		tenants + " --yes":                  "",
	} {
		if _, _, err := planOf(t, "--context a "+args); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", args, err, want)
		}
	}
}

func TestUnsealKeyOnTheCommandLineIsNotEchoed(t *testing.T) {
	isolate(t)
	for _, key := range []string{"q3Zt+8wLk0/RbYx5mNc2VdHs7uJf1aPe9gTo4iKy6rXz", "/3Zt+8wLk0/RbYx5mNc2VdHs7uJf1aPe9gTo4iKy6rX=", strings.Repeat("9c1f0e", 11)} {
		for _, line := range []string{
			"KEY", "--KEY", "certify --unseal KEY", "certify --unseal=KEY", "lint KEY", "explain KEY", "certify --run-checks KEY,KEY", "certify --profile KEY",
			"certify --manifests KEY", "describe --target KEY", "describe --context KEY", "verify KEY", "rejudge KEY",
		} {
			got := printed(t, strings.Fields(strings.ReplaceAll(line, "KEY", key))...)
			if !strings.Contains(got, "vaultproof:") || strings.Contains(strings.ToLower(got), strings.ToLower(key[4:24])) {
				t.Errorf("%s: %s", line, got)
			}
		}
	}
}

func TestDigestsAndPathsAreNotRedacted(t *testing.T) {
	digest := "sha256:" + strings.Repeat("ab", 32)
	path := "/usr/" + strings.Repeat("a", 39)
	err := errors.New(digest + " " + path)
	if got := withoutSecrets(err, []string{"--digest=" + digest, path}); got.Error() != err.Error() {
		t.Errorf("got %v", got)
	}
}
