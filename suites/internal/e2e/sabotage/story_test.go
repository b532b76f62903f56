//go:build e2e

package e2e

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/onsi/ginkgo/v2/types"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
)

// TestStoryFailsForAPinnedService requires that only the spec about routing fails when the active pod is killed.
func TestStoryFailsForAPinnedService(t *testing.T) {
	g := NewWithT(t)
	s := &mutationTest{scene: newScene(t)}
	s.image = s.stackImage(t)
	t.Cleanup(func() { harness.Must(t, s.removals.Wait()) }) // runs after the cleanup of deploy
	d := s.deploy(t, mutant{name: "pinned-service"})
	harness.Must(t, d.pinService(t.Context()))

	dir := t.TempDir()
	token, target, results := filepath.Join(dir, "token"), filepath.Join(dir, "target"), filepath.Join(dir, "ginkgo.json")
	harness.Must(t, os.WriteFile(token, []byte(d.vault.Token), 0o600))
	harness.Must(t, os.WriteFile(target, []byte("unsealer: container "+d.vault.KeysContainer()+"\n"), 0o600))
	story := exec.CommandContext(t.Context(), "go", "test", "../../../story", "-v", "-timeout", "0", "-args",
		"--kubeconfig", harness.Kubeconfig(), "--namespace", d.vault.Namespace(), "--target", target, "--token-file", token,
		"--artifacts", s.artifacts, "--ginkgo.label-filter=kill", "--ginkgo.json-report="+results)
	story.Stdout, story.Stderr = t.Output(), t.Output()
	g.Expect(story.Run()).NotTo(Succeed())

	text, err := os.ReadFile(results)
	harness.Must(t, err)
	var reports []types.Report
	harness.Must(t, json.Unmarshal(text, &reports))
	specs := reports[0].SpecReports
	g.Expect(specs.WithLeafNodeType(types.NodeTypeIt).CountWithState(types.SpecStatePassed)).To(Equal(4))
	failed := specs.WithState(types.SpecStateFailureStates)
	g.Expect(failed).To(HaveLen(1))
	g.Expect(failed[0].LeafNodeText).To(Equal("routes clients only to the active pod"))
	g.Expect(failed[0].Failure.Message).To(MatchRegexp("Service vault-active route[ds] to"))
}
