//go:build e2e

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// testSettings have the namespace, the prefix and the CPU requests of the Terraform module's output test_stack. With
// the default requests, a second Vault does not fit on nodes with two CPUs.
const testSettings = `host: test.vault.example.com
namespace: ` + testNamespace + `
custody:
  project: %s
  prefix: ` + testPrefix + `
  endpoint: %s
  audience: %s
  caFile: custody-ca.pem
digests: images.lock
patches:
  - patch: |
      kind: StatefulSet
      metadata: {name: vault}
      spec:
        template:
          spec:
            containers:
              - {name: vault, resources: {requests: {cpu: 100m}}}
              - {name: bootstrap, resources: {requests: {cpu: 25m}}}
`

// library runs the README's Go example next to the deployed Vault: once without a grant, and then twice with the
// module's grants. Each run must leave the cluster and that Vault as they were.
func (p *place) library(t *testing.T) {
	text, err := os.ReadFile("../../../examples/certify/vault_test.go")
	harness.Must(t, err)
	options := fmt.Sprintf("Options{Kubeconfig: %q, Stack: %q, Artifacts: %q}",
		p.kubeconfig(), p.writeSettings(t, "test-stack.yaml", testSettings), filepath.Join(p.dir, "artifacts"))
	profile := "quick"
	if p.flavor != standard { // autopilot has no Chaos Mesh, and only smoke copies Vault's pod onto the crowded nodes
		profile = "smoke"
	}
	test := strings.NewReplacer("Options{}", options, "quick", profile).Replace(string(text))
	command := "go test -C " + p.externalModule(t, test) + " . -v -timeout 0 -ldflags=-s"

	before := p.sharedState(t)
	p.expectMissingGrantNamed(t, command)
	for range 2 {
		p.certifies(t, profile, command)
		objects := func() []string { return strings.Split(p.sharedState(t), "\n") }
		NewWithT(t).Eventually(p.ctx, objects, "1m", "2s").Should(ConsistOf(strings.Split(before, "\n")), "the test changed the cluster")
	}
}

// sharedState lists the cluster-scoped objects and the deployed Vault's pods. It omits the suites' namespace, which
// remains until the last Vault is removed.
func (p *place) sharedState(t *testing.T) string {
	t.Helper()
	objects := slices.DeleteFunc(strings.Split(p.inventory(t), "\n"), func(name string) bool {
		return name == "namespace/"+target.SystemNamespace
	})
	pods := p.kubectl(t, "get", "pods", "-n", "vault", "-l", "component=server", "-o", "custom-columns=NAME:.metadata.name,UID:.metadata.uid")
	return strings.Join(append(objects, pods), "\n")
}

// failedAfter captures the duration of the example, which includes its cleanup but not its compilation.
var failedAfter = regexp.MustCompile(`--- FAIL: TestVault \(([0-9.]+s)\)`)

// expectMissingGrantNamed runs the test without the role with which its Vault reads and writes its secrets.
func (p *place) expectMissingGrantNamed(t *testing.T, command string) {
	t.Helper()
	p.grant(t, slices.DeleteFunc(moduleGrants(), func(g secretmanager.Grant) bool {
		return g.Role == secretmanager.RoleKeeper && g.Prefix == secrets+testPrefix+"-"
	}))
	defer p.grant(t, moduleGrants())
	out, _ := p.runCommand(t, command)
	const want = "service account " + testNamespace + "/vault lacks secretmanager.versions.access"
	failure := failedAfter.FindStringSubmatch(out)
	if failure == nil || !strings.Contains(out, want) {
		t.Errorf("without a grant, the test did not fail with %q", want)
		return
	}
	t.Logf("the missing grant was named, and the test ended after %s", failure[1])
	took, err := time.ParseDuration(failure[1])
	if err != nil || took > time.Minute {
		t.Errorf("the test failed after %s (error %v), want less than a minute", failure[1], err)
	}
}
