//go:build e2e

package manual

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/vault/api"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/base/shell"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// vaultCLI runs the real CLI in Vault's pod, so the test machine needs none. Its input travels as an argument, because
// kubectl exec can drop the end of a stream.
const vaultCLI = `#!/bin/sh
exec kubectl exec -n "$ADMIN_NAMESPACE" "$ADMIN_POD" -c vault -- \
  sh -c 'export VAULT_TOKEN="$0"; input=$1; shift; printf %s "$input" | vault "$@"' "$(cat "$ADMIN_TOKEN_FILE")" "$(cat)" "$@"
`

// terminal is the reader's shell. kubectl and vault act as administrators, and CONTEXT has a user without any role.
type terminal struct {
	t     *testing.T
	admin *target.Target
	dir   string
	env   []string
	// values replace the placeholders.
	values map[string]string
}

func newTerminal(t *testing.T, admin *target.Target, adminTokenFile string) *terminal {
	const contextName = "staging"
	user, dir, bin := filepath.Base(t.Name())+"@vaultproof.test", t.TempDir(), installProgram(t)
	config, err := clientcmd.LoadFromFile(harness.Kubeconfig())
	harness.Must(t, err)
	restricted := *config.Contexts[config.CurrentContext]
	credentials := *config.AuthInfos[restricted.AuthInfo]
	credentials.Impersonate, restricted.AuthInfo = user, user
	config.Contexts[contextName], config.AuthInfos[user] = &restricted, &credentials
	kubeconfig := filepath.Join(dir, "kubeconfig")
	harness.Must(t, clientcmd.WriteToFile(*config, kubeconfig))

	artifacts := harness.Reports(t, t.Name())
	harness.Must(t, os.MkdirAll(artifacts, 0o755))
	harness.Must(t, os.Symlink(artifacts, filepath.Join(dir, "artifacts")))
	harness.Must(t, os.WriteFile(filepath.Join(bin, "vault"), []byte(vaultCLI), 0o700))
	term := &terminal{
		t: t, admin: admin, dir: dir,
		values: map[string]string{"CONTEXT": contextName, "USER": user, "NAMESPACE": admin.Namespace},
		env: append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"), "KUBECONFIG="+kubeconfig, "VAULTPROOF_YES=true",
			"XDG_STATE_HOME="+filepath.Join(dir, "state"), "CI=", // the manual's reader is not a pipeline
			"ADMIN_NAMESPACE="+admin.Namespace, "ADMIN_POD="+admin.StatefulSet+"-0", "ADMIN_TOKEN_FILE="+adminTokenFile),
	}
	// The nodes' kubectl matches the cluster's version.
	term.run("docker cp -L " + shell.Quote(harness.Cluster()+"-control-plane:/usr/bin/kubectl") + " " + shell.Quote(bin))
	return term
}

// installProgram arranges the program and its sources as `make install` does, and returns the program's directory.
func installProgram(t *testing.T) string {
	prefix := t.TempDir()
	bin, share := filepath.Join(prefix, "bin"), filepath.Join(prefix, "share", "vaultproof")
	harness.Must(t, os.MkdirAll(bin, 0o755))
	harness.Must(t, os.MkdirAll(share, 0o755))
	harness.Must(t, exec.CommandContext(t.Context(), "cp", harness.Program(t), filepath.Join(bin, "vaultproof")).Run())
	source, err := filepath.Abs(root)
	harness.Must(t, err)
	harness.Must(t, os.Symlink(source, filepath.Join(share, "source")))
	return bin
}

var placeholder = regexp.MustCompile(`\b[A-Z_]+\b`)

// command prepares a command with its placeholders replaced.
func (term *terminal) command(text string) *harness.Process {
	text = placeholder.ReplaceAllStringFunc(text, func(word string) string {
		value, known := term.values[word]
		if !known {
			return word
		}
		return shell.Quote(value)
	})
	process := harness.Shell(term.t, text)
	process.Cmd.Dir, process.Cmd.Env = term.dir, term.env
	return process
}

var (
	appliesObjects = regexp.MustCompile(`^(.*) \| kubectl apply .*-f -$`)
	writesPolicy   = regexp.MustCompile(`vault policy write (\S+)`)
	writesRole     = regexp.MustCompile(`^vault write (\S+)`)
	createsToken   = regexp.MustCompile(`^vault token create .*> (\S+)$`)
)

// run requires each command to succeed, and returns the last one's output. What the commands grant lasts until the
// test ends.
func (term *terminal) run(commands ...string) (output string) {
	term.t.Helper()
	for _, command := range commands {
		if match := appliesObjects.FindStringSubmatch(command); match != nil {
			term.deleteNewObjectsLater(match[1])
		}
		output = term.command(command).MustSucceed().Output()
		if match := writesPolicy.FindStringSubmatch(command); match != nil {
			term.deleteFromVaultLater("sys/policies/acl/" + match[1])
		}
		if match := writesRole.FindStringSubmatch(command); match != nil {
			term.deleteFromVaultLater(match[1])
		}
		if match := createsToken.FindStringSubmatch(command); match != nil {
			token := term.read(match[1])
			term.cleanUpVault(func(ctx context.Context, c *api.Client) error {
				return c.Auth().Token().RevokeTreeWithContext(ctx, token)
			})
		}
	}
	return output
}

// prepare runs all commands except the last n, which it returns.
func (term *terminal) prepare(commands []string, n int) []string {
	term.run(commands[:len(commands)-n]...)
	return commands[len(commands)-n:]
}

func (term *terminal) deleteNewObjectsLater(printObjects string) {
	t := term.t
	term.run(printObjects + " > objects.yaml")
	objects, err := kube.Decode([]byte(term.read("objects.yaml")))
	harness.Must(t, err)
	client, err := kube.New(term.admin.Config)
	harness.Must(t, err)
	var added kube.Objects
	for _, object := range slices.Backward(objects) {
		_, err := client.Get(t.Context(), object)
		if apierrors.IsNotFound(err) && object.GetKind() != "Namespace" {
			added = append(added, object)
		}
	}
	if len(added) > 0 {
		file := writeObjects(t, added)
		t.Cleanup(func() { term.run("kubectl delete --ignore-not-found --wait=false -f " + file + " > /dev/null") })
	}
}

// writeObjects returns the quoted path of a new manifest.
func writeObjects(t *testing.T, objects kube.Objects) string {
	text, err := objects.YAML()
	harness.Must(t, err)
	return shell.Quote(testutil.WriteFile(t, filepath.Join(t.TempDir(), "manifests.yaml"), string(text)))
}

func (term *terminal) deleteFromVaultLater(path string) {
	term.cleanUpVault(func(ctx context.Context, c *api.Client) error {
		_, err := c.Logical().DeleteWithContext(ctx, path)
		return err
	})
}

func (term *terminal) cleanUpVault(undo func(context.Context, *api.Client) error) {
	harness.Cleanup(term.t, func(ctx context.Context) error { return term.admin.WithRoot(ctx, undo) })
}

func (term *terminal) read(file string) string {
	text, err := os.ReadFile(filepath.Join(term.dir, file))
	harness.Must(term.t, err)
	return strings.TrimSpace(string(text))
}

// report loads a report by its link in the artifacts directory.
func (term *terminal) report(link string) *report.Report {
	r, err := report.Load(filepath.Join(term.dir, "artifacts", link))
	harness.Must(term.t, err)
	return r
}
