package promisecheck

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// cause is the permanent name of a finding.
type cause struct{ ID string }

// leakCauses has the check and the cause of a leak in each medium. Releases reported a leak during faults as former.
var leakCauses = map[timeline.Medium]struct {
	check                     string
	current, former           cause
	atRest, duringFaults, fix string // two headlines and their advice; empty for those of the check
}{
	timeline.Logs: {
		check: "OPS-08", current: cause{ID: "secret-in-log"}, former: cause{ID: "secret-logged-during-faults"},
		atRest: "A container writes a secret to its log", duringFaults: "A restart or a fault writes a secret to a log",
		fix: "Change the script or the unsealer that logs it, for example by removing echo or set -x. Then rotate the secret.",
	},
	timeline.Objects: {
		check: "ISO-11", current: cause{ID: "keys-stored-in-object"}, former: cause{ID: "keys-stored-during-faults"},
		duringFaults: "A restart or a fault writes Vault's keys or a root token to a Kubernetes object",
		fix:          "Change the script or the unsealer that writes them. " + ReplaceKeysFix,
	},
	timeline.Files: {
		check: "ISO-11", current: cause{ID: "keys-stored-in-file"},
		atRest: "Vault's keys or a root token are stored in a file in its pod",
		fix: "Restarted pods stay sealed if an unsealer loses the file. Copy the keys out of the cluster before you " +
			"delete it. " + ReplaceKeysFix,
	},
}

// Custody evaluates that no unseal key, recovery key or root token appears in the logs, objects or files of anything
// that handles it. A secret that was there before the run is a violation too.
func Custody(events []timeline.Event) report.Promise {
	p := report.Promise{Name: report.Custody}
	var suspected, missing, tolerated []string
	searches := map[timeline.Medium]timeline.Search{}
	disrupted := false
	period := ""
	for _, e := range events {
		switch s := e.Sighting; {
		case e.Kind == timeline.Fault:
			disrupted = true
		case e.Search != nil:
			searches[timeline.Medium(e.Subject)] = *e.Search
			if !e.Search.Since.IsZero() {
				period = fmt.Sprintf(" (Vault's cover the last %s)", max(0, e.At.Sub(e.Search.Since)).Truncate(time.Second))
			}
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
		missing = append(missing, search.Missing...)
		p.OutOfReach = append(p.OutOfReach, search.Omitted...)
		if search.Read == 0 {
			missing = append(missing, fmt.Sprintf("any %s", medium))
		} else if disrupted && !search.During {
			missing = append(missing, fmt.Sprintf("the %s during the faults", medium))
		}
	}
	p.OutOfReach = slices.Concat(missing, p.OutOfReach)
	held := fmt.Sprintf("no unseal key or root token leaked to %d logs%s and %d objects",
		searches[timeline.Logs].Read, period, searches[timeline.Objects].Read)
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
	s := e.Sighting
	causes := leakCauses[timeline.Medium(e.Subject)]
	v := report.Violation{At: cmp.Or(s.Written, e.At), Check: causes.check,
		Cause: causes.current.ID, Object: s.Object, Detail: s.Detail, Observed: []string{s.Text},
		// An acceptance of the entire check never covered more.
		Legacy: !s.During && !s.External && e.Subject != string(timeline.Files)}
	if causes.atRest != "" {
		v.Advice = &report.Advice{Problem: causes.atRest, Fix: causes.fix}
	}
	if s.During {
		v.Advice = &report.Advice{Problem: causes.duringFaults, Fix: causes.fix}
		v.Formerly = causes.former.ID
		v.Observed[0] = "at " + clock(v.At) + ", " + s.Text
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
	all[i].Legacy = all[i].Legacy || v.Legacy
	all[i].Formerly = cmp.Or(all[i].Formerly, v.Formerly)
	return all
}
