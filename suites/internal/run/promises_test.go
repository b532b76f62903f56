package run

import (
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/conformance/outcome"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

func TestAViolationIsNeverCertifiedUnlessAccepted(t *testing.T) {
	accept := func(cause string) []report.Acceptance {
		return []report.Acceptance{{Check: "REH-06", Cause: cause, Object: "StatefulSet vault", Owner: "sre", Until: "2999-01-01"}}
	}
	for name, c := range map[string]struct {
		unregistered, partial bool
		earlier               report.Status
		contention            string
		accepted              []report.Acceptance
		want                  report.Verdict
	}{
		"the check is not in the profile":   {want: report.NotCertified},
		"the check passed earlier":          {earlier: report.Passed, want: report.NotCertified},
		"the check was skipped":             {earlier: report.Skipped, want: report.NotCertified},
		"the program lacks the check":       {unregistered: true, want: report.NotCertified},
		"other checks were selected":        {partial: true, want: report.NotCertified},
		"accepted":                          {accepted: accept("stays-sealed"), want: report.Certified},
		"accepted, other checks selected":   {partial: true, accepted: accept("stays-sealed"), want: report.VerdictPassed},
		"another cause is accepted":         {accepted: accept("unrelated"), want: report.NotCertified},
		"overloaded":                        {contention: "7", want: report.VerdictInconclusive},
		"overloaded, other checks selected": {partial: true, contention: "7", want: report.VerdictInconclusive},
	} {
		t.Run(name, func(t *testing.T) {
			withCatalogue(t)
			registry.Checks = append(registry.Checks, checkOf("OWN-01", conformance.ReadOnly, passes))
			if !c.unregistered {
				registry.Checks = append(registry.Checks, checkOf("REH-06", conformance.ReadOnly, passes))
			}
			s, began := newTestRun(t), time.Now().Add(-30*time.Second)
			s.vault.target, s.results.accepted = &target.Target{Namespace: "vault", StatefulSet: "vault"}, c.accepted
			s.plan.required, s.plan.selected = []string{"OWN-01"}, []string{"OWN-01"}
			if c.partial {
				s.plan.required = append(s.plan.required, "OWN-02")
			}
			s.results.store(report.Check{ID: "OWN-01", Status: report.Passed})
			if c.earlier != "" {
				s.results.store(report.Check{ID: "REH-06", Status: c.earlier})
			}
			s.recorder.log.Append(timeline.Event{At: began, Kind: timeline.Bound, Subject: timeline.BoundSealed, Value: "20s"})
			s.recorder.log.Append(timeline.Event{At: began, Kind: timeline.Seal, Subject: "vault-0", Value: "sealed"})
			s.recorder.log.Append(timeline.Event{At: began, Kind: timeline.Contention, Value: c.contention})

			s.recorder.endRecord(t.Context())
			promises := s.reporter.evaluatePromises()
			r := s.reporter.assemble(time.Now())
			r.Promises = promises
			report.Judge(r, s.plan.required)
			if r.Verdict != c.want {
				t.Errorf("the verdict is %s, want %s: %q", r.Verdict, c.want, r.Reasons)
			}
		})
	}
}

func TestAnUnsealerThatADrainRemovesIsNotCertifiedUnlessAccepted(t *testing.T) {
	const cause = "drain-removes-unsealer"
	accepted := []report.Acceptance{{Check: "OPS-19", Cause: cause, Object: "Pod unsealer", Owner: "sre", Until: "2999-01-01"}}
	for want, acceptances := range map[report.Verdict][]report.Acceptance{report.NotCertified: nil, report.Certified: accepted} {
		withCatalogue(t)
		registry.Checks = append(registry.Checks, checkOf("OWN-01", conformance.ReadOnly, passes), checkOf("OPS-19", conformance.ReadOnly, passes))
		s := newTestRun(t)
		s.vault.target, s.results.accepted = &target.Target{Namespace: "vault", StatefulSet: "vault"}, acceptances
		s.plan.required = []string{"OPS-19", "OWN-01"}
		s.plan.selected = s.plan.required
		warned := report.Check{ID: "OPS-19", Status: report.Passed}
		outcome.AddWarning(&warned, report.Warning{Text: "it has no controller", Cause: cause})
		s.results.store(warned)
		s.results.store(report.Check{ID: "OWN-01", Status: report.Passed})
		s.recorder.log.Append(timeline.Event{Kind: timeline.Setting, Subject: timeline.SettingUnsealerNode, Detail: "Pod vault/unsealer"})

		s.recorder.endRecord(t.Context())
		promises := s.reporter.evaluatePromises()
		r := s.reporter.assemble(time.Now())
		r.Promises = promises
		report.Judge(r, s.plan.required)
		if r.Verdict != want {
			t.Errorf("the verdict is %s, want %s: %q", r.Verdict, want, r.Reasons)
		}
		if len(r.Warnings()) > 0 {
			t.Errorf("the finding did not replace the warning: %v", r.Warnings())
		}
	}
}
