package measure

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/record/history"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// Result records what clients observed during a load.
type Result struct {
	From, To time.Time
	// Outages lists the periods without service, in order. A period of more than a second in which no request
	// completed counts as an outage, even if the requests eventually succeeded.
	Outages []probe.Window
	// Operations summarizes the reads and writes through the Service, including their latency.
	Operations probe.Availability
	// Acknowledged is the number of writes that Vault acknowledged, and Lost lists those that were missing at
	// the end. If Stop could not read the final state, Acknowledged is 0, and Lost has only the proven losses.
	Acknowledged int
	Lost         []history.Loss
	// Injections lists the faults that were injected during the load.
	Injections []Injection
	// Promises has the results for routing, re-unseal, custody and writes during the load.
	Promises []report.Promise
}

// Injection describes an injected fault and its effect on clients.
type Injection struct {
	// Kind and Target identify the fault, such as pod-delete of vault-0.
	Kind, Target string
	// Active is the pod that was active before the fault.
	Active string
	// LeaderChanges counts how often a pod became active until Vault had recovered, even if it had been active before.
	LeaderChanges int
	// Sealed lists the pods that were sealed when the fault was undone. With auto-unseal, it includes those that did not
	// respond, because such a Vault does not start without its key.
	Sealed []string
	// At is when the fault was injected. Recovered is when Vault was healthy again.
	At, Recovered time.Time
	// Witness is the proof that the fault took effect.
	Witness fault.Witness
	// Outage is the sum of Outages. Its Length is 0 if there was none.
	Outage  probe.Window
	Outages []probe.Window
	// Operations summarizes the reads and writes since the injection.
	Operations probe.Availability
	// Phases are the milestones of the recovery, in milliseconds after At.
	Phases report.Phases
	// Lateness is the longest delay of the clients themselves, caused by a busy machine. The measurements may
	// be off by that much.
	Lateness time.Duration
	// Alerts is nil without Options.Prometheus.
	Alerts *report.Alerts
}

// Outage returns the longest outage. Its Length is 0 if there was none.
func (r Result) Outage() probe.Window { return probe.Longest(r.Outages) }

// String summarizes the result in one line.
func (r Result) String() string {
	var parts []string
	for _, i := range r.Injections {
		parts = append(parts, i.Kind+" of "+i.Target)
	}
	longest := outage(r.Outage())
	if len(r.Outages) > 1 {
		longest = fmt.Sprintf("%d outages, the longest: %s", len(r.Outages), longest)
	}
	parts = append(parts, longest, fmt.Sprintf("%d of %d operations failed, the others took %s at the median and %s at the 99th percentile",
		r.Operations.Total-r.Operations.OK, r.Operations.Total, round(r.Operations.P50), round(r.Operations.P99)))
	switch {
	case r.Acknowledged > 0:
		parts = append(parts, fmt.Sprintf("%d of %d acknowledged writes were lost", len(r.Lost), r.Acknowledged))
	case len(r.Lost) > 0:
		parts = append(parts, "acknowledged writes were lost")
	default:
		parts = append(parts, "it is unknown whether writes were lost")
	}
	if len(r.Lost) > 0 {
		parts = append(parts, "the first is "+r.Lost[0].String())
	}
	return strings.Join(parts, "; ")
}

// String summarizes the fault and its effect in one line.
func (i Injection) String() string {
	return fmt.Sprintf("%s of %s: %s; %d of %d operations failed", i.Kind, i.Target, outage(i.Outage), i.Operations.Total-i.Operations.OK, i.Operations.Total)
}

// podsIn returns the pods whose last seal state before a time is one of states.
func podsIn(events []timeline.Event, at time.Time, states ...string) []string {
	last := map[string]string{}
	for _, e := range events {
		if e.Kind == timeline.Seal && e.At.Before(at) {
			last[e.Subject] = e.Value
		}
	}
	maps.DeleteFunc(last, func(_, state string) bool { return !slices.Contains(states, state) })
	return slices.Sorted(maps.Keys(last))
}

func outage(w probe.Window) string {
	switch {
	case w.Length() == 0:
		return "no outage"
	case w.Open:
		return fmt.Sprintf("an outage of more than %s, which had not ended (%s)", round(w.Length()), w.FirstError)
	default:
		return fmt.Sprintf("an outage of %s (%s)", round(w.Length()), w.FirstError)
	}
}

func round(d time.Duration) time.Duration {
	if d < 100*time.Millisecond {
		return d.Round(100 * time.Microsecond)
	}
	return d.Round(time.Millisecond)
}

func (r *Result) measure(events []timeline.Event) {
	r.Outages = probe.Outages(events, r.From, r.To)
	r.Operations = probe.Measure(events, r.From, r.To)
}

// judge counts the acknowledged writes and finds those that are missing from the final state.
func (r *Result) judge(ops []history.Op, final history.Final) {
	for i := range ops {
		if ops[i].Outcome == history.OK && (ops[i].Kind == history.Write || ops[i].Kind == history.Append) {
			r.Acknowledged++
		}
	}
	r.Lost = history.Lost(ops, final)
}

// enough returns timeline.ErrTraffic if the load was too low to detect every outage.
func (r *Result) enough(rate float64) error {
	const floor = 0.9 // of the operations that were due
	length := r.To.Sub(r.From)
	if want := max(1, int(floor*rate*length.Seconds())); r.Operations.Total < want {
		return fmt.Errorf("%w: %d reads and writes in %s, want at least %d", timeline.ErrTraffic, r.Operations.Total, round(length), want)
	}
	return nil
}
