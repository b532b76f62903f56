package gate

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/kube/manifest"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade"
)

// kindCluster returns a given report for the run on kind, and records the requests.
type kindCluster struct {
	tested   *report.Report
	err      error
	requests []KindRun
}

func healthyKind() *kindCluster {
	return &kindCluster{tested: &report.Report{
		RunID: "on-kind", Profile: "failover", Target: report.Target{KubernetesVersion: "v1.33.4", VaultVersion: "1.21.4"},
		Required: []string{"ACT-02", "RES-03"},
		Checks: []report.Check{
			{ID: "ACT-02", Level: report.Should, Status: report.Passed},
			{ID: "RES-03", Level: report.Must, Status: report.Passed},
			{ID: "RES-15", Level: report.Must, Status: report.Skipped, Inapplicable: true, Reason: "it has a quorum"},
			{ID: "RES-01", Level: report.Must, Status: report.Passed},
		},
		Faults:        []report.Fault{{ID: "RES-03#1", Kind: "node-drain", Target: "worker", Witness: "evicted", OutageMS: 1200}},
		Promises:      []report.Promise{{Name: report.Routing, Status: report.Held, Text: "clients followed the active pod"}},
		Substitutions: []report.Substitution{{Object: "Vault", Change: "unsealed by vaultproof", NotProven: "your unsealer"}},
	}}
}

func (k *kindCluster) gate(t *testing.T, kind Kind, base, next string, check upgrade.Options) Result {
	t.Helper()
	var err error
	kind.Manifests, err = manifest.Parse("new.yaml", []byte(next))
	NewWithT(t).Expect(err).NotTo(HaveOccurred())
	kind.Run = func(_ context.Context, request KindRun) (*report.Report, error) {
		k.requests = append(k.requests, request)
		k.tested.Accepted = check.Acceptances
		report.Judge(k.tested, k.tested.Required)
		return k.tested, k.err
	}
	return healthy().gate(t.Context(), Options{Manifests: compared(t, base, next), Kind: &kind, Check: check})
}

func breakRouting(k *kindCluster) {
	k.tested.Checks[0].Status, k.tested.Checks[0].Reason = report.Failed, "the Service routes to a standby"
	k.tested.Checks[1].Status, k.tested.Checks[1].BlockedBy = report.Failed, "ACT-02"
}

func TestTheRunOnKindIsPartOfTheVerdict(t *testing.T) {
	deployed := chart(t, "1.21.4")
	for name, c := range map[string]struct {
		change func(*kindCluster)
		want   report.Answer
		text   string
	}{
		"healthy": {func(*kindCluster) {}, report.Go, `GO: 1 fault injected on kind with Kubernetes v1.33.4.*` +
			`Clients followed the active pod.*Longest outage on kind: 1.20 s.*failover.html lists 1 substitution`},
		"routing is broken": {breakRouting, report.No, `1 finding blocks.*ACT-02: .*routes to a standby`},
		"only a promise is violated": {func(k *kindCluster) {
			violation := report.Violation{Check: "ACT-09", Observed: []string{"two active labels"}}
			k.tested.Promises[0].Status, k.tested.Promises[0].Violations = report.Violated, []report.Violation{violation}
		}, report.No, `1 finding blocks.*two active labels`},
		"a write is lost":        {func(k *kindCluster) { k.tested.Faults[0].AckedWritesLost = 2 }, report.No, `1 finding blocks.*lost 2 writes`},
		"a fault has no witness": {func(k *kindCluster) { k.tested.Faults[0].Witness = "" }, report.CannotTell, `nothing confirms`},
		"a check is inconclusive": {func(k *kindCluster) {
			k.tested.Checks[1].Status, k.tested.Checks[1].Reason = report.Inconclusive, "overloaded"
		}, report.CannotTell, `RES-03: overloaded`},
		"the partitions are left out": {func(k *kindCluster) {
			k.tested.LeftOut = []report.LeftOut{{Checks: []string{"RES-05"}, Reason: "hostNetwork", Required: true}}
		}, report.CannotTell, `left out RES-05: hostNetwork`},
		"a check did not run":        {func(k *kindCluster) { k.tested.Checks = k.tested.Checks[:1] }, report.CannotTell, `requires RES-03`},
		"kind fails in the run":      {func(k *kindCluster) { k.tested.Broken = "no route" }, report.CannotTell, `on kind: no route`},
		"kind fails after a finding": {func(k *kindCluster) { breakRouting(k); k.tested.Broken = "no route" }, report.No, `standby.*no route`},
		"kind does not start":        {func(k *kindCluster) { k.err = errors.New("no Docker") }, report.CannotTell, `no Docker.*were not tested`},
	} {
		t.Run(name, func(t *testing.T) {
			g, kind := NewWithT(t), healthyKind()
			c.change(kind)
			result := kind.gate(t, Kind{Certify: true}, deployed, deployed, upgrade.Options{})
			g.Expect(result.Report.Answer()).To(Equal(c.want), summary(t, result))
			g.Expect(result.Report.Broken).To(BeEmpty(), "the user's cluster is working")
			g.Expect(strings.Join(strings.Fields(summary(t, result)), " ")).To(MatchRegexp(c.text))
			g.Expect(kind.requests).To(Equal([]KindRun{{}}))
		})
	}
}

func TestAFindingOnKindCanBeAccepted(t *testing.T) {
	deployed, kind := chart(t, "1.21.4"), healthyKind()
	breakRouting(kind)
	accepted := acceptAll(t, kind.gate(t, Kind{Certify: true}, deployed, deployed, upgrade.Options{}))
	result := kind.gate(t, Kind{Certify: true}, deployed, deployed, upgrade.Options{Acceptances: accepted})
	NewWithT(t).Expect(summary(t, result)).To(ContainSubstring("GO with 1 accepted finding"))
}

func TestKindRunsTheVersionThatTheGateTests(t *testing.T) {
	g, kind := NewWithT(t), healthyKind()
	kind.gate(t, Kind{Certify: true}, chart(t, "1.21.4"), chart(t, "1.21.4"), upgrade.Options{To: "2.0.4"})
	kind.gate(t, Kind{Certify: true}, chart(t, "1.21.4"), chart(t, "2.0.4"), upgrade.Options{})
	kind.gate(t, Kind{Certify: true}, chart(t, "1.21.4"), chart(t, "1.21.4"), upgrade.Options{To: "registry.example/vault:2.0.4-ubi"})
	g.Expect(kind.requests).To(Equal([]KindRun{{VaultVersion: "2.0.4"}, {}, {VaultVersion: "2.0.4"}}))
}

func TestANodePoolUpgradeRequiresADrain(t *testing.T) {
	g, kind, deployed := NewWithT(t), healthyKind(), chart(t, "latest")
	result := kind.gate(t, Kind{Kubernetes: "1.33"}, deployed, deployed, upgrade.Options{})
	g.Expect(summary(t, result)).To(ContainSubstring("Upgrade of Kubernetes to 1.33: GO"))
	g.Expect(kind.requests).To(Equal([]KindRun{{Checks: []string{"RES-[01][35]", "!RES-05", "!RES-13", "RES-10"}}}))

	result = kind.gate(t, Kind{Kubernetes: "1.33"}, deployed, chart(t, "edge"), upgrade.Options{})
	g.Expect(result.Report.Answer()).To(Equal(report.CannotTell), "Vault's image changes too")

	kind.tested.Faults = nil
	result = kind.gate(t, Kind{Kubernetes: "1.33"}, deployed, deployed, upgrade.Options{})
	g.Expect(summary(t, result)).To(MatchRegexp(`(?s)CANNOT TELL.*no node was drained`))
}

func TestADeployedBudgetThatBlocksDrainsFailsANodePoolUpgrade(t *testing.T) {
	const injector = `
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: injector}
spec:
  selector: {matchLabels: {app: injector}}
  template:
    metadata: {labels: {app: injector}}
    spec: {containers: [{name: injector, image: "hashicorp/vault-k8s:1.7.2"}]}
`
	budget := func(metadata, spec string) string {
		return "---\napiVersion: policy/v1\nkind: PodDisruptionBudget\nmetadata: {" + metadata + "}\n" +
			"spec: {selector: {matchLabels: {app: injector}}, " + spec + "}\n"
	}
	const autoscaler = "---\napiVersion: autoscaling/v2\nkind: HorizontalPodAutoscaler\nmetadata: {name: injector}\n" +
		"spec: {minReplicas: 2, maxReplicas: 3, scaleTargetRef: {kind: Deployment, name: injector}}\n"
	vault := chart(t, "1.21.4")
	for name, c := range map[string]struct{ manifests, finding string }{
		"Vault's budget":    {strings.Replace(vault, "maxUnavailable: 1", "maxUnavailable: 0", 1), "no eviction of its 3 pods"},
		"a percentage":      {strings.Replace(vault, "maxUnavailable: 1", "minAvailable: 90%", 1), "no eviction of its 3 pods"},
		"the only injector": {vault + injector + budget("name: a", "minAvailable: 1"), "no eviction of its 1 pod"},
		"two budgets":       {vault + injector + budget("name: a", "maxUnavailable: 1") + budget("name: b", "maxUnavailable: 1"), "a and b"},
		"a sound budget":    {vault + injector + budget("name: a", "maxUnavailable: 1"), ""},
		"an autoscaler":     {vault + injector + autoscaler + budget("name: a", "minAvailable: 1"), ""},
		"any size":          {vault + injector + autoscaler + budget("name: a", "maxUnavailable: 0"), "no eviction"},
		"another namespace": {vault + injector + budget("name: a, namespace: shop", "minAvailable: 1"), ""},
	} {
		t.Run(name, func(t *testing.T) {
			g, kind := NewWithT(t), healthyKind()
			result := kind.gate(t, Kind{Kubernetes: "1.33"}, c.manifests, c.manifests, upgrade.Options{})
			if c.finding == "" {
				g.Expect(result.Report.Answer()).To(Equal(report.Go), summary(t, result))
				return
			}
			g.Expect(result.Report.Answer()).To(Equal(report.No), summary(t, result))
			g.Expect(result.Report.Reasons[0]).To(ContainSubstring(c.finding))
			g.Expect(kind.requests).To(BeEmpty())
		})
	}
}

func TestTheReportLinksToACopyOfThePageOfTheFaults(t *testing.T) {
	g, kind, deployed, artifacts := NewWithT(t), healthyKind(), chart(t, "1.21.4"), t.TempDir()
	result := kind.gate(t, Kind{Certify: true}, deployed, deployed, upgrade.Options{})
	g.Expect(report.Write(filepath.Join(artifacts, kind.tested.RunID), kind.tested, nil)).To(Succeed())
	g.Expect(result.Write(artifacts)).To(Succeed())
	dir := filepath.Join(artifacts, report.LatestUpgrade)
	g.Expect(os.ReadFile(filepath.Join(dir, report.HTMLFile))).To(ContainSubstring(`href="` + report.FailoverFile + `"`))
	g.Expect(os.ReadFile(filepath.Join(dir, report.FailoverFile))).To(ContainSubstring("RES-03#1"))
}
