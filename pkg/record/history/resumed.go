package history

import (
	"math"
	"slices"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

// StepDownGrace is how long a frozen leader may still serve reads after it resumes. Vault reads without contacting the
// other servers, and relies on stepping down before they elect a successor. A frozen process cannot, so even a correct
// Vault serves old data until it checks its leader lease, which lasts 2.5 s by default.
const StepDownGrace = 3 * time.Second

// The kinds of the faults that freeze a pod. The kernel freezes a starved pod whenever it has used its CPU quota.
const stopped, starved = "process-stop", "starved-cpu"

// freeze is a period in which a pod was frozen, in history timestamps.
type freeze struct {
	kind, pod     string
	from, resumed int64
}

func freezesIn(events []timeline.Event) []freeze {
	var all []freeze
	latest := map[string]int{} // by the fault's detail, because faults can overlap
	for _, e := range timeline.OfKind(events, timeline.Fault) {
		kind, pod, _ := strings.Cut(e.Detail, " of ")
		i, began := latest[e.Detail]
		switch {
		case e.Value == "injected" && (kind == stopped || kind == starved):
			latest[e.Detail] = len(all)
			all = append(all, freeze{kind, pod, e.At.UnixNano(), math.MaxInt64})
		case e.Value == "recovered" && began:
			all[i].resumed = e.At.UnixNano()
		}
	}
	return all
}

// WithoutResumed removes the reads and lookups that a frozen pod may have served within StepDownGrace of resuming. A
// starved pod resumes again and again while its fault lasts.
func WithoutResumed(ops []Op, events []timeline.Event) []Op {
	freezes := freezesIn(events)
	if len(freezes) == 0 {
		return ops
	}
	roles := rolesIn(events)
	return slices.DeleteFunc(slices.Clone(ops), func(op Op) bool {
		return op.observes() && slices.ContainsFunc(freezes, func(f freeze) bool {
			if op.Return < f.from || op.Call-int64(StepDownGrace) > f.resumed {
				return false
			}
			// The end of a fault is recorded a moment after the process resumed.
			pod := roles.podOf(op)
			return pod == f.pod || pod == "" && (f.kind == starved || op.Return+int64(StepDownGrace) > f.resumed)
		})
	})
}
