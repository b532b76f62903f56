package history

import (
	"slices"

	"github.com/vaultproof/vaultproof/pkg/timeline"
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
// according to events. A response that does not identify its pod may have come from any pod.
func WithoutOld(ops []Op, whose OldReads, events []timeline.Event) []Op {
	if whose == "" {
		return ops
	}
	roles := rolesIn(events)
	return slices.DeleteFunc(slices.Clone(ops), func(op Op) bool {
		reads := op.Outcome == OK && (op.Kind == Read || op.Kind == Use) || op.Denied && op.Kind == Use
		return reads && (whose != OfStandbys || !roles.active(op))
	})
}

// active reports whether the responding pod was active from the call until the response.
func (r roles) active(op Op) bool {
	before, known := r.last(op.Pod, op.Call)
	after, _ := r.last(op.Pod, op.Return)
	return known && before.Value == "active" && after.At.Equal(before.At)
}
