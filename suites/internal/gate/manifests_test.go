package gate

import (
	"strings"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/fixtures/imitation"
	"github.com/vaultproof/vaultproof/pkg/kube/manifest"
	"github.com/vaultproof/vaultproof/pkg/report"
	_ "github.com/vaultproof/vaultproof/suites" // the checks of lint
	"github.com/vaultproof/vaultproof/suites/internal/lint"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade"
)

// chart returns manifests like those of HashiCorp's chart, in which lint finds errors.
func chart(t *testing.T, tag string) string {
	t.Helper()
	g := NewWithT(t)
	shape := imitation.Shape{Name: "gate", Image: "hashicorp/vault:" + tag, Replicas: 3, Storage: imitation.Raft, Unsealer: imitation.PostStart}
	objects, err := shape.Render()
	g.Expect(err).NotTo(HaveOccurred())
	text, err := objects.Vault.YAML()
	g.Expect(err).NotTo(HaveOccurred())
	return string(text)
}

func compared(t *testing.T, base, next string) *lint.Result {
	t.Helper()
	g := NewWithT(t)
	baseSet, err := manifest.Parse("old.yaml", []byte(base))
	g.Expect(err).NotTo(HaveOccurred())
	nextSet, err := manifest.Parse("new.yaml", []byte(next))
	g.Expect(err).NotTo(HaveOccurred())
	result, err := lint.Run(t.Context(), nextSet, lint.Options{Base: baseSet})
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(result.Verdict).To(Equal(lint.Failed))
	return result
}

func TestOnlyWhatTheChangeIntroducesFails(t *testing.T) {
	const tested = "preflight, check 2.0.4, rehearse 2.0.4"
	deployed := chart(t, "1.21.4")
	immutable := strings.Replace(deployed, "podManagementPolicy: Parallel", "podManagementPolicy: OrderedReady", 1)
	for name, c := range map[string]struct {
		next, to  string
		want      report.Answer
		ran, text string
	}{
		"a harmless tag":       {next: chart(t, "2.0.4"), want: report.Go, ran: tested, text: "deployed manifests already have"},
		"the same version":     {next: deployed, want: report.Go, text: "Vault stays at version 1.21.4"},
		"an immutable field":   {next: immutable, want: report.No, text: "spec.podManagementPolicy changes"},
		"a downgrade":          {next: chart(t, "1.21.1"), want: report.No, text: "downgrade: "},
		"a tag without number": {next: chart(t, "latest"), want: report.CannotTell, text: "or pass --to"},
		"that tag with --to":   {next: chart(t, "latest"), to: "2.0.4", want: report.Go, ran: tested},
		"another repository": {
			next: strings.ReplaceAll(chart(t, "2.0.4"), "hashicorp/vault:", "registry.example/vault:"), want: report.Go,
			ran: "preflight, check registry.example/vault:2.0.4, rehearse registry.example/vault:2.0.4",
		},
		"another version": {next: chart(t, "2.0.3"), to: "2.0.4", want: report.Go, ran: tested, text: "because --to selects 2.0.4"},
	} {
		t.Run(name, func(t *testing.T) {
			g, vault := NewWithT(t), healthy()
			result := vault.gate(t.Context(), Options{Manifests: compared(t, deployed, c.next), Check: upgrade.Options{To: c.to}})
			g.Expect(result.Report.Answer()).To(Equal(c.want), summary(t, result))
			g.Expect(strings.Join(vault.ran, ", ")).To(Equal(c.ran))
			g.Expect(summary(t, result)).To(ContainSubstring(c.text))
		})
	}
}

func TestSlowElectionIsOneWarning(t *testing.T) {
	g, vault := NewWithT(t), healthy()
	linted := compared(t, chart(t, "2.0.3"), chart(t, "2.0.4"))
	result := vault.gate(t.Context(), Options{Manifests: linted})
	g.Expect(result.Report.Answer()).To(Equal(report.Go))
	g.Expect(strings.Count(summary(t, result), "Set performance_multiplier = 1")).To(Equal(1), summary(t, result))
}

// The gate itself advises the capability for this version.
func TestIPCLockInBothManifestsDoesNotBlock(t *testing.T) {
	withLock := strings.NewReplacer("allowPrivilegeEscalation: false", "capabilities: {add: [IPC_LOCK]}")
	for from, to := range map[string]string{"1.21.4": "2.0.1", "2.0.1": "2.0.4"} {
		linted := compared(t, withLock.Replace(chart(t, from)), withLock.Replace(chart(t, to)))
		result := healthy().gate(t.Context(), Options{Manifests: linted})
		NewWithT(t).Expect(result.Report.Answer()).To(Equal(report.Go), summary(t, result))
	}
}

func TestFindingsOfTheManifestsCanBeAccepted(t *testing.T) {
	g := NewWithT(t)
	opts := Options{Manifests: compared(t, chart(t, "1.21.4"), chart(t, "2.0.1"))}
	refused := healthy().gate(t.Context(), opts)
	g.Expect(summary(t, refused)).To(MatchRegexp(`(?s): NO\n.*image-ipc-lock: `))

	opts.Check.Acceptances = acceptAll(t, refused)
	g.Expect(summary(t, healthy().gate(t.Context(), opts))).To(MatchRegexp(`(?s): GO with .*Accepted findings:.*image-ipc-lock: `))
}

func TestAFileOfLintAcceptsTheSameFindings(t *testing.T) {
	linted := compared(t, chart(t, "1.21.4"), chart(t, "2.0.1"))
	opts := Options{Manifests: linted, Check: upgrade.Options{Acceptances: acceptAll(t, Result{Report: linted.Report()})}}
	result := healthy().gate(t.Context(), opts)
	NewWithT(t).Expect(result.Report.Answer()).To(Equal(report.Go), summary(t, result))
}

const injectorManifests = `
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: injector}
spec:
  selector: {matchLabels: {app: injector}}
  template:
    metadata: {labels: {app: injector}}
    spec:
      containers:
        - name: injector
          image: hashicorp/vault-k8s:1.7.2
          args: [agent-inject, --first]
          env: [{name: AGENT_INJECT_VAULT_IMAGE, value: "hashicorp/vault:1.21.2"}]
        - {name: sidecar, image: "hashicorp/vault:1.21.3", args: [agent]}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: scripts}
data: {start.sh: echo hello}
`

func TestAChartUpgradeListsAndEvaluatesItsComponents(t *testing.T) {
	server := chart(t, "1.21.4")
	for name, c := range map[string]struct {
		from, to string
		want     report.Answer
		text     string
	}{
		"a patch of the agent": {"1.21.2", "1.21.4", report.Go, `production.\s+Changed images and scripts:.*injects: the image changes from \S+2 to \S+4`},
		"a newer agent":        {"1.21.2", "2.0.4", report.Go, `Warnings:.*later release line.*Not checked:.*injects`},
		"a broken agent":       {"1.21.2", "2.0.1", report.No, `What breaks:\s+image-ipc-lock.*injects`},
		"a broken sidecar":     {"1.21.3", "2.0.0", report.No, `What breaks:\s+image-capability.*container sidecar`},
		"an unpinned agent":    {"1.21.2", "latest", report.Go, `Warnings:.*is not a version`},
		"an older injector":    {"1.7.2", "1.6.0", report.Go, `Warnings:.*downgraded from 1.7.2 to 1.6.0`},
		"a major injector":     {"1.7.2", "2.0.1", report.Go, `Warnings:.*new major version`},
		"a start script":       {"--first", "confidential", report.Go, `injector: the start script changes`},
		"a script file":        {"hello", "confidential", report.Go, `start.sh of ConfigMap \S*scripts changes`},
	} {
		t.Run(name, func(t *testing.T) {
			g := NewWithT(t)
			opts := Options{Manifests: compared(t, server+injectorManifests, server+strings.Replace(injectorManifests, c.from, c.to, 1))}
			result := healthy().gate(t.Context(), opts)
			g.Expect(result.Report.Answer()).To(Equal(c.want), summary(t, result))
			g.Expect(result.Report.Upgrade.Changed).To(HaveLen(1))
			g.Expect(summary(t, result)).To(MatchRegexp("(?s)" + c.text))
			g.Expect(summary(t, result)).NotTo(ContainSubstring("confidential"))
			if c.want == report.No {
				opts.Check.Acceptances = acceptAll(t, result)
				g.Expect(healthy().gate(t.Context(), opts).Report.Answer()).To(Equal(report.Go))
			}
		})
	}
}
