//go:build e2e

package e2e

import (
	"context"
	"html"
	"os"
	"path/filepath"
	"testing"

	. "github.com/onsi/gomega"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/receiver"
)

const (
	// displayName is the CronJob's CLUSTER_NAME. It must stay text in Slack and in the pages.
	displayName   = "staging <!channel> & <i>"
	activeService = "vault-active"
)

func TestBrokenVaultIsReported(t *testing.T) {
	g := NewWithT(t)
	// Each test has its own directory, because the history page would include the runs of an earlier one.
	reports := harness.Reports(t)
	g.Expect(os.MkdirAll(reports, 0o755)).To(Succeed())
	dir, err := os.MkdirTemp(reports, "test-")
	g.Expect(err).NotTo(HaveOccurred())
	t.Logf("the results are in %s", dir)
	config, client := harness.Config(t), harness.Client(t)

	loadSuitesImage(t)
	sink := receiver.Start(t, client)
	cronJob := installCronJob(t, config, client, render(t, overlay, sink.URL))
	night := func(name string, want report.Verdict) receiver.Exports {
		code, log := cronJob.run(t, name)
		got := sink.Take()
		g.Expect(os.WriteFile(filepath.Join(dir, name+".log"), []byte(log), 0o644)).To(Succeed())
		g.Expect(os.WriteFile(filepath.Join(dir, name+".txt"), []byte(got.Message.Text), 0o644)).To(Succeed())
		t.Logf("message of the %s night:\n%s", name, got.Message.Text)
		if code != report.ExitCode(want) || got.Message.Verdict != want || len(got.Series) == 0 {
			t.Fatalf("the %s night has exit code %d, a message with verdict %q and %d pushed series, want %s; its log:\n%s",
				name, code, got.Message.Verdict, len(got.Series), want, log)
		}
		return got
	}
	night("first", report.Certified)
	second := night("second", report.Certified)
	routeToStandbys(t, client)
	third := night("third", report.NotCertified)

	t.Run("message", func(t *testing.T) {
		g := NewWithT(t)
		g.Expect(second.Message.Text).To(ContainSubstring("No result or version has changed"))
		g.Expect(third.Message.Text).To(MatchRegexp("ACT-02 failed: .*" + activeService))
		g.Expect(third.Message.Text).To(MatchRegexp("ACT-02.*: passed → failed"))
		g.Expect(third.Message.Text).To(ContainSubstring("staging &lt;!channel&gt; &amp; &lt;i&gt;"))
	})
	t.Run("alert", func(t *testing.T) { receiver.ExpectAlert(t, second, third) })
	t.Run("page", func(t *testing.T) { expectRetrievedPage(t, client, dir, third.Message.RunID) })
}

// routeToStandbys removes the active label from the Service's selector until the test ends.
func routeToStandbys(t *testing.T, client kubernetes.Interface) {
	setLabel := func(value string) {
		patch := []byte(`{"spec":{"selector":{"` + target.ActiveLabel + `":` + value + `}}}`)
		_, err := client.CoreV1().Services(stack.DefaultNamespace).
			Patch(context.WithoutCancel(t.Context()), activeService, types.MergePatchType, patch, metav1.PatchOptions{})
		NewWithT(t).Expect(err).NotTo(HaveOccurred())
	}
	t.Cleanup(func() { setLabel(`"true"`) })
	setLabel("null")
}

func expectRetrievedPage(t *testing.T, client kubernetes.Interface, dir, lastRun string) {
	g := NewWithT(t)
	harness.Command(t, "retrieve", "--kubeconfig", harness.Kubeconfig(), "--all", dir).MustSucceed()
	g.Eventually(func() ([]string, error) { return podNames(t.Context(), client, target.RunLabel+"=retrieve") }, "1m", "1s").Should(BeEmpty())

	runs, skipped, err := report.ReadRuns(dir)
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(skipped).To(BeEmpty())
	g.Expect(runs).To(HaveLen(3))
	g.Expect(filepath.Join(dir, lastRun, "timeline.ndjson")).To(BeARegularFile())
	page, err := os.ReadFile(filepath.Join(dir, report.HistoryFile))
	g.Expect(err).NotTo(HaveOccurred())
	for _, want := range []string{"ACT-02", activeService, lastRun + "/" + report.HTMLFile, html.EscapeString(displayName)} {
		g.Expect(string(page)).To(ContainSubstring(want))
	}
	g.Expect(string(page)).NotTo(ContainSubstring("<!channel>"))
}

func podNames(ctx context.Context, client kubernetes.Interface, selector string) (names []string, err error) {
	pods, err := client.CoreV1().Pods(target.SystemNamespace).List(ctx, metav1.ListOptions{LabelSelector: selector})
	if err != nil {
		return nil, err
	}
	for _, pod := range pods.Items {
		names = append(names, pod.Name)
	}
	return names, nil
}
