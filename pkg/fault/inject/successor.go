package inject

import (
	"cmp"
	"slices"
	"time"

	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

// LeadersAround returns the pod that was active when a fault was injected, and the last one that was elected afterward.
// active is the former, if the caller knows it. A pod that was only unreachable for a while has not been elected again.
func LeadersAround(events []timeline.Event, at time.Time, active string) (before, successor string) {
	before, elected := Elections(events, at, active)
	slices.Reverse(elected)
	return before, cmp.Or(elected...)
}

// Elections is [LeadersAround] with the winner of every election since the fault, in order.
func Elections(events []timeline.Event, at time.Time, active string) (before string, elected []string) {
	var leaders []string // the pods that have not reported the end of their leadership
	if active != "" {
		leaders = append(leaders, active)
	}
	for _, e := range timeline.OfKind(events, timeline.Leader) {
		injected := !e.At.Before(at)
		switch {
		case !injected && active != "":
		case e.Value == "standby" || e.Value == "sealed":
			leaders = slices.DeleteFunc(leaders, func(pod string) bool { return pod == e.Subject })
		case e.Value == "active" && !slices.Contains(leaders, e.Subject):
			leaders = append(leaders, e.Subject)
			if injected {
				elected = append(elected, e.Subject)
			}
		}
		if !injected && len(leaders) > 0 {
			before = leaders[len(leaders)-1]
		}
	}
	if active != "" {
		before = active
	}
	return before, elected
}

// MaxReelections is the number of trials up to which a check repeats its fault while only the faulted pod becomes active
// again. In a healthy Vault, that pod can win as often as any other.
const MaxReelections = 4
