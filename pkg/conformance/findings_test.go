package conformance

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/conformance/outcome"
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
		"no failure":     {added.Wrap("", outcome.Skipped{Reason: "later"}), nil, ""},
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

func TestProvenCauseSurvivesALaterFailure(t *testing.T) {
	r := &Case{}
	_ = r.Proven(Cause{ID: "first"}.Errorf("", "first"))
	err := r.conclude(r.conclude(Cause{ID: "second"}.Errorf("", "second")))
	if err.Error() != "second\nfirst" {
		t.Errorf("got %q", err)
	}
}
