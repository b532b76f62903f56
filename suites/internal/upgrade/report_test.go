package upgrade

import (
	"errors"
	"net/http"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	. "github.com/onsi/gomega"
	"k8s.io/apimachinery/pkg/util/version"

	"github.com/vaultproof/vaultproof/pkg/report"
)

func TestAcceptedFindingsDoNotPreventTheStart(t *testing.T) {
	g := NewWithT(t)
	hits := []Hit{{"vault.hcl", "it is missing", causeOf("file")}}
	r := &Result{Ended: time.Now(), Findings: []Finding{
		{Change{ID: "mlock", Effect: EffectStart}, hits}, {Change{ID: "paths", Effect: EffectClients}, hits},
	}}
	g.Expect(r.PreventsStart()).To(BeTrue())
	g.Expect(r.AcceptedFindings()).To(BeEmpty())

	r.accepted = []report.Acceptance{{Check: "mlock", Owner: "platform", Reason: "planned", Until: "2099-01-01"}}
	g.Expect(r.Report().Answer()).To(Equal(report.No))
	g.Expect(r.PreventsStart()).To(BeFalse())
	g.Expect(r.AcceptedFindings()).To(ConsistOf(And(HavePrefix("mlock: vault.hcl: it is missing"), ContainSubstring("accepted by platform"))))
}

func TestOnlyADenialIsAMissingPermission(t *testing.T) {
	g := NewWithT(t)
	changes, err := Changes("")
	g.Expect(err).NotTo(HaveOccurred())
	for cause, want := range map[error]bool{&api.ResponseError{StatusCode: http.StatusForbidden}: true, errors.New("timeout"): false} {
		found, r := &facts{unread: map[part]string{}}, &Result{}
		found.note(partPolicies, cause)
		r.classifyAll(changes, found, version.MustParseGeneric("1.21.4"), version.MustParseGeneric("2.0.4"))
		g.Expect(r.Report().Answer()).To(Equal(report.CannotTell))
		g.Expect(r.LacksPermissions()).To(Equal(want), "%v", cause)
	}
}

func TestNamingTheEntityKeepsReleasedAcceptances(t *testing.T) {
	g := NewWithT(t)
	f := &facts{policies: map[string]string{"ci": `path "kv/{{identity.entity.name}}" {}`}}
	f.noteIdentity("entity", "1", "identity/entity/id/1", map[string]any{"name": "ops+ci@example.org"})
	cause := Causes("templated-wildcards", templatedWildcards(f), "")[0]
	g.Expect(cause.Observed).To(ConsistOf(HaveSuffix(`for entity "ops+ci@example.org" (identity/entity/id/1)`)))
	g.Expect(cause.Detail).To(Equal(digest([]string{"identity/entity/id/1"})))
	const released = "policy ci: path kv/{{identity.entity.name}} expands to + or * for identity/entity/id/1"
	g.Expect(cause.Formerly).To(Equal("templated-wildcards/" + formerCause(released)))
}

func TestTheTestPodConfirmsWhatASearchPredicts(t *testing.T) {
	found := chartVault(func(f *facts) {
		f.policies = map[string]string{"ci": "path \"a\" {\n  capabilities = []\n  capabilities = []\n}"}
	})
	for cause, want := range map[string]string{"startup": "image-ipc-lock", "policy/ci": "duplicate-policy-attributes", "policy/other": ""} {
		r := judged(t, found, "1.20.4", "2.0.1")
		r.TestPod = &TestPodResult{Refused: []Hit{{cause: causeOf(cause)}}}
		checks := r.Report().Checks
		NewWithT(t).Expect(checks).To(ContainElement(And(
			HaveField("ID", newVersionID), HaveField("Findings", ConsistOf(HaveField("Confirms", want))),
		)), cause)
	}
}
