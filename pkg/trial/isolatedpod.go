package trial

import (
	"time"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/record/history"
)

// Isolation is a period in which a pod could not forward requests, because it was partitioned from the other
// pods or frozen.
type Isolation struct {
	Pod string
	// From is when another pod became active. Until is when the pod could reach the others again. End is when
	// it may have legitimately become active again, or when the trial ended.
	From, Until, End time.Time
	// Resumed is when a frozen pod was running again; zero for other faults.
	Resumed time.Time
}

// Isolation returns the period from since to end for the pod that was active before the fault.
func (r Result) Isolation(since, end time.Time) Isolation {
	until := r.Ending
	if until.IsZero() {
		until = r.Undone
	}
	a := Isolation{Pod: r.Active, From: since, Until: until, End: end}
	if r.Kind == (&fault.ProcessStop{}).Kind() {
		a.Resumed = r.Undone
	}
	return a
}

// Own returns the successful operations that the pod served itself. evaluated is the number of operations
// that could have revealed this; 0 means that nothing is known.
//
// Vault names the pod that served a request only if enable_response_header_hostname is set, which is not
// the default. Own therefore also uses the requests that go directly to each pod: a pod that cannot forward
// requests must have served them itself. That does not hold for a request that was still pending at Until,
// which the pod may have forwarded afterward.
//
// A partitioned leader steps down before its successor is elected. A frozen one cannot, so Own omits its reads until
// [history.StepDownGrace] after it resumed.
func (a Isolation) Own(ops []probe.Operation) (own []history.Op, evaluated int) {
	for _, o := range ops {
		called, returned := time.Unix(0, o.Call), time.Unix(0, o.Return)
		if called.Before(a.From) || called.After(a.End) || o.Kind != history.Read && o.Kind != history.Write {
			continue
		}
		succeeded := o.Outcome == history.OK
		isolated := returned.Before(a.Until)
		// A pod that is elected again serves requests a moment before it is sampled as active.
		named := succeeded && o.Pod != "" && (isolated || returned.Before(a.End.Add(-probe.DetectionDelay)))
		direct := o.Route == a.Pod && called.Before(a.Until)
		if !named && !direct {
			continue
		}
		evaluated++
		resuming := o.Kind == history.Read && !isolated && called.Before(a.Resumed.Add(history.StepDownGrace))
		if succeeded && !resuming && (o.Pod == a.Pod || o.Pod == "" && isolated) {
			own = append(own, o.Op)
		}
	}
	return own, evaluated
}
