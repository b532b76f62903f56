package fault

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/util/retry"
)

// KindCordon is the journal kind of a node that was cordoned.
const KindCordon = "Cordon"

var _ = registerUndo(KindCordon, func(ctx context.Context, r *recovery, ref Ref) (bool, error) {
	return uncordon(ctx, r.client, ref, r.ofDeadRun)
})

// cordonAnnotation marks a node that a run cordoned; the value names the run.
const cordonAnnotation = "vaultproof.dev/cordon"

// cordon records the node in the journal, makes it unschedulable and annotates it with the run.
func (e *Env) cordon(ctx context.Context, ref Ref) error {
	if err := e.Journal.Begin(ref); err != nil {
		return err
	}
	err := retry.RetryOnConflict(retry.DefaultBackoff, func() error {
		node, err := e.Client.CoreV1().Nodes().Get(ctx, ref.Name, metav1.GetOptions{})
		if err != nil {
			return err
		}
		if node.Spec.Unschedulable {
			return fmt.Errorf("%w: another user or controller has just cordoned it", ErrUnavailable)
		}
		return setCordon(ctx, e.Client, node, runAnnotation(e.RunID))
	})
	if apierrors.IsForbidden(err) {
		err = fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	if err != nil {
		err = fmt.Errorf("cordoning node %s: %w", ref.Name, err)
		return errors.Join(err, e.release(context.WithoutCancel(ctx), ref)) // the patch may have been applied despite the error
	}
	return nil
}

// release uncordons the node and records that in the journal.
func (e *Env) release(ctx context.Context, ref Ref) error {
	if _, err := uncordon(ctx, e.Client, ref, ofRun); err != nil {
		return err
	}
	return e.Journal.Done(ref)
}

// uncordon makes a node schedulable if ours accepts its annotation, and reports whether it did. A node that an operator
// cordoned has no annotation and is not changed.
func uncordon(ctx context.Context, client kubernetes.Interface, ref Ref, ours annotationFilter) (undone bool, err error) {
	err = retry.RetryOnConflict(retry.DefaultBackoff, func() error {
		node, err := client.CoreV1().Nodes().Get(ctx, ref.Name, metav1.GetOptions{})
		if apierrors.IsNotFound(err) {
			return nil
		}
		if err != nil {
			return err
		}
		if !ours(ctx, node.Annotations[cordonAnnotation]) {
			return nil
		}
		err = setCordon(ctx, client, node, "")
		undone = err == nil
		return err
	})
	if err != nil {
		return false, fmt.Errorf("uncordoning node %s, which stays unschedulable until then: %w", ref.Name, err)
	}
	return undone, nil
}

// setCordon cordons the node, or uncordons it if mark is empty. It fails if the node has changed since it was read.
func setCordon(ctx context.Context, client kubernetes.Interface, node *corev1.Node, mark string) error {
	var annotation any // null removes it
	if mark != "" {
		annotation = mark
	}
	patch, err := json.Marshal(map[string]any{
		"metadata": map[string]any{
			"resourceVersion": node.ResourceVersion, "annotations": map[string]any{cordonAnnotation: annotation},
		},
		"spec": map[string]any{"unschedulable": mark != ""},
	})
	if err != nil {
		return fmt.Errorf("encoding the cordon of node %s: %w", node.Name, err)
	}
	_, err = client.CoreV1().Nodes().Patch(ctx, node.Name, types.MergePatchType, patch, metav1.PatchOptions{})
	return err
}
