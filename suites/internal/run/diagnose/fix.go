package diagnose

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/promisecheck"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// Run is the evidence from which the fix of a failed check is derived.
type Run struct {
	Traits   target.Traits
	Events   []timeline.Event
	Faults   []report.Fault
	Promises []report.Promise
	// UnsealerFix is the fix of a problem that the run found in the unsealer before any restart, if any.
	UnsealerFix string
}

// step returns a part of a fix, or "" if Vault already has what it advises. usual is the check's own fix.
type step func(r Run, usual string) string

// steps has the checks whose usual fix names something that the run can see.
var steps = map[string][]step{
	"ACT-02": {selector},
	"ACT-04": {always("Check the run's timeline for which pod was active and which responded."), activeRoute},
	"ACT-05": {usualWithoutFence, election},
	"ACT-06": {usualWithoutFence, election},
	"ACT-07": {usualWithoutFence},
	"ACT-08": {usualWithoutFence, election},
	"ACT-10": {usualWithoutFence},
	"REH-02": {rejoin},
	"REH-05": {unsealer},
	"REH-06": {unsealer},
	"RES-01": {always("Check in the deleted pod's log that Vault received SIGTERM at once and stepped down."), election},
	"RES-02": {election},
	"RES-04": {election, fence},
	"RES-05": {zones, election},
	"RES-06": {zones, election, fence},
	"RES-08": {unsealer, election},
	"RES-11": {probes, election},
	"RES-14": {dataClaim, unsealer},
}

// Fix returns the fix of a failed check: that of a promise that was violated in its trials, or else the parts of its
// usual fix that are not yet in place.
func (r Run) Fix(check, usual string) string {
	if fix := r.violationFix(check); fix != "" {
		return fix
	}
	if r.UnsealerFix != "" && slices.Contains(rehearsals, check) && r.stayedSealed() {
		return r.UnsealerFix
	}
	if steps[check] == nil || r.Traits.Product == "" {
		return usual
	}
	var parts []string
	for _, step := range steps[check] {
		if part := step(r, usual); part != "" {
			parts = append(parts, part)
		}
	}
	return cmp.Or(strings.Join(parts, " "),
		"The recommended settings are already in place. Read the stages, events and logs of the trial in report.html.")
}

// rehearsals fail if a pod is not unsealed after its restart. They report no faults, and precede all of them.
var rehearsals = []string{"REH-01", "REH-05", "REH-06"}

// violationFix returns the fix of the first violation of routing or re-unseal that explains the failure of a check.
func (r Run) violationFix(check string) string {
	aboutRecovery := strings.HasPrefix(check, "RES-") || strings.HasPrefix(check, "ACT-")
	for _, p := range r.Promises {
		for _, v := range p.Violations {
			inTrial := slices.ContainsFunc(r.Faults, func(f report.Fault) bool {
				return f.Check == check && f.Diagnosis != nil && v.At.After(f.InjectedAt) && v.At.Before(f.Diagnosis.End)
			})
			switch {
			case v.Advice == nil || v.Unjudged != "":
			case p.Name == report.Reunseal && slices.Contains(rehearsals, check),
				(p.Name == report.Reunseal || p.Name == report.Routing) && aboutRecovery && inTrial:
				return v.Advice.Fix
			}
		}
	}
	return ""
}

// stayedSealed reports whether a pod violated the re-unseal promise.
func (r Run) stayedSealed() bool {
	return slices.ContainsFunc(r.Promises, func(p report.Promise) bool { return p.Name == report.Reunseal && len(p.Violations) > 0 })
}

func always(text string) step { return func(Run, string) string { return text } }

func unless(inPlace bool, text string) string {
	if inPlace {
		return ""
	}
	return text
}

func usualWithoutFence(r Run, usual string) string { return unless(r.Traits.Fence, usual) }

func fence(r Run, _ string) string {
	return unless(r.Traits.Fence || r.Traits.ActiveLabel == "",
		"Run a sidecar or controller that corrects the active label of a failed pod.")
}

func activeRoute(r Run, _ string) string {
	return unless(r.Traits.ActiveRoute || r.Traits.ReadinessRoute,
		"Route clients through a Service that selects only the active pod.")
}

func selector(r Run, usual string) string {
	for _, e := range r.Events {
		if e.Kind == timeline.Selector {
			return promisecheck.SelectorFix(e)
		}
	}
	return usual
}

func zones(r Run, _ string) string {
	return unless(r.Traits.Zones >= 3, "Run one pod in each of three zones.")
}

func probes(r Run, _ string) string {
	probes, known := timeline.SettingOf(r.Events, timeline.SettingProbes)
	return unless(!known || probes != "", "Configure a liveness or readiness probe with a timeout.")
}

func dataClaim(r Run, _ string) string {
	claim, known := timeline.SettingOf(r.Events, timeline.SettingDataClaim)
	return unless(!known || claim != "", "Keep Vault's data on a PVC.")
}

func election(r Run, _ string) string {
	t := r.Traits
	switch {
	case t.Standalone:
		return ""
	case t.Lock().Life > 0:
		return fmt.Sprintf("A dead pod keeps its lock in %s for up to %s: shorten that time, or use Raft storage.",
			t.HAStorage, t.Lock().Life)
	case t.PerformanceMultiplier > 1:
		return fmt.Sprintf("Set performance_multiplier = 1 in the raft storage stanza; it is %d.", t.PerformanceMultiplier)
	case t.Multiplier() > 1:
		return "The run could not read raft's performance_multiplier: check that it is 1."
	}
	return ""
}

func unsealer(r Run, usual string) string {
	t := r.Traits
	switch {
	case t.Seal != "" && t.Seal != "shamir":
		return "Vault unseals itself with the seal " + t.Seal + ". Read its log for what delayed that, such as the key service."
	case r.UnsealerFix != "":
		return r.UnsealerFix
	case t.UnsealEvery > 0:
		return fmt.Sprintf("The unsealer (%s) runs at intervals of up to %s. Read the log of its Job after the restart, "+
			"and for a shorter outage use an unsealer that runs continuously.", t.Unsealer, t.UnsealEvery)
	case t.Unsealer != "":
		return fmt.Sprintf("Read the log of the unsealer (%s) from the time of the restart. It shows whether "+
			"the unsealer noticed the sealed pod, reached it, and had keys that Vault accepted.", t.Unsealer)
	}
	return usual
}

// rejoin is for the pod that was empty last.
func rejoin(r Run, usual string) string {
	for _, e := range slices.Backward(r.Events) {
		if e.Kind == timeline.Seal && e.Detail == timeline.NotInitialized {
			return cmp.Or(promisecheck.RejoinFix(r.Events, e.Subject), usual)
		}
	}
	return usual
}
