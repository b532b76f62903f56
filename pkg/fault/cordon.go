package fault

import (
	"context"
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/util/retry"

	"github.com/vaultproof/vaultproof/pkg/fault/watchdog"
	"github.com/vaultproof/vaultproof/pkg/kube"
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
		patch := fmt.Appendf(nil, `{"metadata":{"resourceVersion":%q,"annotations":{%q:%q,%q:%q}},"spec":{"unschedulable":true}}`,
			node.ResourceVersion, cordonAnnotation, runAnnotation(e.RunID), heartbeatAnnotation, heartbeat(e.RunID))
		_, err = e.Client.CoreV1().Nodes().Patch(ctx, node.Name, types.MergePatchType, patch, asVaultproof)
		return err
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

// watchCordon makes a cordon end if the run is killed.
func (e *Env) watchCordon(ctx context.Context, ref Ref) watchedChange {
	change := watchdog.Change{
		Resource: "nodes", Name: ref.Name, Field: "unschedulable", Written: "true", Original: `"spec":{"unschedulable":null}`,
		Mark: cordonAnnotation, MarkValue: runAnnotation(e.RunID),
	}
	return e.watchChange(ctx, ref, change, func(ctx context.Context) error {
		patch := heartbeatPatch(e.RunID, change.Mark, change.MarkValue)
		_, err := e.Client.CoreV1().Nodes().Patch(ctx, ref.Name, types.JSONPatchType, patch, asVaultproof)
		return err
	})
}

// release uncordons the node and records that in the journal.
func (e *Env) release(ctx context.Context, ref Ref) error {
	_, err := uncordon(ctx, e.Client, ref, e.ofThisRun)
	return e.Journal.finish(ref, err)
}

// uncordon makes a node schedulable if ours accepts its annotation and no operator has cordoned it since, and reports
// whether it did.
func uncordon(ctx context.Context, client kubernetes.Interface, ref Ref, ours annotationFilter) (undone bool, err error) {
	undone, err = kube.Restore(ctx, client.CoreV1().Nodes(), ref.Name, cordonChange(ctx, ours))
	if err != nil {
		return false, fmt.Errorf("uncordoning node %s, which stays unschedulable until then: %w", ref.Name, err)
	}
	return undone, nil
}

func cordonChange(ctx context.Context, ours annotationFilter) kube.FieldChange[*corev1.Node] {
	return kube.FieldChange[*corev1.Node]{
		Field: []string{"spec", "unschedulable"}, Marks: []string{cordonAnnotation, heartbeatAnnotation},
		State: func(node *corev1.Node) kube.FieldState {
			switch {
			case !ours(ctx, node.Annotations[cordonAnnotation]):
				return kube.NotOurs
			case !node.Spec.Unschedulable:
				return kube.Reverted
			}
			return kube.Written
		},
		Undo:    func(node *corev1.Node) { node.Spec.Unschedulable = false },
		Command: func(node *corev1.Node) string { return kubectl("", "uncordon", node.Name) },
	}
}
