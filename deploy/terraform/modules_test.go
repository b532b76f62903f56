package terraform

import (
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
)

// module is a copy of a module with its tests, ready for commands of the tool.
type module struct {
	t       *testing.T
	dir, rc string
	binary  string
}

// copyOf copies a module, and gets its provider. A module in a subdirectory is copied with its parent.
func copyOf(t *testing.T, name string) *module {
	t.Helper()
	parent, subdirectory, _ := strings.Cut(name, "/")
	findMirror := testprogram.ProviderMirror
	if parent == GKE {
		findMirror = testprogram.GoogleMirror
	}
	mirror := findMirror(t)
	m := &module{t: t, dir: t.TempDir(), binary: testprogram.Terraform(t)}
	if err := os.CopyFS(m.dir, os.DirFS(parent)); err != nil {
		t.Fatal(err)
	}
	m.dir = filepath.Join(m.dir, subdirectory)
	m.rc = filepath.Join(t.TempDir(), "settings.tfrc")
	settings := "disable_checkpoint = true\nprovider_installation {\n  filesystem_mirror {\n    path = \"" + mirror + "\"\n  }\n}\n"
	if err := os.WriteFile(m.rc, []byte(settings), 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := m.run("init", "-input=false", "-no-color"); err != nil {
		t.Fatalf("init: %v\n%s", err, out)
	}
	return m
}

func (m *module) run(args ...string) (string, error) {
	cmd := exec.CommandContext(m.t.Context(), m.binary, args...)
	cmd.Dir = m.dir
	// The provider is mocked, but it requires an address.
	cmd.Env = append(os.Environ(), "TF_CLI_CONFIG_FILE="+m.rc, "CHECKPOINT_DISABLE=1", "VAULT_ADDR=https://127.0.0.1:1", "VAULT_TOKEN=none", "TF_LOG=")
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// isolate writes a test file with only the run block that contains text, and returns the argument that
// selects the file. Each block starts the provider several times, so running all of them is slow.
func (m *module) isolate(name, text string) (filter string) {
	m.t.Helper()
	const (
		separator = "\nrun "
		isolated  = "tests/isolated.tftest.hcl"
	)
	files, err := filepath.Glob(filepath.Join(name, "tests", "*.tftest.hcl"))
	if err != nil {
		m.t.Fatal(err)
	}
	for _, file := range files {
		content, err := os.ReadFile(file)
		if err != nil {
			m.t.Fatal(err)
		}
		blocks := strings.Split(string(content), separator)
		kept := blocks[0]
		for _, block := range blocks[1:] {
			if strings.Contains(block, text) {
				m.write(filepath.Join(m.dir, isolated), kept+separator+block+"\n")
				return "-filter=" + isolated
			}
			// A block that applies creates state for later ones.
			if !strings.Contains(block, "command = plan") {
				kept += separator + block
			}
		}
	}
	m.t.Fatalf("no test of module %s contains %q", name, text)
	return ""
}

// edit replaces text in one of the module's files, and returns a function that undoes it.
func (m *module) edit(from, to string) (undo func()) {
	m.t.Helper()
	files, err := filepath.Glob(filepath.Join(m.dir, "*.tf"))
	if err != nil {
		m.t.Fatal(err)
	}
	for _, name := range files {
		text, err := os.ReadFile(name)
		if err != nil {
			m.t.Fatal(err)
		}
		if strings.Contains(string(text), from) {
			m.write(name, strings.Replace(string(text), from, to, 1))
			return func() { m.write(name, string(text)) }
		}
	}
	m.t.Fatalf("the module has no %q to be made wrong", from)
	return nil
}

func (m *module) write(name, text string) {
	m.t.Helper()
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		m.t.Fatal(err)
	}
}

func TestTheModulesAreThere(t *testing.T) {
	for _, name := range []string{Tenant, Admin, GKE} {
		files, err := Module(name)
		if err != nil {
			t.Fatal(err)
		}
		found, err := fs.Glob(files, "*")
		if err != nil || !slices.Contains(found, "variables.tf") || slices.Contains(found, "tests") {
			t.Errorf("module %s has %v (%v)", name, found, err)
		}
	}
	if _, err := Module("else"); err == nil {
		t.Error("a module that is not there is found")
	}
}

func TestFormat(t *testing.T) {
	cmd := exec.CommandContext(t.Context(), testprogram.Terraform(t), "fmt", "-check", "-diff", "-recursive", "-no-color", ".")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("`terraform fmt -recursive` would change (%v):\n%s", err, out)
	}
}

// This runs validate and the .tftest.hcl files. They mock their providers, and use only the schemas.
func TestModulesByTheirOwnTests(t *testing.T) {
	for _, name := range []string{Tenant, Admin, GKE, GKE + "/example"} {
		t.Run(name, func(t *testing.T) {
			m := copyOf(t, name)
			for _, args := range [][]string{{"validate", "-no-color"}, {"test", "-no-color"}} {
				if out, err := m.run(args...); err != nil {
					t.Errorf("%s: %v\n%s", args[0], err, out)
				}
			}
		})
	}
}

// Each module's own tests must detect each of these mutations.
func TestAWrongModuleIsCaught(t *testing.T) {
	for name, defects := range map[string][]struct{ from, to, message string }{
		Tenant: {
			{`path "${local.kv}/data/*"`, `path "tenant-*/data/*"`, "a path outside the tenant's secrets engines"},
			{`path "${local.kv}/data/*"`, `path "secret/data/*"`, "a path outside the tenant's secrets engines"},
			{`"lease_id" = ["${local.postgres}/creds/${local.role}/*"], "increment" = []`, `"lease_id" = [], "increment" = []`, "leases that are not its own"},
			{`path "${local.transit}/decrypt/app"`, `path "${local.transit}/export/encryption-key/app"`, "export or delete its transit key"},
			{`token_no_default_policy = true`, `token_no_default_policy = false`, "policies other than tenant-a-app"},
			{`audience                                 = var.audience`, `audience = ""`, "requires no audience"},
			{`bound_service_account_namespaces = [local.namespace]`, `bound_service_account_namespaces = ["*"]`, "exactly one namespace"},
			{`bound_service_account_names = [var.service_account]`, `bound_service_account_names = ["*"]`, "exactly one service account"},
			{`token_period           = 0`, `token_period = 86400`, "outlive token_max_ttl"},
			{`token_reviewer_jwt_set = false`, `token_reviewer_jwt = "eyJhbGciOi"`, "The configuration has a reviewer JWT"},
			{`disable_local_ca_jwt = var.review == "client"`, `disable_local_ca_jwt = false`, "its own pod's token"},
			{`  ignore_absent_fields = true

  # Set every field`, `  ignore_absent_fields = true
  disable_read = true

  # Set every field`, "drift is not detected"},
			{`allowed_parameters = { "password" = [] }`, `allowed_parameters = { "*" = [] }`, "redirect Vault to another server"},
			{`tls_ca = var.database.ca == null ? "" : var.database.ca`, ``, "A removed CA is not cleared"},
			{`condition     = trim(self.path, "/") == local.prefix`, `condition = self.path != ""`, "another_name"},
			{`(state ${terraform_data.state.id})."`, `."`, "another state could adopt it"},
			{`sslmode=verify-full`, `sslmode=require`, "not fully verified"},
			{`VALID UNTIL '{{expiration}}'`, ``, "outlive its lease"},
			{`SET ROLE`, `RESET ROLE`, "PostgreSQL could not drop it"},
			{`allowed_roles           = [local.role]`, `allowed_roles = ["*"]`, "roles other than the tenant's"},
		},
		Admin: {
			{`type                   = "iam"`, `type = "gce"`, "The role admits VMs"},
			{`bound_service_accounts = sort(var.service_accounts)`, `bound_service_accounts = ["*"]`, "accounts other than the listed ones"},
			{`{ iam_alias = "unique_id" }`, `{ iam_alias = "unique_id", credentials = "{}" }`, "the state could contain credentials"},
			{`token_explicit_max_ttl  = var.token_ttl`, `token_explicit_max_ttl = 0`, "renewed indefinitely"},
		},
		GKE: {
			{`deletion_policy = "ABANDON"`, `deletion_policy = "DELETE"`, "could destroy the seal key's versions"},
			{`"cloudkms.cryptoKeys.get",`, `"cloudkms.cryptoKeys.update",`, "permissions on the seal key"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			m := copyOf(t, name)
			for _, wrong := range defects {
				undo := m.edit(wrong.from, wrong.to)
				out, err := m.run("test", "-no-color", m.isolate(name, wrong.message))
				if output := strings.Join(strings.Fields(out), " "); err == nil || !strings.Contains(output, wrong.message) {
					t.Errorf("with %q its tests do not say %q (%v):\n%s", wrong.to, wrong.message, err, out)
				}
				undo()
			}
		})
	}
}

// readYAML fails the test if the embedded file has a field that config lacks.
func readYAML(t *testing.T, name string, config any) {
	t.Helper()
	text, err := fs.ReadFile(FS, name)
	if err != nil {
		t.Fatal(err)
	}
	if err := yaml.UnmarshalStrict(text, config); err != nil {
		t.Fatalf("%s: %v", name, err)
	}
}

// A pull request can change atlantis.yaml, so that file must not define or select a workflow.
func TestAtlantisProjects(t *testing.T) {
	var config struct {
		Version       int
		ParallelPlan  bool `json:"parallel_plan"`
		ParallelApply bool `json:"parallel_apply"`
		Automerge     bool
		Projects      []struct {
			Name, Dir, Workspace string
			Autoplan             any
		}
	}
	readYAML(t, "atlantis.yaml", &config)
	if config.Version != 3 || len(config.Projects) == 0 {
		t.Fatalf("read %+v", config)
	}
	for _, project := range config.Projects {
		if project.Workspace == "" || project.Workspace == "default" {
			t.Errorf("project %+v shares its state with others", project)
		}
	}
}

// The server's workflow runs only after a review, and reads the token with a command so that it is never stored.
func TestAtlantisServer(t *testing.T) {
	var config struct {
		Repos []struct {
			ID, Branch, Workflow string
			Plan                 []string `json:"plan_requirements"`
			Apply                []string `json:"apply_requirements"`
			Import               []string `json:"import_requirements"`
			Overrides            []string `json:"allowed_overrides"`
			CustomWorkflows      bool     `json:"allow_custom_workflows"`
		}
		// Steps are words or maps of one key.
		Workflows map[string]map[string]struct{ Steps []any }
	}
	readYAML(t, "atlantis-server.yaml", &config)
	if len(config.Repos) != 1 {
		t.Fatalf("repositories %+v, want one", config.Repos)
	}
	repo := config.Repos[0]
	if len(repo.Overrides) > 0 || repo.CustomWorkflows {
		t.Error("a pull request can override the server's configuration")
	}
	if repo.Branch == "" {
		t.Error("a pull request to an unprotected branch is mergeable without a review")
	}
	for command, required := range map[string][]string{"plan": repo.Plan, "apply": repo.Apply, "import": repo.Import} {
		if !slices.Contains(required, "approved") || !slices.Contains(required, "mergeable") {
			t.Errorf("%s requires %v, want approved and mergeable", command, required)
		}
	}
	stages := config.Workflows[repo.Workflow]
	if len(stages) != 2 {
		t.Fatalf("workflow %s has stages %v, want plan and apply", repo.Workflow, stages)
	}
	for stage, s := range stages {
		if !readsToken(s.Steps) {
			t.Errorf("stage %s of workflow %s does not read VAULT_TOKEN by a command", stage, repo.Workflow)
		}
	}
	if !keepsState(stages["plan"].Steps) {
		t.Errorf("workflow %s loses the state: nothing gives it a backend before init", repo.Workflow)
	}
}

// keepsState reports whether a step writes a backend before init, and init receives its bucket.
func keepsState(steps []any) bool {
	written := false
	for _, step := range steps {
		fields, _ := step.(map[string]any)
		run, _ := fields["run"].(string)
		written = written || strings.Contains(run, `backend "gcs"`)
		if fields["init"] != nil {
			return written && strings.Contains(fmt.Sprint(fields["init"]), "-backend-config=bucket=")
		}
	}
	return false
}

// readsToken reports whether a step sets VAULT_TOKEN from what a command prints.
func readsToken(steps []any) bool {
	return slices.ContainsFunc(steps, func(step any) bool {
		fields, _ := step.(map[string]any)
		env, _ := fields["env"].(map[string]any)
		return env["name"] == "VAULT_TOKEN" && env["command"] != nil && env["value"] == nil
	})
}
