package promisecheck

import (
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

// suspension is a fault that makes a promise impossible. The Detail of its events names its pods, joined by commas.
type suspension struct {
	began timeline.Event
	// pods are the pods that it excuses. Without any, it excuses all of Vault.
	pods []string
}

func suspensionOf(e timeline.Event) suspension {
	return suspension{began: e, pods: strings.FieldsFunc(e.Detail, func(c rune) bool { return c == ',' })}
}

func (s suspension) excuses(pod string) bool { return len(s.pods) == 0 || slices.Contains(s.pods, pod) }

// resume ends the suspension that began with the same fault and pods.
func (r *replay) resume(e timeline.Event) {
	i := slices.IndexFunc(r.suspensions, func(s suspension) bool {
		return s.began.Value == e.Value && s.began.Detail == e.Detail
	})
	if i >= 0 {
		r.suspensions = slices.Delete(r.suspensions, i, i+1)
	}
}

// excused reports whether a fault suspends the promise for a pod.
func (r *replay) excused(pod string) bool {
	return slices.ContainsFunc(r.suspensions, func(s suspension) bool { return s.excuses(pod) })
}

// suspended reports whether a fault suspends the promise for all of Vault.
func (r *replay) suspended() bool {
	return slices.ContainsFunc(r.suspensions, func(s suspension) bool { return len(s.pods) == 0 })
}

// widenSuspensions suspends routing for the rest of a fault once a pod that cannot correct its label is active or
// receives clients. The label of a standby is already correct, so the other pods must still route clients.
func (r *replay) widenSuspensions() {
	affectsRouting := func(pod string) bool {
		routes := func(service string) bool { return slices.Contains(r.endpoints(service), pod) }
		return r.value(timeline.Leader, pod) == "active" || r.value(timeline.Label, pod) == "true" ||
			slices.ContainsFunc(r.subjects(timeline.Service, timeline.ActiveOnly), routes)
	}
	for i, s := range r.suspensions {
		if slices.ContainsFunc(s.pods, affectsRouting) {
			r.suspensions[i].pods = nil
		}
	}
}
