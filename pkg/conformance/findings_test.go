package conformance

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

func resultOfError(id string, err error) report.Check {
	return (&Case{Check: Check{ID: id, Level: Must}, Target: &target.Target{StatefulSet: "vault"}}).result(err, 0)
}

func TestFindingsOfAnError(t *testing.T) {
	old, added := Cause{ID: "old", Legacy: true}, Cause{ID: "added"}
	blocked := report.BlockedError{By: "TLS-05", Reason: "no TLS"}
	for name, c := range map[string]struct {
		err       error
		want      []string
		blockedBy string
	}{
		"no cause":  {errors.Join(errors.New("a"), errors.New("b")), []string{"other, StatefulSet vault, true: a|b"}, ""},
		"each pod":  {errors.Join(old.Errorf("", "pod 0"), old.Errorf("", "pod 1")), []string{"old, StatefulSet vault, true: pod 0|pod 1"}, ""},
		"instances": {errors.Join(added.Of("a").Errorf("Service s", "a"), added.Of("b").Errorf("Service s", "b")), []string{"added/a, Service s, false: a", "added/b, Service s, false: b"}, ""},
		"wrapped list": {
			Violation(old.Wrap("", fmt.Errorf("pod: %w; fix it", Join("; ", errors.New("a"), nil, added.Errorf("", "b"))))),
			[]string{"old, StatefulSet vault, true: pod: a; fix it", "added, StatefulSet vault, false: pod: b; fix it"}, "",
		},
		"one message for two causes": {
			errors.Join(Causes{old, added}.Wrap("", errors.New("a and b"))),
			[]string{"old, StatefulSet vault, true: a and b", "added, StatefulSet vault, false: a and b"}, "",
		},
		"blocked":        {blocked, []string{"other, StatefulSet vault, true: no TLS"}, "TLS-05"},
		"partly blocked": {errors.Join(blocked, added.Errorf("", "b")), []string{"other, StatefulSet vault, true: no TLS", "added, StatefulSet vault, false: b"}, ""},
		"no failure":     {added.Wrap("", skipped{"later"}), nil, ""},
	} {
		result := resultOfError("OWN-01", c.err)
		var got []string
		for _, f := range result.Findings {
			got = append(got, fmt.Sprintf("%s, %s, %t: %s", f.Cause, f.Object, f.Legacy, strings.Join(f.Observed, "|")))
		}
		if !slices.Equal(got, c.want) || result.BlockedBy != c.blockedBy {
			t.Errorf("%s: got %q, blocked by %q", name, got, result.BlockedBy)
		}
	}
}

func TestOneCauseInTwoChecks(t *testing.T) {
	shared := Cause{ID: "shared", Risk: RiskData, Problem: "its own headline"}
	results := []report.Check{
		resultOfError("OWN-01", shared.Errorf("", "a")), resultOfError("OWN-02", shared.Errorf("", "b")),
		resultOfError("OWN-03", shared.Errorf("Service s", "c")), resultOfError("OWN-04", errors.New("d")), resultOfError("OWN-05", errors.New("e")),
		resultOfError("OWN-06", report.BlockedError{By: "OWN-02", Reason: "f"}),
	}
	advise(results, []Check{{ID: "OWN-01", Remediation: Remediation{Risk: RiskOutage, Problem: "headline", Impact: "impact", Fix: "Fix it."}}})
	linkCauses(results, nil)
	for i, want := range []string{"", "OWN-01", "", "", "", "OWN-01"} {
		if results[i].BlockedBy != want {
			t.Errorf("%s is blocked by %q, want %q", results[i].ID, results[i].BlockedBy, want)
		}
	}
	if got, want := *results[0].Findings[0].Advice, (report.Advice{Rank: 1, Problem: "its own headline", Mend: "Fix it."}); got != want {
		t.Errorf("the advice is %+v, want %+v", got, want)
	}
	s := &session{accepted: []report.Acceptance{{Check: "OWN-01", Cause: "shared", Object: "StatefulSet vault", Until: "2999-01-01"}}}
	if !s.accepts(resultOfError("OWN-02", shared.Errorf("", "b"))) || s.accepts(resultOfError("OWN-01", Cause{ID: "added"}.Errorf("", "b"))) {
		t.Error("a restart precondition must be accepted for the same cause, and only for that")
	}
}

func TestProvenCauseSurvivesALaterFailure(t *testing.T) {
	r := &Case{}
	_ = r.Proven(Cause{ID: "first"}.Errorf("", "first"))
	err := r.conclude(r.conclude(Cause{ID: "second"}.Errorf("", "second")))
	if err.Error() != "second\nfirst" {
		t.Errorf("got %q", err)
	}
}
