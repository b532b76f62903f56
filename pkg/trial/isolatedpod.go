package trial

import (
	"time"

	"github.com/vaultproof/vaultproof/pkg/history"
	"github.com/vaultproof/vaultproof/pkg/probe"
)

// Isolation is a period in which a pod could not forward requests, because it was partitioned from the other
// pods or frozen.
type Isolation struct {
	Pod string
	// From is when another pod became active. Until is when the pod could reach the others again. End is when
	// it may have legitimately become active again, or when the trial ended.
	From, Until, End time.Time
}

// Isolation returns the period from since to end for the pod that was active before the fault.
func (r Result) Isolation(since, end time.Time) Isolation {
	until := r.Ending
	if until.IsZero() {
		until = r.Undone
	}
	return Isolation{Pod: r.Active, From: since, Until: until, End: end}
}

// Own returns the successful operations that the pod served itself. judged is the number of operations
// that could have revealed this; 0 means that nothing is known.
//
// Vault names the pod that served a request only if enable_response_header_hostname is set, which is not
// the default. Without it, Own uses the requests that go directly to each pod: a pod that cannot forward
// requests must have served them itself. That does not hold for a request that was still pending at Until,
// which the pod may have forwarded afterward.
func (a Isolation) Own(ops []probe.Operation) (own []history.Op, judged int) {
	var named, direct []history.Op
	answers, tries := 0, 0
	for _, o := range ops {
		called := time.Unix(0, o.Call)
		if called.Before(a.From) || called.After(a.End) {
			continue
		}
		good := o.Outcome == history.OK
		register := o.Kind == history.Read || o.Kind == history.Write
		if o.Route == probe.RouteService && register && good && o.Pod != "" {
			answers++
			if o.Pod == a.Pod {
				named = append(named, o.Op)
			}
		}
		if o.Route == a.Pod && called.Before(a.Until) {
			tries++
			if good && (o.Pod == a.Pod || o.Pod == "" && time.Unix(0, o.Return).Before(a.Until)) {
				direct = append(direct, o.Op)
			}
		}
	}
	if answers > 0 {
		return named, answers
	}
	return direct, tries
}
