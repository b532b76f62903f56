package kube

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/strategicpatch"
	"k8s.io/client-go/util/retry"
)

// Editable reads and changes the objects of one kind. Every typed client implements it.
type Editable[T Object] interface {
	Get(ctx context.Context, name string, options metav1.GetOptions) (T, error)
	Update(ctx context.Context, object T, options metav1.UpdateOptions) (T, error)
	Patch(ctx context.Context, name string, kind types.PatchType, data []byte, options metav1.PatchOptions,
		subresources ...string) (T, error)
}

// FieldState describes the current value of a field that vaultproof changed.
type FieldState int

const (
	// NotOurs means that the object does not have the change, or has that of another run.
	NotOurs FieldState = iota
	// Written means that the field has the value that vaultproof wrote.
	Written
	// Signed is like Written, for a value that names the run and so proves who wrote it.
	Signed
	// Reverted means that another client has restored the original value.
	Reverted
	// Edited means that another client has written a different value.
	Edited
)

// FieldChange describes how vaultproof changed one field of an object that it did not create.
type FieldChange[T Object] struct {
	// Field is the path of the field, such as spec, unschedulable.
	Field []string
	// Marks lists the annotations that the same request added.
	Marks []string
	// State compares the field with the value that vaultproof wrote.
	State func(T) FieldState
	// Undo sets the original value.
	Undo func(T)
	// Command returns the shell command with which an operator can undo the change.
	Command func(T) string
	// ByUpdate uses the verb update instead of patch.
	ByUpdate bool
}

// Restore undoes a change if the field still has the value that vaultproof wrote, and no other client has written it
// since. Otherwise it leaves the field, and returns an *owned.Kept unless the change is already undone. In either case
// it removes the marks, so that no later recovery acts on them. A concurrent change repeats the comparison.
func Restore[T Object](ctx context.Context, objects Editable[T], name string, change FieldChange[T]) (restored bool, err error) {
	var kept error
	err = retry.RetryOnConflict(retry.DefaultBackoff, func() error {
		restored, kept = false, nil
		live, err := objects.Get(ctx, name, metav1.GetOptions{})
		if err != nil {
			return err
		}
		state := change.State(live)
		if state == NotOurs {
			return nil
		}
		wanted := live.DeepCopyObject().(T)
		reason := change.conflict(live, state)
		if reason != "" {
			k := Kept(live, reason)
			k.Command = change.Command(live)
			kept = k
		} else if state != Reverted {
			change.Undo(wanted)
			restored = true
		}
		if !restored && len(change.Marks) == 0 {
			return nil
		}
		for _, mark := range change.Marks {
			delete(wanted.GetAnnotations(), mark)
		}
		return change.write(ctx, objects, live, wanted)
	})
	if apierrors.IsNotFound(err) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	return restored, kept
}

// InEffect reports whether the object has the change, so that [Restore] would undo it.
func (c FieldChange[T]) InEffect(live T) bool {
	state := c.State(live)
	return (state == Written || state == Signed) && c.conflict(live, state) == ""
}

// conflict returns why the field must not be restored, or "".
func (c FieldChange[T]) conflict(live T, state FieldState) string {
	field := c.Field[len(c.Field)-1]
	if state == Edited {
		return fmt.Sprintf("another client has changed %q since the run did", field)
	}
	// The value does not show that an operator wrote it again, as in `kubectl uncordon` followed by `kubectl cordon`.
	// The API server then records another manager. Earlier releases used the program's name, which also manages the marks.
	ours := []string{FieldManager}
	for _, mark := range c.Marks {
		ours = append(ours, ManagersOf(live, "f:metadata", "f:annotations", "f:"+mark)...)
	}
	var path []string
	for _, name := range c.Field {
		path = append(path, "f:"+name)
	}
	writers := ManagersOf(live, path...)
	if state != Written || len(writers) == 0 || slices.ContainsFunc(writers, func(w string) bool { return slices.Contains(ours, w) }) {
		return ""
	}
	return fmt.Sprintf("%s has set %q since the run did", writers[0], field)
}

// write changes live to wanted. It fails with a conflict if the object has changed since it was read.
func (c FieldChange[T]) write(ctx context.Context, objects Editable[T], live, wanted T) error {
	if c.ByUpdate {
		_, err := objects.Update(ctx, wanted, metav1.UpdateOptions{FieldManager: FieldManager})
		return err
	}
	live.SetUID("") // so that the patch contains both as preconditions
	live.SetResourceVersion("")
	from, err := json.Marshal(live)
	if err != nil {
		return err
	}
	to, err := json.Marshal(wanted)
	if err != nil {
		return err
	}
	patch, err := strategicpatch.CreateTwoWayMergePatch(from, to, wanted)
	if err != nil {
		return err
	}
	_, err = objects.Patch(ctx, live.GetName(), types.StrategicMergePatchType, patch, metav1.PatchOptions{FieldManager: FieldManager})
	return err
}
