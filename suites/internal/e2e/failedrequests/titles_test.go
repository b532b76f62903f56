package failedrequests

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// exception is something that contradicts the title of a check, and that the check tolerates.
type exception struct {
	check, name string
	introduce   func(*deployment)
	// tls is as in defect.
	tls bool
}

var exceptions = []exception{
	{check: "BOOT-08", name: "the run has a root token", introduce: useRootToken},
	{check: "ISO-01", name: "another Vault on a node", introduce: func(d *deployment) {
		d.add(`{apiVersion: v1, kind: Pod, spec: {nodeName: node-2, containers: [{name: vault}]},
			metadata: {name: other-0, namespace: default, ownerReferences: [{kind: StatefulSet, name: other}]}}`)
	}},
	{check: "ISO-04", name: "admission exempts Vault", introduce: func(d *deployment) {
		d.replace("capabilities: {drop: [ALL]}", "capabilities: {add: [IPC_LOCK]}")
	}},
	{check: "ISO-11", name: "a Secret has what looks like a root token", introduce: func(d *deployment) {
		d.add(fmt.Sprintf(`{apiVersion: v1, kind: Secret, metadata: {name: init}, data: {root_token: %s}}`,
			encode([]byte("hvs.Zq8mK2vX9pLw4RtY7nBc3HdF"))))
	}},
	{check: "ISO-12", name: "any service account of a namespace gets sudo", introduce: func(d *deployment) {
		d.replaceData(authRole, `["web"]`, `["*"]`)
	}},
	{check: "OPS-15", name: "a volume is nearly full", introduce: func(d *deployment) {
		d.pods[2].output["Max open files"] = d.replaced(d.pods[2].output["Max open files"], "1024 10484736", "9000000 1485760")
	}},
	{check: "OPS-22", name: "a certificate expires in 25 days", tls: true, introduce: func(d *deployment) {
		d.pods[2].listener = listener(d.issue(25 * day))
	}},
	{check: "OPS-27", name: "a standby runs a newer version", introduce: func(d *deployment) {
		d.pods[2].public["sys/seal-status"] = `{"type":"awskms","initialized":true,"version":"2.0.5","recovery_seal":true,"storage_type":"raft"}`
	}},
	{check: "OPS-34", name: "an OOM kill two months ago", introduce: func(d *deployment) {
		d.pods[2].edit = func(p *corev1.Pod) {
			killed := decode[corev1.ContainerStateTerminated](fmt.Appendf(nil, `{"reason":"OOMKilled","exitCode":137,"finishedAt":%q}`, ago(60*day)))
			p.Status.ContainerStatuses[0].LastTerminationState.Terminated = &killed
		}
	}},
	{check: "OPS-38", name: "an audit socket has no timeout", introduce: func(d *deployment) {
		d.replaceData("sys/audit", `{"file/"`, `{"socket/":{"type":"socket","options":{"write_timeout":"0"}},"file/"`)
	}},
}

func TestCheckThatMakesAnExceptionDoesNotPassWithItsTitle(t *testing.T) {
	for _, e := range exceptions {
		t.Run(e.check+"/"+e.name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				g := NewWithT(t)
				vault := healthy(t)
				vault.data["sys/audit"] = `{"file/":{"type":"file","options":{"file_path":"stdout"}}}`
				if !e.tls {
					vault.withoutTLS()
				}
				control := vault.start().mustSetUp(false).evaluate(e.check, injection{})
				g.Expect(control).To(And(HaveField("Status", report.Passed), HaveField("Verified", "")))

				e.introduce(vault)
				got := vault.start().mustSetUp(false).evaluate(e.check, injection{})
				g.Expect(got.Status).To(Equal(report.Passed), got.Reason)
				g.Expect(got.Verified).NotTo(BeEmpty())
			})
		})
	}
}

// The role of an audit lacks permissions by design, so many checks pass there with a part of their evidence.
func TestAuditQualifiesEveryPassThatItCouldNotFullyTest(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		partial := 0
		for _, c := range auditWithItsRole(t, healthy(t)).Checks {
			if c.Status != report.Passed || len(c.Excused) == 0 {
				continue
			}
			partial++
			if c.Verified == "" {
				t.Errorf("%s passes as %q, although the run may not %s", c.ID, c.Title, strings.Join(c.Excused, " or "))
			}
			if !slices.ContainsFunc(c.TypedWarnings(), func(w report.Warning) bool { return w.NotTested }) {
				t.Errorf("%s reports what the run may not do as a risk: %q", c.ID, c.Warnings)
			}
		}
		NewWithT(t).Expect(partial).To(BeNumerically(">", 0))
	})
}

func TestHeadlineOfZoneSpreadMatchesTheDefect(t *testing.T) {
	checks := conformance.Checks()
	iso03 := checks[slices.IndexFunc(checks, func(c conformance.Check) bool { return c.ID == "ISO-03" })]
	for want, introduce := range map[string]func(*deployment){
		"Nothing keeps the pods spread across zones": func(d *deployment) { d.replace("topologySpreadConstraints", "ignored") },
		"A pod has no persistent volume in its zone": func(d *deployment) { d.pods[2].zoneOfVolume = "zone-0" },
		"The pods are not spread evenly across zones": func(d *deployment) {
			d.pods[2].edit = func(p *corev1.Pod) { p.Spec.NodeName = "node-0" }
		},
	} {
		inBubble(t, func(t *testing.T) {
			g := NewWithT(t)
			vault := healthy(t)
			vault.withoutTLS()
			introduce(vault)
			got := vault.start().mustSetUp(false).evaluate(iso03.ID, injection{})
			g.Expect(got.Findings).To(HaveLen(1), got.Reason)
			g.Expect(cmp.Or(got.Findings[0].Advice, &report.Advice{Problem: iso03.Remediation.Problem}).Problem).To(Equal(want))
		})
	}
}
