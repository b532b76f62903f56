package fault

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"

	"github.com/chaos-mesh/chaos-mesh/api/v1alpha1"
)

// undo undoes the journal entry ref of a dead run, and reports whether there was anything to undo. r provides the
// Kubernetes clients and the other capabilities.
type undo func(ctx context.Context, r *recovery, ref Ref) (undone bool, err error)

// errPostponed marks a failure to remove something harmless. Its journal entry stays open, and it stops no run.
var errPostponed = errors.New("the cleanup is postponed")

// undoers holds the undo of every kind that a journal may name.
var undoers = map[string]undo{}

// registerUndo registers the undo function of a journal kind. Call it in the file of the fault that uses the kind:
//
//	var _ = registerUndo(KindNode, powerOnNode)
func registerUndo(kind string, by undo) struct{} {
	if undoers[kind] != nil {
		panic("duplicate undo function for journal kind " + kind)
	}
	undoers[kind] = by
	return struct{}{}
}

// chaosKinds are the Chaos Mesh kinds that faults create and recovery looks for.
var chaosKinds = map[string]*v1alpha1.ChaosKind{}

// madeOf registers a Chaos Mesh kind that a fault creates. Recovery deletes such objects, which it finds through the
// journal or by their label.
func madeOf(kind string) struct{} {
	known := v1alpha1.AllKinds()[kind]
	if known == nil {
		panic("Chaos Mesh has no kind " + kind)
	}
	chaosKinds[kind] = known
	return registerUndo(kind, removeChaos)
}

// Most faults use one of these kinds.
var (
	_ = madeOf(v1alpha1.KindPodChaos)
	_ = madeOf(v1alpha1.KindNetworkChaos)
)

// No fault creates a TimeChaos, but the journal of an earlier release can name one.
var _ = registerUndo(v1alpha1.KindTimeChaos, removeChaos)

// Journal kinds of objects that a run creates for itself. Recovery finds them by label, so that a name in
// a file is not enough to delete a pod.
const (
	kindPod       = "Pod"
	kindNamespace = "Namespace"
)

var (
	_ = registerUndo(kindPod, leaveToSweep)
	_ = registerUndo(kindNamespace, leaveToSweep)
)

func leaveToSweep(context.Context, *recovery, Ref) (bool, error) { return false, nil }

// undo undoes one journal entry. A stripped object is gone, so that is logged as a warning and not retried.
func (r *recovery) undo(ctx context.Context, ref Ref) error {
	by := undoers[ref.Kind]
	if by == nil {
		return fmt.Errorf("unknown kind %s in the journal; known kinds: %s",
			ref.Kind, strings.Join(slices.Sorted(maps.Keys(undoers)), ", "))
	}
	undone, err := by(ctx, r, ref)
	if undone {
		r.removed(ref)
	}
	if errors.Is(err, errStripped) {
		r.done.Stripped = append(r.done.Stripped, ref.String())
		slog.Warn("replaced the pods affected by a fault, because Chaos Mesh did not undo it", "object", ref.String(), "why", err.Error())
		return nil
	}
	return err
}
