//go:build e2e

package gameday

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"

	"github.com/vaultproof/vaultproof/deploy/monitoring"
	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/expect"
)

const alert = "VaultPodUnreachable"

func rules(t *testing.T) []byte {
	t.Helper()
	rules, err := monitoring.Rules()
	harness.Must(t, err)
	return rules
}

// loseZone prepares a run without the standby restarts.
func loseZone(t *testing.T, artifacts string, args ...string) *harness.Process {
	t.Helper()
	return harness.Certify(t, artifacts, append(args,
		"--namespace", stack.DefaultNamespace, "--profile", "failover", "--run-checks", "RES-13", "--faults", "zone-loss")...)
}

// The rule waits for two minutes, so the alert fires only if the fault's renewal does not interrupt it.
func TestHeldZoneLossFiresItsAlert(t *testing.T) {
	g, artifacts := NewWithT(t), harness.Reports(t, t.Name())
	address := strings.Replace(startPrometheus(t, rules(t)).URL, "//", "//sre:hunter2@", 1)
	run := loseZone(t, artifacts, "--hold", "3m5s", "--prometheus", address, "--expect-alerts", alert).Run()
	got := run.Report(artifacts)
	g.Expect(expect.Verify(got, expect.Passes("RES-13"))).To(Succeed())
	g.Expect(got.Faults).To(HaveLen(1))
	g.Expect(got.Faults[0].EndingAt.Sub(got.Faults[0].InjectedAt)).To(BeNumerically(">", 3*time.Minute))
	g.Expect(got.Faults[0].Alerts.Fired).To(ContainElement(And(
		HaveField("Name", alert), HaveField("AfterMS", BeNumerically(">=", 120_000)))))
	g.Expect(partitions(t.Context(), t)).To(BeZero())
	g.Expect(run.Output()).NotTo(ContainSubstring("hunter2"))
	g.Expect(harness.Shell(t, "grep -rl hunter2 '"+artifacts+"'").Run().ExitCode()).To(Equal(1))
}

func TestDeletedRuleFailsTheRun(t *testing.T) {
	g, artifacts := NewWithT(t), harness.Reports(t, t.Name())
	rule := regexp.MustCompile(`(?m)^      - alert: ` + alert + `\n(        .*\n)+`)
	address := startPrometheus(t, rule.ReplaceAll(rules(t), nil)).URL
	run := loseZone(t, artifacts, "--hold", "3m5s", "--prometheus", address, "--expect-alerts", alert).Run()
	g.Expect(run.ExitCode()).To(Equal(1))
	g.Expect(expect.Check(t, run.Report(artifacts), "RES-13").Reason).To(ContainSubstring("no alerting rule named " + alert))
}

func TestUnreachablePrometheusIsInconclusive(t *testing.T) {
	g, artifacts := NewWithT(t), harness.Reports(t, t.Name())
	var address string
	t.Run("start and stop", func(t *testing.T) { address = startPrometheus(t, rules(t)).URL })
	run := loseZone(t, artifacts, "--prometheus", address).Run()
	g.Expect(run.ExitCode()).To(Equal(2))
	g.Expect(run.Report(artifacts).Faults).To(BeEmpty())
}

func TestExpressionEndsTheFault(t *testing.T) {
	g, artifacts := NewWithT(t), harness.Reports(t, t.Name())
	p := startPrometheus(t, rules(t))
	run := loseZone(t, artifacts, "--hold", "10m", "--prometheus", p.URL, "--stop-if", "up == 0").Start()
	g.Eventually(partitions, 3*time.Minute, time.Second).WithArguments(t.Context(), t).ShouldNot(BeZero())
	g.Eventually(p.Series, time.Minute, 200*time.Millisecond).WithArguments(t.Context(), "up == 0").ShouldNot(BeEmpty())
	since := time.Now()
	g.Eventually(partitions, 10*time.Second, 200*time.Millisecond).WithArguments(t.Context(), t).Should(BeZero())
	t.Logf("the fault ended %s after the expression became true", time.Since(since))
	g.Expect(run.Wait().ExitCode()).To(Equal(2))
	g.Expect(run.Output()).To(ContainSubstring("the stop expression up == 0 is true"))
	g.Eventually(readyPods, 2*time.Minute, time.Second).WithArguments(t.Context(), t).Should(Equal(stack.Pods))
}

// No failover meets the budget, and the interrupt arrives while the fault is still held.
func TestInterruptKeepsTheOverrunAndEvaluatesTheWrites(t *testing.T) {
	g, artifacts := NewWithT(t), harness.Reports(t, t.Name())
	budgets := filepath.Join(t.TempDir(), "budgets.yaml")
	harness.Must(t, os.WriteFile(budgets, []byte("RES-06: 10ms\n"), 0o600))
	run := loseZone(t, artifacts, "--hold", "10m", "--budgets", budgets).Start()
	g.Eventually(partitions, 3*time.Minute, time.Second).WithArguments(t.Context(), t).ShouldNot(BeZero())
	g.Eventually(readyPods, time.Minute, time.Second).WithArguments(t.Context(), t).Should(Equal(stack.Pods - 1))
	g.Consistently(partitions, 10*time.Second, time.Second).WithArguments(t.Context(), t).ShouldNot(BeZero())
	harness.Must(t, run.Cmd.Process.Signal(os.Interrupt))
	g.Expect(run.Wait().ExitCode()).To(Equal(1))
	got := run.Report(artifacts)
	g.Expect(got.Interrupted).NotTo(BeEmpty())
	g.Expect(expect.Check(t, got, "RES-13").Reason).To(ContainSubstring("budget"))
	// Vault may need longer to recover than the run waits, which leaves the promise unverified.
	g.Expect(got.Promises).To(ContainElement(And(HaveField("Name", report.Writes),
		HaveField("Status", Not(Equal(report.Violated))), HaveField("Text", Not(ContainSubstring("did not evaluate"))))))
	g.Eventually(readyPods, 2*time.Minute, time.Second).WithArguments(t.Context(), t).Should(Equal(stack.Pods))
}

func TestKilledRunLeavesNoFault(t *testing.T) {
	g, artifacts := NewWithT(t), harness.Reports(t, t.Name())
	run := loseZone(t, artifacts, "--hold", "10m").Start()
	defer func() {
		harness.Command(t, "recover", "--kubeconfig", harness.Kubeconfig(), "--artifacts", artifacts).MustSucceed()
	}()
	g.Eventually(partitions, 3*time.Minute, time.Second).WithArguments(t.Context(), t).ShouldNot(BeZero())
	g.Eventually(readyPods, time.Minute, time.Second).WithArguments(t.Context(), t).Should(Equal(stack.Pods - 1))
	g.Expect(run.Kill()).To(BeTrue())
	killed := time.Now()
	g.Eventually(readyPods, 5*time.Minute, 2*time.Second).WithArguments(t.Context(), t).Should(Equal(stack.Pods))
	t.Logf("every pod was ready %s after the kill", time.Since(killed))
}

// partitions counts the objects of Chaos Mesh, each of which exists until its fault is undone.
func partitions(ctx context.Context, t *testing.T) int {
	client, err := dynamic.NewForConfig(harness.Config(t))
	harness.Must(t, err)
	kind := schema.GroupVersionResource{Group: "chaos-mesh.org", Version: "v1alpha1", Resource: "networkchaos"}
	list, err := client.Resource(kind).Namespace(stack.DefaultNamespace).List(ctx, metav1.ListOptions{})
	harness.Must(t, err)
	return len(list.Items)
}

func readyPods(ctx context.Context, t *testing.T) (count int, err error) {
	pods, err := harness.Client(t).CoreV1().Pods(stack.DefaultNamespace).List(ctx, metav1.ListOptions{LabelSelector: "component=server"})
	if err != nil {
		return 0, err
	}
	for i := range pods.Items {
		if kube.HasCondition(&pods.Items[i], corev1.PodReady) {
			count++
		}
	}
	return count, nil
}
