//go:build e2e

package library

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/chaos-mesh/chaos-mesh/api/v1alpha1"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/deploy/images"
	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/faulttest"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/kindenv"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/shape"
	"github.com/vaultproof/vaultproof/suites/vaulttest"
)

func startOnTheStack(t *testing.T) *vaulttest.Vault {
	return vaulttest.Start(t, vaulttest.Options{
		Kubeconfig: harness.Kubeconfig(), Namespace: stack.DefaultNamespace, Artifacts: harness.Reports(t), Yes: true,
	})
}

func TestSequenceOfOwnObjects(t *testing.T) {
	g, vault := NewWithT(t), startOnTheStack(t)
	kill := &v1alpha1.PodChaos{Spec: v1alpha1.PodChaosSpec{Action: v1alpha1.ContainerKillAction}}
	kill.Spec.Mode, kill.Spec.ContainerNames = v1alpha1.OneMode, []string{vault.Target.Container}
	kill.Spec.Selector.LabelSelectors = map[string]string{"vault-active": "true"}
	limit := vaulttest.ChaosYAML(`{apiVersion: chaos-mesh.org/v1alpha1, kind: NetworkChaos, metadata: {name: slow}, spec: {
		action: bandwidth, duration: 15s, mode: all, selector: {labelSelectors: {vault-active: "true"}},
		bandwidth: {rate: 400kbit, limit: 1000000, buffer: 4000}}}`)

	result := vault.Inject(t, vaulttest.Sequence(vaulttest.Chaos(kill), limit), idle)
	g.Expect(result.Fault).To(MatchRegexp(`^sequence of chaos-container-kill of vault-\d, then chaos-network-bandwidth of vault-\d$`))
	g.Expect(result.Held).To(BeNumerically(">", 15*time.Second))
	g.Expect(result).To(vaulttest.KeepPromises(report.Reunseal, report.Writes))
}

func TestInjectWithinAScenarioGetsOneLine(t *testing.T) {
	vault := startOnTheStack(t)
	nothing := func(faulttest.State) (fault.Fault, error) {
		return &fault.Func{Name: "nothing", Do: func(context.Context) (string, error) { return "done", nil }}, nil
	}
	message := failureOf(t, func(t vaulttest.T) {
		vault.Run(t, vaulttest.Scenario{Fault: nothing, During: func(context.Context) { vault.Inject(t, nothing, nil) }}, nil)
	})
	NewWithT(t).Expect(message).To(MatchRegexp("^injecting a fault: .* combine faults with Overlap or Sequence$"))
}

func TestOverlapFailsIfTheUnsealerIsBroken(t *testing.T) {
	g, dir := NewWithT(t), t.TempDir()
	image := kindenv.LoadVault(t, images.PortableVault)
	broken, err := shape.New(harness.Config(t), shape.Shape{
		Name: "broken-unsealer", Image: image, Replicas: 3, Storage: shape.Raft, Unsealer: shape.Sidecar,
		ReadyOnly: true, ManualJoin: true,
	})
	harness.Must(t, err)
	harness.Must(t, broken.EditPod(func(pod *corev1.PodSpec) {
		pod.Containers[1].Command = []string{"/bin/sh", "-c", "trap exit TERM; echo watching; sleep 3600 & wait"}
	}))
	harness.Cleanup(t, broken.Remove)
	harness.Must(t, broken.Deploy(t.Context()))
	vault := vaulttest.Start(t, vaulttest.Options{
		Kubeconfig: harness.Kubeconfig(), Namespace: broken.Namespace(), Artifacts: harness.Reports(t), Yes: true,
		TokenFile:  testutil.WriteFile(t, filepath.Join(dir, "token"), broken.Token),
		TargetFile: testutil.WriteFile(t, filepath.Join(dir, "target"), "unsealer: container "+broken.KeysContainer()+"\n"),
	})

	message := failureOf(t, func(t vaulttest.T) {
		vault.Inject(t, vaulttest.Overlap(vaulttest.LoseStandbyZone, vaulttest.KillActive), nil)
	})
	g.Expect(message).To(MatchRegexp(`re-unseal violated: pod vault-\d stayed sealed`))
	path := regexp.MustCompile(`report: (.*)`).FindStringSubmatch(message)
	g.Expect(path).To(HaveLen(2))
	page, err := os.ReadFile(path[1])
	harness.Must(t, err)
	g.Expect(string(page)).To(And(ContainSubstring("stayed sealed"), Not(ContainSubstring(broken.Token))))
}
