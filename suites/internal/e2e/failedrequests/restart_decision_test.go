package failedrequests

import (
	"path/filepath"
	"strings"
	"testing"

	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/deploy/access"
	"github.com/vaultproof/vaultproof/deploy/audit"
	"github.com/vaultproof/vaultproof/deploy/nightly"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/restart"
	runner "github.com/vaultproof/vaultproof/suites/internal/run"
)

// evaluateGates returns why the library would refuse a fault, given the content of a file of accepted findings.
func evaluateGates(d *deployment, accepted string) error {
	v := d.start().mustSetUp(false).target
	faults := must(fault.NewEnv(v.Config, namespace, v.Container, "test", nil))
	file := testutil.WriteFile(d.t, filepath.Join(d.t.TempDir(), "accepted.yaml"), accepted)
	observer := must(runner.StartObserver(d.t.Context(), v, faults, timeline.New(nil), restart.Gates(), file))
	defer func() { testutil.Must(d.t, observer.Stop(d.t.Context())) }()
	return faults.Gates(d.t.Context(), fault.GateScope{})
}

func TestFindingsThatBlockRestartsUntilTheyAreAccepted(t *testing.T) {
	for name, c := range map[string]struct {
		introduce          func(*deployment)
		check, cause, want string
	}{
		"a stored reviewer token": {
			func(d *deployment) { d.replaceData(authConfig, "false", "true") },
			"OPS-39", "stored-reviewer-token/auth/kubernetes/", "token_reviewer_jwt is set at auth/kubernetes/",
		},
		"unseal keys in a sidecar": {
			func(d *deployment) {
				d.replace(`seal "awskms" {}`, "")
				d.admits = func(*corev1.Pod) bool { return true }
				for i := range d.pods {
					d.pods[i].public["sys/seal-status"] = `{"type":"shamir","initialized":true,"t":1,"n":1,"version":"2.0.4","storage_type":"raft"}`
				}
				d.replace("      containers:\n        - name: vault\n", `      containers:
        - {name: keeper, image: "hashicorp/vault:2.0.4", command: [sh, -c, "vault operator unseal $(cat /tmp/key)"]}
        - name: vault
`)
			},
			"OPS-19", "unsealer-keys-lost-on-restart", "its unseal keys are only in /tmp/key",
		},
	} {
		for _, accepted := range []bool{false, true} {
			t.Run(name, func(t *testing.T) { // concurrent gates wait for a mutex, which would stop the clock of a bubble
				t.Parallel()
				g, vault := NewWithT(t), healthy(t)
				c.introduce(vault)
				if accepted {
					entry := "[{check: " + c.check + ", cause: " + c.cause + ", reason: known, owner: platform, until: 2999-01-01}]"
					g.Expect(evaluateGates(vault, entry)).To(Succeed(), name)
				} else {
					g.Expect(evaluateGates(vault, "[]")).To(MatchError(ContainSubstring(c.want)), name)
				}
			})
		}
	}
}

// decideAs returns why a user with these roles could not restart a pod. The gates of a library test include those of
// lint, which are the only ones of an upgrade.
func decideAs(d *deployment, roles []byte, onlyLint bool) error {
	c := d.start()
	c.file.Namespace, c.user = namespace, boundTo(d.t, roles, nil)
	v := c.mustSetUp(false).target
	faults := must(fault.NewEnv(v.Config, namespace, v.Container, "test", nil))
	faults.Target, faults.Gates = v, runner.LintGates{}.Of(v)
	if !onlyLint {
		observer := must(runner.StartObserver(d.t.Context(), v, faults, timeline.New(nil), restart.Gates(), ""))
		defer func() { testutil.Must(d.t, observer.Stop(d.t.Context())) }()
	}
	pods := must(v.Pods(d.t.Context()))
	_, err := faults.Decide(d.t.Context(), fault.Disruption{Pods: pods[:1], Others: pods})
	return err
}

func TestDocumentedRolesSufficeForTheRestartDecision(t *testing.T) {
	for name, roles := range map[string][]byte{
		"failover": access.Failover.RBAC(namespace),
		"nightly":  must(nightly.FS.ReadFile("base/rbac.yaml")),
		"upgrade":  access.UpgradeRun.RBAC(namespace),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			g, vault := NewWithT(t), healthy(t)
			// The roles do not cover these operators, which no finding that blocks a restart depends on.
			vault.add(`{apiVersion: cert-manager.io/v1, kind: Certificate, metadata: {name: other}}`)
			vault.add(`{apiVersion: cilium.io/v2, kind: CiliumNode, metadata: {name: other}}`)
			g.Expect(decideAs(vault, roles, name == "upgrade")).To(Succeed())
			vault.replace("ports: [{port: 8200}, {port: 8201}]", "ports: [{port: 8200}]")
			g.Expect(decideAs(vault, roles, true)).To(MatchError(ContainSubstring("the NetworkPolicies block")))
		})
	}
}

func TestDeniedRequestRefusesARestart(t *testing.T) {
	for _, resource := range []string{"persistentvolumeclaims", "networkpolicies", "resourcequotas"} {
		t.Run(resource, func(t *testing.T) {
			t.Parallel()
			roles := strings.ReplaceAll(string(access.Failover.RBAC(namespace)), resource, "other")
			NewWithT(t).Expect(decideAs(healthy(t), []byte(roles), false)).To(MatchError(And(
				ContainSubstring(resource), ContainSubstring("`vaultproof setup failover -n vault --user USER"))))
		})
	}
}

func TestRevisionsThatARoleHidesAreNotTested(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		earlierRole := []byte(strings.Replace(string(audit.RBAC), "controllerrevisions, ", "", 1))
		got := auditCheck(healthy(t), earlierRole, "ISO-11")
		NewWithT(t).Expect(report.Line(got)).To(ContainSubstring("controllerrevisions"))
	})
}
