package judge

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/timeline"
)

// cause is the permanent name of a finding.
type cause struct{ ID string }

// leakCauses has the check and the cause of a leak in each medium. Releases reported a leak during faults as former.
var leakCauses = map[timeline.Medium]struct {
	check           string
	current, former cause
	duringFaults    report.Advice
}{
	timeline.Logs: {"OPS-08", cause{ID: "secret-in-log"}, cause{ID: "secret-logged-during-faults"}, report.Advice{
		Problem: "A restart or a fault writes a secret to a log",
		Mend:    "Change the script or the unsealer that logs it, for example by removing set -x. Then rotate the secret.",
	}},
	timeline.Objects: {"ISO-11", cause{ID: "keys-stored-in-object"}, cause{ID: "keys-stored-during-faults"}, report.Advice{
		Problem: "A restart or a fault writes Vault's keys or a root token to a Kubernetes object",
		Mend:    "Change the script or the unsealer that writes them. Then rekey Vault and revoke the root token.",
	}},
}

// Custody evaluates that no unseal key, recovery key or root token appears in the logs or objects of anything that
// handles it. A secret that was there before the run is a violation too.
func Custody(events []timeline.Event) report.Promise {
	p := report.Promise{Name: report.Custody}
	var suspected, missing, tolerated []string
	searches, disrupted := map[timeline.Medium]timeline.Search{}, false
	for _, e := range events {
		switch s := e.Sighting; {
		case e.Kind == timeline.Fault:
			disrupted = true
		case e.Search != nil:
			searches[timeline.Medium(e.Subject)] = *e.Search
		case s == nil:
		case s.Certainty == timeline.Leaked:
			p.Violations = withLeak(p.Violations, e)
		case s.Certainty == timeline.Tolerated:
			tolerated = append(tolerated, s.Object)
		default:
			suspected = append(suspected, s.Text)
		}
	}
	for _, medium := range []timeline.Medium{timeline.Logs, timeline.Objects} {
		search := searches[medium]
		missing, p.OutOfReach = append(missing, search.Missing...), append(p.OutOfReach, search.Omitted...)
		if search.Read == 0 {
			missing = append(missing, fmt.Sprintf("any %s", medium))
		} else if disrupted && !search.During {
			missing = append(missing, fmt.Sprintf("the %s during the faults", medium))
		}
	}
	p.OutOfReach = slices.Concat(missing, p.OutOfReach)
	held := fmt.Sprintf("no unseal key or root token leaked to %d logs and %d objects",
		searches[timeline.Logs].Read, searches[timeline.Objects].Read)
	if len(tolerated) > 0 {
		held += ", but see the warning about " + tolerated[0]
	}
	if len(missing) > 0 {
		suspected = append(suspected, "the run did not search "+missing[0])
	}
	return conclude(p, held, cmp.Or(suspected...))
}

// withLeak keeps one violation for each place and kind of secret, which describes its earliest sighting.
func withLeak(all []report.Violation, e timeline.Event) []report.Violation {
	s, causes := e.Sighting, leakCauses[timeline.Medium(e.Subject)]
	v := report.Violation{At: cmp.Or(s.Written, e.At), Check: causes.check, Finding: report.Finding{
		Cause: causes.current.ID, Object: s.Object, Detail: s.Detail, Observed: []string{s.Text},
		Legacy: !s.During && !s.External, // an acceptance of the entire check never covered more
	}}
	if s.During {
		v.Formerly, v.Advice, v.Observed[0] = causes.former.ID, &causes.duringFaults, "at "+clock(v.At)+", "+s.Text
	} else if !s.Written.IsZero() {
		v.Observed[0] += " since " + v.At.UTC().Format(time.DateOnly) + " " + clock(v.At)
	}
	i := slices.IndexFunc(all, func(other report.Violation) bool { return other.Identity() == v.Identity() })
	if i < 0 {
		return append(all, v)
	}
	if v.At.Before(all[i].At) {
		all[i].At, all[i].Observed, all[i].Advice = v.At, v.Observed, v.Advice
	}
	all[i].Legacy, all[i].Formerly = all[i].Legacy || v.Legacy, cmp.Or(all[i].Formerly, v.Formerly)
	return all
}
