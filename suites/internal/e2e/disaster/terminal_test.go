//go:build e2e

package disaster

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/deploy/images"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/base/shell"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/kindenv"
)

// gcloud answers the calls of deploy/terraform/provisioner-token with a file as the secret's only version.
const gcloud = `#!/bin/sh
case $4 in
latest) echo /versions/1 ;;
1) cat "$TOKEN_FILE" ;;
*) echo NOT_FOUND >&2 && exit 1 ;;
esac
`

// workstation is the operator's directory and programs, which survive the disaster.
type workstation struct {
	dir string
	env []string
}

func newWorkstation(t *testing.T) *workstation {
	w := &workstation{dir: t.TempDir()}
	terraform, err := kindenv.Environment(t).Terraform(t.Context(), images.HashiCorp)
	harness.Must(t, err)
	bin := w.path("bin")
	for _, dir := range []string{bin, w.path("tenants"), w.path("deploy/terraform/tenant")} {
		harness.Must(t, os.MkdirAll(dir, 0o700))
	}
	harness.Must(t, os.Symlink(terraform.Path, filepath.Join(bin, "terraform")))
	harness.Must(t, os.Symlink(harness.Program(t), filepath.Join(bin, "vaultproof")))
	harness.Must(t, os.WriteFile(filepath.Join(bin, "gcloud"), []byte(gcloud), 0o700))
	artifacts := harness.Reports(t, t.Name())
	harness.Must(t, os.MkdirAll(artifacts, 0o755))
	harness.Must(t, os.Symlink(artifacts, w.path("artifacts")))
	// The nodes' kubectl matches the cluster's version.
	docker(t, "cp", "-L", harness.Cluster()+"-control-plane:/usr/bin/kubectl", bin)
	modules := filepath.Join(root, "deploy/terraform")
	harness.Shell(t, fmt.Sprintf("cp %[1]s/provisioner-token %[2]s && cp %[1]s/tenant/*.tf %[2]s/tenant",
		modules, shell.Quote(w.path("deploy/terraform")))).MustSucceed()
	settings := fmt.Sprintf("provider_installation {\n  filesystem_mirror {\n    path = %q\n  }\n}\n", terraform.Mirror)
	w.env = append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"), "VAULTPROOF_YES=true", "TOKEN_FILE="+w.path("token"),
		"TF_CLI_CONFIG_FILE="+w.write(t, "terraformrc", settings), "CHECKPOINT_DISABLE=1", "TF_CLI_ARGS_apply=-auto-approve")
	return w
}

func (w *workstation) path(name string) string { return filepath.Join(w.dir, name) }

func (w *workstation) write(t *testing.T, name, text string) string {
	return testutil.WriteFile(t, w.path(name), text)
}

// terminal is a shell on the workstation, with a site's cluster as its current context.
type terminal struct {
	t    *testing.T
	site *site
	// values are pairs of a placeholder and its replacement.
	values []string
	// variables are the commands that have set variables so far.
	variables []string
}

func (s *site) terminal(t *testing.T, values ...string) *terminal {
	return &terminal{t: t, site: s, values: append(values,
		"--context CONTEXT", "--kubeconfig "+shell.Quote(s.kubeconfig), "-n vault ", "-n "+s.namespace+" ",
		" --registry REGISTRY", "", // kind's nodes have the images
		"https://vault.example.com", "https://"+s.relay.Address())}
}

// prepare returns the process of a command, with its placeholders replaced.
func (term *terminal) prepare(text string) *harness.Process {
	script := strings.Join(append(slices.Clone(term.variables), text), "\n")
	process := harness.Shell(term.t, strings.NewReplacer(term.values...).Replace(script))
	process.Cmd.Dir = term.site.dir
	process.Cmd.Env = append(slices.Clone(term.site.env), "KUBECONFIG="+term.site.kubeconfig)
	return process
}

// run requires each command to succeed.
func (term *terminal) run(commands ...command) {
	term.t.Helper()
	for _, c := range commands {
		if c.setsVariables {
			term.variables = append(term.variables, c.text)
			continue
		}
		started := time.Now()
		term.prepare(c.text).MustSucceed()
		term.t.Logf("the command took %s", time.Since(started).Round(time.Second))
	}
}

// apply applies manifests.
func (term *terminal) apply(manifests string) {
	term.t.Helper()
	process := term.prepare("kubectl apply -f -")
	process.Cmd.Stdin = strings.NewReader(manifests)
	process.MustSucceed()
}

func docker(t *testing.T, args ...string) string {
	t.Helper()
	out, err := exec.Command("docker", args...).CombinedOutput()
	if err != nil {
		t.Fatalf("docker %s: %v: %s", strings.Join(args, " "), err, out)
	}
	return strings.TrimSpace(string(out))
}
