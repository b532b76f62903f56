//go:build e2e

package gitops

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/deploy/deploytest/testprogram"
	"github.com/vaultproof/vaultproof/deploy/deploytest/testutil"
	"github.com/vaultproof/vaultproof/fixtures/harness"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager/container"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/kindenv"
)

const (
	// namespace is also the key prefix. It is not vault, so the two issuers give the root CA different names.
	namespace = "vaultproof-gitops"
	// vaultVersion is available without a registry, and its official image starts in a restricted pod.
	vaultVersion = "1.21.4"
	controller   = "testdata/cert-manager"
)

// The patches make room next to the stack of `make up`, and use only the images that the nodes have.
const settingsFormat = `host: gitops.vaultproof.test
namespace: %s
vaultVersion: %s
custody: {prefix: %[1]s, project: %[3]q, endpoint: %q, audience: %q, caFile: ca.pem}
patches:
- target: {kind: StatefulSet}
  patch: |
    spec:
      template:
        spec:
          initContainers: [{name: copy-hosts, imagePullPolicy: Never}]
          containers:
          - {name: vault, imagePullPolicy: Never, resources: {requests: {cpu: 250m, memory: 128Mi}}}
          - {name: bootstrap, imagePullPolicy: Never}
- target: {name: vault-config}
  patch: 'data: {extra.hcl: cluster_name = "patched"}'
`

// newSettings returns the settings file of a second stack, which is removed when the test ends.
func newSettings(t *testing.T) string {
	t.Helper()
	kindenv.LoadVault(t, vaultVersion)
	store, err := container.Find(t.Context(), container.Options{})
	harness.Must(t, err)
	keys := "projects/" + store.Project + "/secrets/" + namespace + "-"
	const account = "system:serviceaccount:"
	harness.Must(t, store.Admin().AddGrants(t.Context(), append(
		secretmanager.SidecarGrants(account+namespace+":vault", store.Project, namespace, 5),
		secretmanager.Grant{Principal: account + namespace + ":vault-remover", Role: secretmanager.RoleAdmin, Prefix: keys},
		secretmanager.Grant{
			Principal: account + target.SystemNamespace + ":" + target.RunnerAccount, Role: secretmanager.RoleAccessor, Prefix: keys,
		},
	)...))
	t.Cleanup(func() {
		run(t, harness.Program(t), "remove", "--kubeconfig", harness.Kubeconfig(), "-n", namespace, "--data", "--keys",
			"--confirm", namespace)
	})
	dir := t.TempDir()
	testutil.WriteFile(t, filepath.Join(dir, "ca.pem"), string(store.CAPEM))
	return testutil.WriteFile(t, filepath.Join(dir, "stack.yaml"),
		fmt.Sprintf(settingsFormat, namespace, vaultVersion, store.Project, store.Address, store.Audience))
}

// prepareCertManager returns the function that installs cert-manager. Call it before newSettings, so that the stack is
// removed while cert-manager still runs.
func prepareCertManager(t *testing.T) (install func()) {
	t.Helper()
	process := exec.Command(testprogram.Build(t, controller), "--kubeconfig", harness.Kubeconfig(), "--namespace", namespace)
	module := run(t, "go", "list", "-C", controller, "-m", "-f", "{{.Dir}}", "github.com/cert-manager/cert-manager")
	definitions := filepath.Join(module, "deploy", "crds")
	reports := harness.Reports(t, t.Name())
	harness.Must(t, os.MkdirAll(reports, 0o700))
	log, err := os.Create(filepath.Join(reports, "cert-manager.log"))
	harness.Must(t, err)
	process.Stderr = log
	installed := false
	t.Cleanup(func() {
		if process.Process != nil {
			_ = process.Process.Kill() // it may have exited
			_ = process.Wait()
		}
		if installed {
			kubectl(t, "delete", "-f", definitions)
		}
		harness.Must(t, log.Close())
	})
	return func() {
		kubectl(t, "create", "-f", definitions)
		installed = true
		kubectl(t, "wait", "--for=condition=Established", "-f", definitions)
		harness.Must(t, process.Start())
	}
}

// run returns the standard output of a program. It also works during the cleanup.
func run(t *testing.T, program string, args ...string) string {
	t.Helper()
	var stderr strings.Builder
	command := exec.CommandContext(context.WithoutCancel(t.Context()), program, args...)
	command.Stderr = &stderr
	out, err := command.Output()
	NewWithT(t).Expect(err).NotTo(HaveOccurred(), "%s\n%s%s", command, out, &stderr)
	return strings.TrimSpace(string(out))
}

func kubectl(t *testing.T, args ...string) string {
	t.Helper()
	return run(t, "kubectl", append([]string{"--kubeconfig", harness.Kubeconfig(), "-n", namespace}, args...)...)
}
