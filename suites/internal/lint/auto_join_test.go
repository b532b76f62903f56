package lint

import (
	"slices"
	"testing"

	. "github.com/onsi/gomega"
)

func TestAutoJoinNeedsThePermissionToListPods(t *testing.T) {
	g := NewWithT(t)
	findings := func(arguments string, edits ...string) []Finding {
		edits = append(edits, joinLeader,
			`auto_join = "provider=k8s `+arguments+`" leader_tls_servername = "vault"`)
		all := run(t, edited(t, edits...), Options{}).Findings
		return slices.DeleteFunc(all, func(f Finding) bool { return f.Check != "ISO-07" })
	}
	g.Expect(findings("namespace=vault")).To(ConsistOf(And(HaveField("Severity", Warning), HaveField("Message", ContainSubstring("auto_join")))))
	g.Expect(findings("namespace=other")).To(BeEmpty())
	g.Expect(findings("namespace=vault", "kind: Role, name: vault-labels", "kind: ClusterRole, name: shared")).To(BeEmpty())

	ofChart := findings("namespace=vault", "resourceNames: [vault-0, vault-1, vault-2], verbs: [get, patch]", "verbs: [get, watch, list, update, patch]")
	g.Expect(ofChart).To(ConsistOf(And(
		HaveField("Fix", ContainSubstring("For auto_join, also allow list")),
		HaveField("Message", Not(ContainSubstring("list,"))),
	)))
}
