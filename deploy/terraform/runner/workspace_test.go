package runner

import (
	"context"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
)

const token = "hvs.the-token-of-this-test"

// fake returns a tool that records its arguments and environment, and then runs script.
func fake(t *testing.T, script string) Tool {
	t.Helper()
	path := filepath.Join(t.TempDir(), "terraform")
	text := `#!/bin/sh
if [ "$1" = version ]; then echo '{"terraform_version":"1.11.4","provider_selections":{}}'; exit 0; fi
{ echo "args: $*"; env; } >> "$HOME/calls"
` + script
	if err := os.WriteFile(path, []byte(text), 0o700); err != nil {
		t.Fatal(err)
	}
	return Tool{Binary: path}
}

// vault returns a fake Vault that only lists mounts.
func vault(t *testing.T, there func() map[string]mount) Vault {
	t.Helper()
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("X-Vault-Token") != token {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		data := map[string]any{}
		for path, m := range there() {
			if login, is := strings.CutPrefix(path, loginPrefix); is == (r.URL.Path == "/v1/sys/auth") {
				data[login] = map[string]any{"type": m.kind, "description": m.description}
			}
		}
		_ = json.NewEncoder(w).Encode(map[string]any{"data": data})
	}))
	t.Cleanup(server.Close)
	return Vault{
		Address: server.URL, ServerName: "example.com", // the name in httptest's certificate
		CA:    pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}),
		Token: func(context.Context) ([]byte, error) { return []byte(token), nil },
	}
}

// empty returns a fake Vault without mounts.
func empty(t *testing.T) Vault { return vault(t, func() map[string]mount { return nil }) }

func open(t *testing.T, config Config) *Workspace {
	t.Helper()
	if config.Module == nil {
		config.Module = fstest.MapFS{"main.tf": {Data: []byte("# nothing")}, "tests/main.tftest.hcl": {Data: []byte("# none of its business")}}
	}
	if config.Vault.Token == nil {
		config.Vault = empty(t)
	}
	w, err := Open(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := w.Close(); err != nil {
			t.Error(err)
		}
	})
	return w
}

// calls returns what the fake tool recorded.
func calls(t *testing.T, w *Workspace) string {
	t.Helper()
	text, err := os.ReadFile(w.path(homeDir, "calls"))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestTokenIsOnlyInTheEnvironment(t *testing.T) {
	t.Setenv("VAULT_TOKEN", "hvs.the-users-own-token")
	t.Setenv("TF_LOG", "TRACE")
	t.Setenv("TF_VAR_name", "somebody else's")
	mirror := t.TempDir()
	tool := fake(t, "")
	tool.Mirror = mirror
	w := open(t, Config{Tool: tool, Variables: map[string]any{"name": "a"}})
	if err := w.Apply(t.Context()); err != nil {
		t.Fatal(err)
	}
	seen := calls(t, w)
	for _, want := range []string{
		"args: init ", "args: apply ", "\nVAULT_TOKEN=" + token + "\n", "\nVAULT_ADDR=" + w.config.Vault.Address + "\n", "\nVAULT_TLS_SERVER_NAME=example.com\n",
		"\nVAULT_CACERT=" + w.path(authorityFile) + "\n", "\nVAULT_SKIP_VERIFY=false\n", "\nCHECKPOINT_DISABLE=1\n", "\nTF_CLI_CONFIG_FILE=" + w.path(settingsFile) + "\n",
	} {
		if !strings.Contains(seen, want) {
			t.Errorf("the tool did not get %q; it saw\n%s", want, seen)
		}
	}
	for _, not := range []string{"hvs.the-users-own-token", "TRACE", "somebody else's"} {
		if strings.Contains(seen, not) {
			t.Errorf("the tool got %q from the user's environment", not)
		}
	}
	for line := range strings.Lines(seen) {
		if strings.HasPrefix(line, "args: ") && strings.Contains(line, token) {
			t.Errorf("the token is an argument: %s", line)
		}
	}
	if err := os.Remove(w.path(homeDir, "calls")); err != nil {
		t.Fatal(err)
	}
	files, err := w.Files()
	if err != nil || len(files) < 4 {
		t.Fatalf("files %v, error %v", files, err)
	}
	for _, name := range files {
		text, err := os.ReadFile(w.path(name))
		if err != nil || strings.Contains(string(text), token) {
			t.Errorf("%s holds the token, or cannot be read: %v", name, err)
		}
	}
	settings, err := os.ReadFile(w.path(settingsFile))
	if err != nil || !strings.Contains(string(settings), `path = "`+mirror+`"`) || strings.Contains(string(settings), "direct") {
		t.Errorf("settings %s (%v), want only the mirror", settings, err)
	}
	if _, err := os.Stat(w.path(moduleDir, "tests")); err == nil {
		t.Error("the module's tests were copied too")
	}
}

func TestWorkspaceIsPrivate(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "kept")
	if err := os.Mkdir(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	w := open(t, Config{Tool: fake(t, "umask 022; mkdir -p .terraform; echo state > terraform.tfstate; echo lock > .terraform/x"), Dir: dir})
	if err := w.Apply(t.Context()); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]os.FileMode{
		".": 0o700, "module": 0o700, "module/.terraform": 0o700, "module/terraform.tfstate": 0o600, "module/.terraform/x": 0o600, logFile: 0o600,
	} {
		info, err := os.Stat(w.path(path))
		if err != nil {
			t.Fatal(err)
		}
		if got := info.Mode().Perm(); got != want {
			t.Errorf("%s has mode %o, want %o", path, got, want)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(w.path(moduleDir, "terraform.tfstate")); err != nil {
		t.Errorf("a directory that was given is removed with its state: %v", err)
	}
	again := open(t, Config{Tool: fake(t, ""), Dir: dir})
	if _, err := os.Stat(again.path(moduleDir, "terraform.tfstate")); err != nil {
		t.Errorf("opened again, its state is gone: %v", err)
	}
}

// A reader must see a complete file while the workspace is opened again.
func TestOpenDoesNotDisturbARunningApply(t *testing.T) {
	module := func(text string) fstest.MapFS { return fstest.MapFS{"main.tf": {Data: []byte(text)}} }
	w := open(t, Config{Tool: fake(t, ""), Dir: t.TempDir(), Module: module("# a tenant")})
	read, err := os.Open(w.path(moduleDir, "main.tf"))
	if err != nil {
		t.Fatal(err)
	}
	defer read.Close()
	open(t, Config{Tool: fake(t, ""), Dir: w.Dir(), Module: module("# another")})
	if text, err := io.ReadAll(read); err != nil || string(text) != "# a tenant" {
		t.Errorf("an apply in progress reads %q (%v)", text, err)
	}
	if info, err := os.Stat(w.path(moduleDir, "main.tf")); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("others may read the module: %v, %v", info, err)
	}
}

// Another process creates and removes state lock files in this workspace.
func TestOpenToleratesDisappearingFiles(t *testing.T) {
	w := open(t, Config{Tool: fake(t, ""), Dir: t.TempDir()})
	done, ended := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		for {
			select {
			case <-done:
				return
			default:
			}
			for n := range 20 {
				_ = os.WriteFile(w.path(moduleDir, fmt.Sprintf(".terraform.tfstate.lock.info.%d", n)), nil, 0o644)
			}
			for n := range 20 {
				_ = os.Remove(w.path(moduleDir, fmt.Sprintf(".terraform.tfstate.lock.info.%d", n)))
			}
		}
	}()
	for range 200 {
		if err := w.restrictPermissions(); err != nil {
			t.Error(err)
			break
		}
	}
	close(done)
	<-ended
}

func TestErrorsNameTheOperation(t *testing.T) {
	for name, c := range map[string]struct {
		script string
		want   []string
	}{
		"init":  {`[ "$1" != init ] || { echo "Error: no provider" >&2; exit 1; }`, []string{"terraform apply: installing the providers", "no provider"}},
		"apply": {`[ "$1" != apply ] || { echo "Error: permission denied" >&2; exit 1; }`, []string{"terraform apply: ", "permission denied"}},
		"token": {`[ "$1" != apply ] || { echo "Error: bad token $VAULT_TOKEN" >&2; exit 1; }`, []string{"bad token [redacted]"}},
	} {
		w := open(t, Config{Tool: fake(t, c.script)})
		err := w.Apply(t.Context())
		for _, want := range c.want {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: %v, want %q", name, err, want)
			}
		}
		if err != nil && strings.Contains(err.Error(), token) {
			t.Errorf("%s: the token is in the error", name)
		}
	}
	gone := errors.New("custody is away")
	w := open(t, Config{Tool: fake(t, ""), Vault: Vault{Address: "https://127.0.0.1", Token: func(context.Context) ([]byte, error) { return nil, gone }}})
	if err := w.Apply(t.Context()); !errors.Is(err, gone) {
		t.Errorf("without a token: %v", err)
	}
}

// interruptedScript fakes a module with a secrets engine, an auth method and a policy. The first apply fails after
// Vault creates the engine, so the state lacks it.
const interruptedScript = `
case "$1" in
apply)  if [ ! -e imported ]; then touch made; echo "Error: path is already in use at tenant-a-kv/" >&2; exit 1; fi ;;
plan)   [ -e imported ] || exit 2 ;;
show)   cat <<'EOT'
{"format_version":"1.2","terraform_version":"1.11.4","resource_changes":[
 {"address":"vault_mount.kv","mode":"managed","type":"vault_mount","name":"kv","change":{"actions":["create"],"before":null,"after":{"path":"tenant-a-kv","type":"kv","description":"ours"}}},
 {"address":"vault_auth_backend.kubernetes","mode":"managed","type":"vault_auth_backend","name":"kubernetes","change":{"actions":["create"],"before":null,"after":{"path":"tenant-a","type":"kubernetes"}}},
 {"address":"vault_policy.app","mode":"managed","type":"vault_policy","name":"app","change":{"actions":["create"],"before":null,"after":{"name":"tenant-a-app"}}}]}
EOT
;;
import) touch imported ;;
esac`

func TestMountsOfAnInterruptedApplyAreImported(t *testing.T) {
	ours := map[string]mount{"tenant-a-kv/": {"kv", "ours"}}
	for name, c := range map[string]struct {
		before, after map[string]mount // the first apply
		released      bool             // the pending file is from an earlier release
		imports       string
	}{
		"made by the first apply":                 {nil, ours, false, "vault_mount.kv tenant-a-kv"},
		"made before an upgrade":                  {nil, ours, true, "vault_mount.kv tenant-a-kv"},
		"an auth method":                          {nil, map[string]mount{"auth/tenant-a/": {"kubernetes", ""}}, false, "vault_auth_backend.kubernetes tenant-a"},
		"there before":                            {ours, ours, false, ""},
		"created by another client in between":    {nil, map[string]mount{"tenant-a-kv/": {"kv", "by hand"}}, false, ""},
		"of another type":                         {nil, map[string]mount{"tenant-a-kv/": {"pki", "ours"}}, false, ""},
		"an engine at the path of an auth method": {nil, map[string]mount{"tenant-a/": {"kubernetes", ""}}, false, ""},
		"nothing": {nil, nil, false, ""},
	} {
		t.Run(name, func(t *testing.T) {
			var w *Workspace
			there := func() map[string]mount {
				if _, err := os.Stat(w.path(moduleDir, "made")); err == nil {
					return c.after
				}
				return c.before
			}
			w = open(t, Config{Tool: fake(t, interruptedScript), Vault: vault(t, there)})
			if err := w.Apply(t.Context()); err == nil || !strings.Contains(err.Error(), "apply again") || strings.Contains(calls(t, w), "args: import") {
				t.Fatalf("the first apply: %v; want a failure with instructions and no import", err)
			}
			if c.released {
				if err := os.WriteFile(w.path(pendingFile), nil, 0o600); err != nil {
					t.Fatal(err)
				}
			}
			for range 2 {
				if err := w.Apply(t.Context()); (err == nil) != (c.imports != "") {
					t.Errorf("a further apply: %v", err)
				}
			}
			if err := w.Destroy(t.Context()); err != nil {
				t.Error(err)
			}
			seen := calls(t, w)
			if got := strings.Count(seen, "args: import"); got != min(len(c.imports), 1) || !strings.Contains(seen, c.imports+"\n") {
				t.Errorf("%d imports, want %q; the calls were:\n%s", got, c.imports, seen)
			}
			before := strings.Count(seen, "args: plan")
			if err := w.Destroy(t.Context()); err != nil || strings.Count(calls(t, w), "args: plan") != before {
				t.Errorf("it checks for an interrupted apply after a successful run (%v)", err)
			}
		})
	}
}

func TestPlanOmitsValues(t *testing.T) {
	const script = `
case "$1" in
plan) exit 2 ;;
show) cat <<'EOT'
{"format_version":"1.2","terraform_version":"1.11.4","resource_changes":[
 {"address":"vault_generic_endpoint.role","mode":"managed","type":"vault_generic_endpoint","name":"role","change":{"actions":["update"],
  "before":{"path":"p","data_json":"{\"token_policies\":[\"hvs.secret-of-somebody\"],\"audience\":\"a\"}"},"after":{"path":"p","data_json":"{\"token_policies\":[\"b\"],\"audience\":\"a\"}"}}},
 {"address":"vault_policy.app","mode":"managed","type":"vault_policy","name":"app","change":{"actions":["no-op"],"before":{},"after":{}}},
 {"address":"vault_mount.kv","mode":"managed","type":"vault_mount","name":"kv","change":{"actions":["create"],"before":null,"after":{"path":"tenant-a-kv"}}}]}
EOT
;;
esac`
	w := open(t, Config{Tool: fake(t, script)})
	changes, err := w.Plan(t.Context())
	if err != nil || len(changes) != 2 {
		t.Fatalf("changes %v, error %v", changes, err)
	}
	if got, want := changes[0].String(), "update vault_generic_endpoint.role (token_policies)"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
	if got, want := changes[1].String(), "create vault_mount.kv"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
	log, err := os.ReadFile(w.path(logFile))
	if err != nil || strings.Contains(string(log), "secret-of-somebody") {
		t.Errorf("the log has the values of the plan (%v)", err)
	}
	same := open(t, Config{Tool: fake(t, "")})
	if changes, err := same.Plan(t.Context()); err != nil || len(changes) != 0 {
		t.Errorf("nothing differs: %v, error %v", changes, err)
	}
}

func TestMissingPrerequisitesAreReported(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	if _, err := Find("", ""); !errors.Is(err, ErrNoTool) {
		t.Errorf("no tool: %v", err)
	}
	if _, err := Find("/nowhere/terraform", ""); err == nil || !strings.Contains(err.Error(), "-terraform") {
		t.Errorf("a missing binary: %v", err)
	}
	if _, err := Find(fake(t, "").Binary, "/nowhere"); err == nil || !strings.Contains(err.Error(), "-terraform-mirror") {
		t.Errorf("a missing mirror: %v", err)
	}
	if _, err := Open(Config{Module: fstest.MapFS{}}); err == nil {
		t.Error("a workspace without a Vault is opened")
	}
	vault := Vault{Address: "https://vault.example.com", Token: func(context.Context) ([]byte, error) { return nil, nil }}
	if _, err := Open(Config{Module: fstest.MapFS{}, Vault: vault}); err == nil || !strings.Contains(err.Error(), "no .tf file") {
		t.Errorf("an empty module: %v", err)
	}
}
