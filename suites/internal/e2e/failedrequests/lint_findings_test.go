package failedrequests

import (
	"errors"
	"strings"
	"testing"

	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/deploy/audit"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
	runner "github.com/vaultproof/vaultproof/suites/internal/run"
)

// auditCheck evaluates one check of an audit with a role.
func auditCheck(d *deployment, role []byte, id string) report.Check {
	c := d.start()
	c.user = boundTo(d.t, role, nil)
	return c.mustSetUp(true).evaluate(id, injection{})
}

func TestAuditRoleSufficesForTheFindingsOfLint(t *testing.T) {
	for _, c := range []struct{ check, cause, old, new string }{
		{"ISO-02", "no-anti-affinity", "requiredDuringScheduling", "ignoredDuringScheduling"},
		{"ISO-04", "pod-not-restricted", "allowPrivilegeEscalation: false", "allowPrivilegeEscalation: true"},
		{"ISO-05", "no-network-policy", "{app: vault}}\n  policyTypes", "{app: web}}\n  policyTypes"},
		{"ISO-06", "cluster-port-blocked", "ports: [{port: 8200}, {port: 8201}]", "ports: [{port: 8200}]"},
		{"ISO-09", "pdb-missing", "kind: PodDisruptionBudget", "kind: Other"},
		{"OPS-05", "", "disable_mlock = true", "disable_mlock = true\n    raw_storage_endpoint = true"}, // not loaded yet
		{"TLS-08", "", "[vault, status]", "[vault, status, -tls-skip-verify]"},
	} {
		inBubble(t, func(t *testing.T) {
			g, vault := NewWithT(t), healthy(t)
			before := auditCheck(vault, audit.RBAC, c.check)
			g.Expect(before.Status == report.Passed || before.Inapplicable).To(BeTrue(), "%s: %s", c.check, before.Reason)
			vault.replace(c.old, c.new)
			g.Expect(auditCheck(vault, audit.RBAC, c.check).Findings).To(ContainElement(HaveField("Cause", HavePrefix(c.cause))), c.check)
		})
	}
}

func TestAuditWithANarrowerRoleIsInconclusive(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		narrower := []byte(strings.Replace(string(audit.RBAC), "poddisruptionbudgets", "other", 1))
		got := auditCheck(healthy(t), narrower, "ISO-09")
		g := NewWithT(t)
		g.Expect(got.Status).To(Equal(report.Inconclusive), got.Reason)
		g.Expect(got.Reason).To(ContainSubstring("poddisruptionbudgets"))
	})
}

func TestFailedRequestNeverHidesAFindingOfLintFromAnAudit(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		g, vault := NewWithT(t), healthy(t)
		vault.replace("maxUnavailable: 1", "maxUnavailable: 2")
		r := vault.start().mustSetUp(true)
		g.Expect(r.evaluate("ISO-09", injection{}).Status).To(Equal(report.Failed))
		for _, i := range r.injections(1) {
			i.persistent = true
			got := r.evaluate("ISO-09", i)
			g.Expect(got.Status).To(BeElementOf(report.Failed, report.Inconclusive), "after %s: %s", i, got.Reason)
		}
	})
}

// Lint cannot see the file, which the image or a webhook may provide.
func TestRunningPodsOverruleAPredictionOfLint(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		vault := healthy(t)
		vault.replace(`"/vault/tls/tls.key"`, `"/opt/tls.key"`)
		got := auditCheck(vault, audit.RBAC, "OPS-23")
		NewWithT(t).Expect(got.Findings).To(BeEmpty())
	})
}

func TestAuditAcceptsARebuiltImageThatRuns(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		g, vault := NewWithT(t), healthy(t)
		vault.replace("vault:2.0.4", "vault:2.0.1") // the official image needs IPC_LOCK
		g.Expect(auditCheck(vault, audit.RBAC, "ISO-04").Findings).To(BeEmpty())
		for i := range vault.pods {
			vault.pods[i].edit = func(p *corev1.Pod) { p.Spec.Containers[0].Image = "hashicorp/vault:1.21.4" }
		}
		g.Expect(auditCheck(vault, audit.RBAC, "ISO-04").Findings).To(ConsistOf(HaveField("Cause", ContainSubstring("image"))))
	})
}

func TestSlowElectionOnlyWarns(t *testing.T) {
	for _, isAudit := range []bool{true, false} {
		inBubble(t, func(t *testing.T) {
			g, vault := NewWithT(t), healthy(t)
			vault.replace("performance_multiplier = 1", "")
			got := vault.start().mustSetUp(isAudit).evaluate("OPS-21", injection{})
			g.Expect(got.Status).To(Equal(report.Passed))
			g.Expect(got.TypedWarnings()).To(ConsistOf(HaveField("Advice.Fix", ContainSubstring("performance_multiplier = 1"))))
			g.Expect(runner.Selected(conformance.Options{Profile: "failover"})).To(ContainElement(got.ID))
		})
	}
}

func TestFindingsOfLintExplainAPodThatDoesNotReturn(t *testing.T) {
	for name, c := range map[string]struct {
		old, new string
		sealed   bool
		want     string
	}{
		"no finding":    {sealed: true},
		"healthy Vault": {old: "192.0.2.2/32", new: "192.0.2.3/32"},
		"finding":       {"ports: [{port: 8200}, {port: 8201}]", "ports: [{port: 8200}]", true, "ISO-06: the NetworkPolicies block"},
		"warning":       {`seal "awskms" {}`, `seal "transit" { address = "https://transit.example.com:8300" }`, true, "allows TCP port 8300"},
	} {
		inBubble(t, func(t *testing.T) {
			g, vault := NewWithT(t), healthy(t)
			if c.old != "" {
				vault.replace(c.old, c.new)
			}
			if c.sealed {
				vault.pods[2].public["sys/health"] = `{"initialized":true,"sealed":true,"standby":true,"version":"2.0.4"}`
			}
			v := vault.start().mustSetUp(false).target
			faults := must(fault.NewEnv(v.Config, namespace, v.Container, "test", nil))
			observer := must(runner.StartObserver(t.Context(), v, faults, timeline.New(nil), nil, ""))
			defer func() { g.Expect(observer.Stop(t.Context())).To(Succeed()) }()
			failure := errors.New("pod vault-2 is sealed")
			got := observer.WithPossibleCauses(t.Context(), failure)
			g.Expect(got).To(MatchError(failure), name)
			if c.want == "" {
				g.Expect(got).To(BeIdenticalTo(failure), name)
			} else {
				g.Expect(got.Error()).To(And(ContainSubstring(c.want), ContainSubstring("Add a rule")), name)
			}
		})
	}
}

func TestFixOfACertificateNamesTheHost(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		g, vault := NewWithT(t), healthy(t)
		vault.pods[0].public["sys/leader"] = `{"ha_enabled":true,"is_self":true,"leader_address":"https://192.0.2.10:8200"}`
		g.Expect(auditCheck(vault, audit.RBAC, "TLS-07").Findings).To(ConsistOf(And(
			HaveField("Cause", report.OtherCause), HaveField("Advice.Fix", MatchRegexp(`192.0.2.10.*server.ha.apiAddr.*no new certificate`)),
		)))
		vault.replace(publicHost, "other.example.com")
		g.Expect(auditCheck(vault, audit.RBAC, "TLS-07").Findings).To(ConsistOf(HaveField("Advice.Fix", ContainSubstring("other.example.com"))))
	})
}
