package promisecheck

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/vaultproof/vaultproof/pkg/base/english"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
)

const (
	// startupAllowance is how long an entrypoint may run before Vault listens. After that, the record cannot distinguish it
	// from a Vault that hangs, or that a script keeps restarting.
	startupAllowance = time.Minute
	// statusDelay is how long a container may take to appear in the record.
	statusDelay = 5 * time.Second
)

var (
	staysSealed  = report.Finding{Cause: "stays-sealed", Formerly: report.OtherCause, Legacy: true}
	failsToStart = report.Finding{Cause: "exits-before-unseal", Advice: &report.Advice{
		Rank: 2, Problem: "A restarted Vault exits before it is unsealed",
		Fix: "Read the error in the log of the previous container. With auto-unseal, check that a new pod can reach " +
			"the key service, and that its credentials are valid at once.",
	}}
	returnsEmpty = report.Finding{Cause: "returns-without-data", Advice: &report.Advice{
		Rank: 2, Problem: "A restarted pod has no data, and does not rejoin",
	}}
)

// recovery is what has happened to a pod since it was last unsealed.
type recovery struct {
	lapse *lapse
	// starts counts its new containers, and started is when the latest appeared, until Vault responds.
	starts  int
	started time.Time
	// crashed means that one of them ended, and listened that Vault responded.
	crashed, listened bool
	// stopping means that Vault sealed without a restart, as it does when it shuts down.
	stopping bool
}

// unsealing evaluates the re-unseal promise.
type unsealing struct {
	replay
	lapses     []*lapse
	recoveries map[string]*recovery
	// isNew has the pods that had no data when they first responded, until they are unsealed.
	isNew map[string]bool
	// wasUnsealed has the IDs of the containers in which Vault was unsealed.
	wasUnsealed map[string]bool
	// resumed has the end of the latest fault that prevented unsealing, by pod.
	resumed map[string]time.Time
	// began is the first observation of a container.
	began           time.Time
	starts, unseals int
}

// Reunseal evaluates that every started Vault process is unsealed within a bound. The time adds up over the restarts of
// a pod, because Vault may exit, or a liveness probe may restart it, sooner.
func Reunseal(events []timeline.Event) report.Promise {
	p, _ := reunseal(events)
	return p
}

// reunseal also reports whether the result depends on a pod that still has time to be unsealed.
func reunseal(events []timeline.Event) (_ report.Promise, pending bool) {
	u := &unsealing{
		promise: report.Reunseal, events: events,
		recoveries: map[string]*recovery{}, isNew: map[string]bool{}, wasUnsealed: map[string]bool{},
		resumed: map[string]time.Time{},
	}
	u.each(func(e timeline.Event, elapsed time.Duration) {
		for pod := range u.recoveries {
			u.count(pod, elapsed)
		}
		u.apply(e)
	})
	slices.SortFunc(u.lapses, func(a, b *lapse) int { return cmp.Or(a.from.Compare(b.from), cmp.Compare(a.subject, b.subject)) })
	for _, l := range u.lapses {
		u.explain(l)
	}
	p, unverified := u.result(u.lapses, timeline.BoundSealed, "REH-06")
	verifiable := u.value(timeline.Unverifiable, string(report.Reunseal)) == ""
	for _, pod := range slices.Sorted(maps.Keys(u.latest[timeline.Process])) {
		if u.value(timeline.Process, pod) != unreachable && u.value(timeline.Seal, pod) != "unsealed" {
			unverified = cmp.Or(unverified, "the run ended before pod "+pod+" was unsealed")
			pending = pending || verifiable && u.hasTime(pod)
		}
	}
	// Auto-unseal can finish between two samples, and a supervisor can restart Vault within its container.
	restarts := max(u.starts, u.unseals)
	if restarts == 0 {
		unverified = cmp.Or(unverified, "no Vault process was restarted")
	}
	held := fmt.Sprintf("Vault was unsealed within %.0fs after %s (bound %s)",
		math.Floor(p.LongestMS/1000)+1, english.Count(restarts, "restart"), u.bound(timeline.BoundSealed))
	return conclude(p, held, unverified), pending
}

// hasTime reports whether the bound of a pod that is not unsealed has yet to expire. A pod without a container has none.
func (u *unsealing) hasTime(pod string) bool {
	if !isContainer(u.latest[timeline.Process][pod]) || u.excused(pod) {
		return false
	}
	rec := u.recoveries[pod]
	return rec == nil || rec.lapse == nil || rec.lapse.unknown <= rec.lapse.bound && rec.lapse.undecided(u.events)
}

// standing defines the good state of a pod, and lists the exemptions.
func (u *unsealing) standing(pod string) standing {
	rec := u.recoveries[pod]
	seal := u.value(timeline.Seal, pod)
	process := u.latest[timeline.Process][pod]
	unresponsive := seal == unreachable || seal == ""
	switch {
	case u.excused(pod):
		return exempt // a fault prevents unsealing
	case u.outdated():
		return unobserved
	case seal == "unsealed":
		return good
	case u.isNew[pod]:
		return exempt // a new pod is receiving its data
	case process.Detail == timeline.Terminating, unresponsive && !isContainer(process):
		return exempt // the pod is being deleted, scheduled or initialized
	case !unresponsive, rec.crashed:
		return wrong
	case process.Detail == timeline.Exited:
		return exempt // the kubelet has yet to restart a Vault that had been unsealed
	case u.now.Sub(rec.started) < startupAllowance:
		return exempt // the entrypoint has yet to start Vault
	}
	return unobserved // for example, Vault does not respond while it loads its mounts
}

func isContainer(process timeline.Event) bool {
	return process.Value != "" && process.Value != unreachable
}

// count adds the time since the last event to the lapse of a pod.
func (u *unsealing) count(pod string, elapsed time.Duration) {
	rec := u.recoveries[pod]
	state := u.standing(pod)
	if state == good && elapsed > 0 {
		u.wasUnsealed[u.value(timeline.Process, pod)] = true
	}
	if state == good && elapsed > 0 || u.excused(pod) { // the events of one poll have the same time, in any order
		*rec = recovery{}
	}
	if state == good || state == exempt {
		return
	}
	if rec.lapse == nil {
		rec.lapse = &lapse{
			subject: "pod " + pod, from: u.now, bound: u.bound(timeline.BoundSealed), pod: pod, exits: map[string]int{},
		}
		u.lapses = append(u.lapses, rec.lapse)
	}
	l := rec.lapse
	switch {
	case state == unobserved, l.length > l.bound: // keep the state in which the bound expired
	case u.latest[timeline.Seal][pod].Detail == timeline.NotInitialized:
		l.what, l.finding = l.subject+" returned without its data and stayed sealed", returnsEmpty
	case rec.crashed && !rec.listened:
		l.what, l.finding = "Vault in "+l.subject+" kept exiting before it was unsealed", failsToStart
	default:
		l.what, l.finding = l.subject+" stayed sealed", staysSealed
	}
	l.extend(&u.replay, state, elapsed)
}

func (u *unsealing) apply(e timeline.Event) {
	if u.concerns(e, timeline.Resumed) {
		for pod, rec := range u.recoveries {
			if suspensionOf(e).excuses(pod) {
				u.resumed[pod], rec.started = e.At, e.At
			}
		}
	}
	if e.Kind == timeline.Exit && !u.wasUnsealed[e.Detail] {
		if rec := u.recoveries[e.Subject]; rec != nil && rec.lapse != nil {
			rec.lapse.exits[e.Value]++
		}
	}
	if e.Kind != timeline.Process && e.Kind != timeline.Seal {
		return
	}
	if u.recoveries[e.Subject] == nil {
		u.recoveries[e.Subject] = &recovery{}
	}
	if e.Kind == timeline.Process {
		u.applyProcess(e, u.recoveries[e.Subject])
	} else {
		u.applySeal(e, u.recoveries[e.Subject])
	}
}

func (u *unsealing) applyProcess(e timeline.Event, rec *recovery) {
	u.began = cmp.Or(u.began, e.At)
	if !isContainer(e) || e.Detail == timeline.Terminating {
		rec.starts = 0 // a container that ends with its pod has not crashed
		return
	}
	if e.Value != u.value(timeline.Process, e.Subject) && e.At.After(u.began) {
		u.starts++
		rec.started = e.At
		if e.At.Sub(u.resumed[e.Subject]) > statusDelay { // otherwise the fault may end this container
			rec.starts++
		}
	}
	if rec.starts > 1 || rec.starts == 1 && e.Detail == timeline.Exited {
		rec.crashed = true
	}
}

func (u *unsealing) applySeal(e timeline.Event, rec *recovery) {
	before := u.value(timeline.Seal, e.Subject)
	_, responded := u.isNew[e.Subject]
	if e.Value == "unsealed" || e.Value == "sealed" && !responded {
		u.isNew[e.Subject] = e.Detail == timeline.NotInitialized
	}
	switch {
	case e.Value == before:
	case e.Value == "sealed":
		rec.listened = true
		rec.started = time.Time{}
		rec.stopping = before == "unsealed"
	case e.Value == "unsealed" && before == "sealed":
		u.unseals++
	case rec.stopping:
		*rec = recovery{started: rec.started}
	}
}
