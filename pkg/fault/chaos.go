package fault

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"time"

	"github.com/chaos-mesh/chaos-mesh/api/v1alpha1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/wait"
	ctrl "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/vaultproof/vaultproof/pkg/base/owned"
	"github.com/vaultproof/vaultproof/pkg/kube"
)

// daemonLabel selects the pods of Chaos Mesh's daemon, in any namespace.
const daemonLabel = "app.kubernetes.io/component=chaos-daemon"

// stripAfter is how long Chaos Mesh may take to undo a fault after its object is deleted. That was measured at half a
// second, and at a large part of a minute on an overloaded machine.
var stripAfter = time.Minute

// chaosObject is the Chaos Mesh object that implements a fault.
type chaosObject struct {
	env    *Env
	object ctrl.Object
	ref    Ref
}

func (e *Env) objectMeta(action, target string) metav1.ObjectMeta {
	return metav1.ObjectMeta{
		Name:      fmt.Sprintf("vaultproof-%s-%s-%d", action, target, time.Now().UnixMilli()),
		Namespace: e.Namespace,
		Labels:    e.labels(),
	}
}

// create journals the object, then creates it.
func (e *Env) create(ctx context.Context, object ctrl.Object) (*chaosObject, error) {
	gvk, err := e.Chaos.GroupVersionKindFor(object)
	if err != nil {
		return nil, fmt.Errorf("determining the Chaos Mesh kind of %T: %w", object, err)
	}
	ref := Ref{Kind: gvk.Kind, Namespace: object.GetNamespace(), Name: object.GetName()}
	if err := e.recordChaos(ctx, object); err != nil {
		return nil, err
	}
	if err := e.Journal.Begin(ref); err != nil {
		return nil, err
	}
	created := &chaosObject{env: e, object: object, ref: ref}
	if err := e.Chaos.Create(ctx, object); err != nil {
		if meta.IsNoMatchError(err) || apierrors.IsNotFound(err) {
			missingCRD := fmt.Errorf("%w: the cluster has no %s CRD; install Chaos Mesh", ErrUnavailable, gvk.Kind)
			return nil, errors.Join(missingCRD, created.done())
		}
		// The object may have been created even though the response was lost.
		return nil, errors.Join(fmt.Errorf("creating %s: %w", ref, err), created.removeIfCreated(context.WithoutCancel(ctx)))
	}
	return created, nil
}

// removeIfCreated undoes a create request that failed. An object of that name may be another client's.
func (o *chaosObject) removeIfCreated(ctx context.Context) error {
	err := o.env.refresh(ctx, o.object)
	if apierrors.IsNotFound(err) {
		return o.done()
	}
	if err == nil {
		err = runMarks(o.env.RunID).Prove(o.object, kube.EvenIfChanged)
	}
	if err != nil {
		return o.undone(err)
	}
	return o.Recover(ctx)
}

// done records in the journal that the object was deleted.
func (o *chaosObject) done() error { return o.env.Journal.Done(o.ref) }

// Recover deletes the object and waits until it is gone, which is when Chaos
// Mesh has undone the fault.
func (o *chaosObject) Recover(ctx context.Context) error {
	return o.undone(o.env.remove(ctx, o.object, o.ref))
}

// undone marks the object as done in the journal, unless err means that undoing it failed.
func (o *chaosObject) undone(err error) error {
	err = owned.Warn(err) // the name belongs to another client's object
	if err != nil && !errors.Is(err, errStripped) {
		return err
	}
	return errors.Join(err, o.done())
}

// remove deletes an object that this run created or that recovery proved to be a run's, and waits until it is gone.
// It removes a stuck object by force.
func (e *Env) remove(ctx context.Context, object ctrl.Object, ref Ref) error {
	stuck, err := e.deleteAndWait(ctx, object, ref)
	if stuck {
		return e.forceRemove(ctx, object, ref)
	}
	return err
}

// deleteAndWait deletes object and waits until it is gone. The object is stuck if it still exists after stripAfter.
func (e *Env) deleteAndWait(ctx context.Context, object ctrl.Object, ref Ref) (stuck bool, err error) {
	// A label or an annotation of another client must not prolong the fault.
	if err := kube.DeleteOwned(ctx, resourceOf(e.Chaos, object), object, kube.EvenIfChanged); err != nil {
		return false, fmt.Errorf("deleting %s: %w", ref, err)
	}
	var last error
	gone := func(ctx context.Context) (bool, error) {
		last = e.refresh(ctx, object)
		if last == nil {
			e.replaceStuck(ctx, object)
		}
		return apierrors.IsNotFound(last), nil // retry other errors until the deadline
	}
	limited, cancel := context.WithTimeout(ctx, stripAfter)
	defer cancel()
	if wait.PollUntilContextCancel(limited, pollEvery, true, gone) == nil {
		return false, nil
	}
	if err := ctx.Err(); err != nil {
		return false, fmt.Errorf("waiting for %s to be deleted: %w", ref, err)
	}
	// Read it again: a stale result from before an API server outage must not cause a pod to be replaced.
	if deleted, _ := gone(ctx); deleted {
		return false, nil
	}
	if last != nil {
		return false, fmt.Errorf("cannot confirm that %s was deleted: %w", ref, last)
	}
	return true, nil
}

// refresh reads object again. If its name now belongs to another object, the error is NotFound.
func (e *Env) refresh(ctx context.Context, object ctrl.Object) error {
	live, err := resourceOf(e.Chaos, object).Get(ctx, object.GetName(), metav1.GetOptions{})
	if err != nil {
		return err
	}
	if object.GetUID() != "" && live.GetUID() != object.GetUID() {
		return apierrors.NewNotFound(schema.GroupResource{}, object.GetName())
	}
	reflect.ValueOf(object).Elem().Set(reflect.ValueOf(live).Elem())
	return nil
}

// forceRemove replaces the pods that still have a fault which Chaos Mesh did not undo, removes the object's finalizers
// and returns errStripped. If a pod cannot be replaced, it keeps the object, so that Chaos Mesh can undo the fault once
// it works again.
func (e *Env) forceRemove(ctx context.Context, object ctrl.Object, ref Ref) error {
	pods, err := e.replaceAffected(ctx, object)
	if err != nil {
		return fmt.Errorf("%s is still in effect, because Chaos Mesh did not undo it within %s: %w; "+
			"make sure that Chaos Mesh is running, or delete the pod manually", ref, stripAfter, err)
	}
	patch := ctrl.RawPatch("application/merge-patch+json", fmt.Appendf(nil, `{"metadata":{"uid":%q,"finalizers":null}}`, object.GetUID()))
	if err := e.Chaos.Patch(ctx, object, patch); apierrors.IsNotFound(err) {
		return nil // Chaos Mesh has undone it in the meantime
	} else if err != nil {
		return fmt.Errorf("%s is stuck in deletion, and its finalizers cannot be removed: %w", ref, err)
	}
	return fmt.Errorf("%w from %s, which Chaos Mesh did not undo within %s; the affected pods were replaced: %v",
		errStripped, ref, stripAfter, pods)
}

// errNoDaemon means that Chaos Mesh has no daemon on a node.
var errNoDaemon = errors.New("no ready pod")

// NeedsChaosMesh reports whether a fault was not injected because Chaos Mesh is not available.
func NeedsChaosMesh(err error) bool { return errors.Is(err, errNoDaemon) }

// ChaosMeshOn returns an error unless Chaos Mesh can inject faults on all of these nodes.
func (e *Env) ChaosMeshOn(ctx context.Context, nodes ...string) error {
	for _, node := range nodes {
		if _, err := e.daemonPod(ctx, node); err != nil {
			return err
		}
	}
	return nil
}

func (e *Env) daemonPod(ctx context.Context, node string) (*corev1.Pod, error) {
	if e.WithoutChaosMesh {
		return nil, fmt.Errorf("%w: %w of Chaos Mesh is available", ErrUnavailable, errNoDaemon)
	}
	list, err := e.Client.CoreV1().Pods("").List(ctx, metav1.ListOptions{
		LabelSelector: daemonLabel, FieldSelector: "spec.nodeName=" + node,
	})
	if err != nil {
		return nil, fmt.Errorf("finding the Chaos Mesh daemon on node %s: %w", node, err)
	}
	for i := range list.Items {
		if kube.HasCondition(&list.Items[i], corev1.PodReady) {
			warnIfOutdated(&list.Items[i])
			return &list.Items[i], nil
		}
	}
	return nil, fmt.Errorf("%w: %w labeled %s on node %s; install Chaos Mesh and make its daemon tolerate the node's taints",
		ErrUnavailable, errNoDaemon, daemonLabel, node)
}

// diagnostics returns the problems that Chaos Mesh reports for the object, as a suffix for error messages. It is never
// a witness.
func (o *chaosObject) diagnostics(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
	defer cancel()
	if err := o.env.refresh(ctx, o.object); err != nil {
		return fmt.Sprintf("; %s cannot be read: %v", o.ref, err)
	}
	inner, ok := o.object.(v1alpha1.InnerObject)
	if !ok {
		return ""
	}
	status := inner.GetStatus()
	if failures := chaosFailures(status); failures != "" {
		return fmt.Sprintf("; Chaos Mesh reports for %s: %s", o.ref, failures)
	}
	if len(status.Conditions) == 0 {
		return fmt.Sprintf("; Chaos Mesh has not processed %s yet: is its controller running?", o.ref)
	}
	for _, c := range status.Conditions {
		if c.Type == v1alpha1.ConditionAllInjected && c.Status != corev1.ConditionTrue {
			return fmt.Sprintf("; Chaos Mesh has not injected %s: "+
				"check its controller's log, the only place that shows a webhook rejecting updates", o.ref)
		}
	}
	return ""
}

// chaosFailures joins the distinct failures in the records of a chaos object.
func chaosFailures(status *v1alpha1.ChaosStatus) string {
	var messages []string
	seen := map[string]bool{}
	for _, record := range status.Experiment.Records {
		for _, event := range record.Events {
			if event.Type == v1alpha1.TypeFailed && event.Message != "" && !seen[event.Message] {
				seen[event.Message] = true
				messages = append(messages, fmt.Sprintf("%s of %s failed: %s", event.Operation, record.Id, event.Message))
			}
		}
	}
	return strings.Join(messages, "; ")
}

func podSelector(namespace string, pods []string) v1alpha1.PodSelector {
	return v1alpha1.PodSelector{
		Mode:     v1alpha1.AllMode,
		Selector: v1alpha1.PodSelectorSpec{Pods: map[string][]string{namespace: pods}},
	}
}

// shortID returns a container ID without its runtime prefix, abbreviated as in command-line tools.
func shortID(id string) string {
	if _, rest, ok := strings.Cut(id, "://"); ok {
		id = rest
	}
	return id[:min(len(id), 12)]
}
