package history

import (
	"math"
	"slices"
	"time"

	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

// OldReads specifies which pods may, by design, serve reads that lag behind the last write.
type OldReads string

// The values of OldReads.
const (
	// OfStandbys: standbys serve reads themselves, as in Vault Enterprise and OpenBao.
	OfStandbys OldReads = "standbys"
	// OfAll: the entire cluster replicates another one, as a performance secondary does.
	OfAll OldReads = "all"
)

// WithoutOld removes the responses that may be stale by design, so that the rest can be evaluated. These are reads, and
// uses of tokens and leases. With OfStandbys, it keeps the responses of a pod that reported itself active throughout,
// according to events. A response that does not identify its pod may have come from any pod, unless the request went
// directly to the active pod.
func WithoutOld(ops []Op, whose OldReads, events []timeline.Event) []Op {
	return WithoutUnsettled(ops, whose, events, math.MaxInt64)
}

// CatchUp is how long the standbys of a healthy cluster may lag behind the active pod.
const CatchUp = 2 * time.Second

// WithoutUnsettled is like WithoutOld, but also keeps the settled lookups of any pod. The last lookup of a token or
// lease is settled if it was called after loadEnd, when the cluster was healthy, and at least CatchUp after the issue
// or revocation.
func WithoutUnsettled(ops []Op, whose OldReads, events []timeline.Event, loadEnd int64) []Op {
	if whose == "" {
		return ops
	}
	settled := map[string]int64{} // time of the call, by grant
	for _, g := range grants(ops) {
		last := g[len(g)-1]
		recent := func(op *Op) bool { return op.Kind != Use && last.Call-op.Return < int64(CatchUp) }
		if last.Call > loadEnd && !slices.ContainsFunc(g, recent) {
			settled[last.Key] = last.Call
		}
	}
	roles := rolesIn(events)
	return slices.DeleteFunc(slices.Clone(ops), func(op Op) bool {
		if call, ok := settled[op.Key]; ok && call == op.Call {
			return false
		}
		return op.observes() && (whose != OfStandbys || !roles.active(op))
	})
}

// active reports whether the responding pod was active from the call until the response.
func (r roles) active(op Op) bool {
	pod := r.podOf(op)
	if pod == "" {
		pod = r.only(op.Return)
	}
	before, known := r.last(pod, op.Call)
	after, _ := r.last(pod, op.Return)
	return known && before.Value == "active" && after.At.Equal(before.At)
}

// PodGone is the detail of the state of a pod that was deleted.
const PodGone = "the pod is gone"

// only returns the only pod that existed at a history timestamp, or "" if there were several.
func (r roles) only(ns int64) string {
	only := ""
	for pod := range r {
		if e, known := r.last(pod, ns); !known || e.Detail == PodGone {
			continue
		}
		if only != "" {
			return ""
		}
		only = pod
	}
	return only
}
