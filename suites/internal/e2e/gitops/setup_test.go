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

	"github.com/vaultproof/vaultproof/deploy/images"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager/container"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/kindenv"
)

const (
	// namespace is also the key prefix. It is not vault, so the two issuers give the root CA different names.
	namespace  = "vaultproof-gitops"
	controller = "testdata/cert-manager"
	// ownCRDs is the label that distinguishes the test's CRDs from an installed cert-manager. .ci/e2e.yaml repeats it.
	ownCRDs = "vaultproof.test/owner=gitops"
)

// The patches make room next to the stack of `make up`, and use only the images that the nodes have.
const settingsFormat = `host: gitops.vaultproof.test
namespace: %s
vaultVersion: %s
seal: shamir
snapshots: none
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
	kindenv.LoadVault(t, images.PortableVault)
	store, err := container.Find(t.Context())
	harness.Must(t, err)
	keys := "projects/" + store.Project + "/secrets/" + namespace + "-"
	const (
		vault  = "system:serviceaccount:" + namespace + ":vault"
		runner = "system:serviceaccount:" + target.SystemNamespace + ":" + target.RunnerAccount
	)
	grants := append(secretmanager.SidecarGrants(vault, store.Project, namespace, 5), []secretmanager.Grant{
		{Principal: vault + "-remover", Role: secretmanager.RoleAdmin, Prefix: keys},
		{Principal: runner, Role: secretmanager.RoleAccessor, Prefix: keys},
		// The twins of a Vault pod, which checks start, have secrets of their own.
		{Principal: vault, Role: secretmanager.RoleKeeper, Prefix: keys + "twin-"},
		{Principal: vault, Role: secretmanager.RoleDestroyer, Prefix: keys + "twin-"},
		{Principal: runner, Role: secretmanager.RoleAdmin, Prefix: keys + "twin-"},
	}...)
	harness.Must(t, store.Admin().AddGrants(t.Context(), grants...))
	removeStack(t) // of a killed run
	t.Cleanup(func() { removeStack(t) })
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(kubectl(t, "get", "pods,events"))
			t.Log(kubectl(t, "logs", "-l", "component=server", "--all-containers", "--prefix", "--tail=20", "--ignore-errors"))
		}
	})
	dir := t.TempDir()
	testutil.WriteFile(t, filepath.Join(dir, "ca.pem"), string(store.CAPEM))
	return testutil.WriteFile(t, filepath.Join(dir, "stack.yaml"),
		fmt.Sprintf(settingsFormat, namespace, images.PortableVault, store.Project, store.Address, store.Audience))
}

func removeStack(t *testing.T) {
	t.Helper()
	find := func() string { return kubectl(t, "get", "namespace", namespace, "--ignore-not-found") }
	if find() == "" {
		return
	}
	harness.Command(t, "remove", "--kubeconfig", harness.Kubeconfig(), "-n", namespace, "--data", "--keys",
		"--confirm", namespace).MustSucceed()
	NewWithT(t).Expect(find()).To(BeEmpty())
}

// prepareCertManager returns the function that installs cert-manager. Call it before newSettings, so that the stack is
// removed while cert-manager still runs.
func prepareCertManager(t *testing.T) (install func()) {
	t.Helper()
	process := exec.Command(testprogram.Build(t, controller), "--kubeconfig", harness.Kubeconfig(), "--namespace", namespace)
	module := run(t, "go", "list", "-C", controller, "-m", "-f", "{{.Dir}}", "github.com/cert-manager/cert-manager")
	labeled := kubectl(t, "label", "--local", "-f", filepath.Join(module, "deploy", "crds"), ownCRDs, "-o", "json")
	definitions := testutil.WriteFile(t, filepath.Join(t.TempDir(), "crds.json"), labeled)
	reports := harness.Reports(t, t.Name())
	harness.Must(t, os.MkdirAll(reports, 0o700))
	log, err := os.Create(filepath.Join(reports, "cert-manager.log"))
	harness.Must(t, err)
	process.Stderr = log
	stdin, err := process.StdinPipe()
	harness.Must(t, err)
	t.Cleanup(func() {
		_ = stdin.Close()  // this stops the controller
		_ = process.Wait() // it may not have started
		kubectl(t, "delete", "crd", "-l", ownCRDs)
		harness.Must(t, log.Close())
	})
	return func() {
		kubectl(t, "create", "-f", definitions)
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
