package snapshot

import (
	"cmp"
	"slices"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/objectstore"
)

// maxSkew is how far the clocks of two nodes may differ before the date of a snapshot counts
// as wrong.
const maxSkew = 5 * time.Minute

// dated is a snapshot in a store, and when it was taken.
type dated struct {
	objectstore.Object
	at     time.Time
	age    time.Duration
	future bool // it is dated in the future, so at and age are wrong
}

// date determines when each snapshot was taken and sorts them, oldest first. Future-dated snapshots come first: their
// age is unknown, so they must neither count as the newest nor outlive the others.
func date(store objectstore.Store, all []objectstore.Object) []dated {
	now := objectstore.Now(store)
	_, hasClock := store.(objectstore.Clock)
	out := make([]dated, 0, len(all))
	for _, o := range all {
		at, _, _ := taken(o.Name)
		// A name later than the creation time means that the node's clock was ahead. The reverse proves nothing,
		// because a copied snapshot is newer than its name.
		if hasClock && o.Created.Before(at) {
			at = o.Created
		}
		age := now.Sub(at)
		out = append(out, dated{Object: o, at: at, age: max(age, 0), future: age < -maxSkew})
	}
	slices.SortStableFunc(out, func(a, b dated) int {
		switch {
		case a.future == b.future:
			return cmp.Or(a.at.Compare(b.at), cmp.Compare(a.Name, b.Name))
		case a.future:
			return -1
		}
		return 1
	})
	return out
}
