package kube

import (
	"context"
	"maps"
	"reflect"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/util/retry"

	"github.com/vaultproof/vaultproof/pkg/base/owned"
	"github.com/vaultproof/vaultproof/pkg/base/shell"
)

// This file implements the rule of package owned for Kubernetes. The proof of ownership is the UID from the create
// request ([DeleteOwned]), or the marks that a run wrote on the object if that response is lost ([DeleteMarked]).

// Object is a typed or unstructured Kubernetes object.
type Object interface {
	metav1.Object
	runtime.Object
}

// Resource reads and deletes the objects of one kind. Every typed client, such as client.CoreV1().Pods(namespace),
// implements it. See also [Dynamic].
type Resource[T Object] interface {
	Get(ctx context.Context, name string, options metav1.GetOptions) (T, error)
	Delete(ctx context.Context, name string, options metav1.DeleteOptions) error
}

// Dynamic adapts a dynamic client.
func Dynamic(resource dynamic.ResourceInterface) Resource[*unstructured.Unstructured] {
	return dynamicResource{resource}
}

type dynamicResource struct{ client dynamic.ResourceInterface }

func (d dynamicResource) Get(ctx context.Context, name string, options metav1.GetOptions) (*unstructured.Unstructured, error) {
	return d.client.Get(ctx, name, options)
}

func (d dynamicResource) Delete(ctx context.Context, name string, options metav1.DeleteOptions) error {
	return d.client.Delete(ctx, name, options)
}

// A DeleteOption modifies a deletion.
type DeleteOption func(*deletion)

type deletion struct {
	request                    metav1.DeleteOptions
	evenIfChanged, sameVersion bool
}

// Propagation sets what happens to the object's dependents.
func Propagation(policy metav1.DeletionPropagation) DeleteOption {
	return func(d *deletion) { d.request.PropagationPolicy = &policy }
}

// GracePeriod overrides the object's termination grace period.
func GracePeriod(seconds int64) DeleteOption {
	return func(d *deletion) { d.request.GracePeriodSeconds = &seconds }
}

// EvenIfChanged deletes the object although another client has changed it. It is for objects that the user asked to
// remove, and for objects that harm Vault as long as they exist. Ownership must still be proven.
func EvenIfChanged(d *deletion) { d.evenIfChanged = true }

// SameVersion keeps the object after any write, also one by vaultproof. It is for locks.
func SameVersion(d *deletion) { d.sameVersion = true }

func newDeletion(options []DeleteOption) deletion {
	var d deletion
	for _, option := range options {
		option(&d)
	}
	return d
}

// DeleteOwned deletes the object that the caller created, or that it read and proved to be its own (see [Marks.Prove]).
// It returns an [owned.Kept] if the name now belongs to another object, or if an operator has changed the object. An
// object that no longer exists is not an error. The permission to get the object is optional.
func DeleteOwned[T Object](ctx context.Context, resource Resource[T], object T, options ...DeleteOption) error {
	d := newDeletion(options)
	return ignoreGone(retry.RetryOnConflict(retry.DefaultRetry, func() error {
		live, err := resource.Get(ctx, object.GetName(), metav1.GetOptions{})
		if apierrors.IsForbidden(err) || d.evenIfChanged && ignoreGone(err) != nil {
			return deleteUnread(ctx, resource, object, d)
		}
		if err != nil {
			return err
		}
		return deleteLive(ctx, resource, object, live, d)
	}))
}

// DeleteMarked is like [DeleteOwned] for a caller that knows only the name, because the run was killed or the response
// to its create request was lost. The object must have the marks. deleted is false if it does not exist.
func DeleteMarked[T Object](ctx context.Context, resource Resource[T], name string, marks Marks, options ...DeleteOption) (deleted bool, err error) {
	d := newDeletion(options)
	err = retry.RetryOnConflict(retry.DefaultRetry, func() error {
		live, err := resource.Get(ctx, name, metav1.GetOptions{})
		if err != nil {
			return err
		}
		if err := marks.Prove(live, options...); err != nil {
			return err
		}
		return deleteLive(ctx, resource, live, live, d)
	})
	return err == nil, ignoreGone(err)
}

// deleteLive deletes live, if it is the proven object. The preconditions reject a write that follows the comparison.
func deleteLive[T Object](ctx context.Context, resource Resource[T], proven, live T, d deletion) error {
	if reason := d.obstacle(proven, live); reason != "" {
		return Kept(live, reason)
	}
	if live.GetDeletionTimestamp() != nil && d.request.GracePeriodSeconds == nil {
		return nil // some versions of Kubernetes reject a second deletion of a namespace
	}
	uid, version := live.GetUID(), live.GetResourceVersion()
	d.request.Preconditions = &metav1.Preconditions{UID: &uid}
	if version != "" && (d.sameVersion || !d.evenIfChanged) {
		d.request.Preconditions.ResourceVersion = &version
	}
	return resource.Delete(ctx, live.GetName(), d.request)
}

// deleteUnread deletes an object that cannot be read. Only the API server can compare it with the proven one.
func deleteUnread[T Object](ctx context.Context, resource Resource[T], proven T, d deletion) error {
	d.evenIfChanged = true
	err := deleteLive(ctx, resource, proven, proven, d)
	if apierrors.IsConflict(err) {
		return Kept(proven, "another client has recreated or changed it")
	}
	return err
}

// obstacle returns the reason why live must be kept, or "".
func (d deletion) obstacle(proven, live Object) string {
	switch {
	case live.GetUID() != proven.GetUID():
		return "another client has recreated it"
	case d.sameVersion && live.GetResourceVersion() != proven.GetResourceVersion():
		return "another client has changed it"
	case d.evenIfChanged || live.GetDeletionTimestamp() != nil:
		return ""
	}
	if owner := controllerOf(live); owner != "" && owner != controllerOf(proven) {
		return "it now belongs to " + owner
	}
	return changedByOperator(live)
}

func ignoreGone(err error) error {
	if apierrors.IsNotFound(err) || meta.IsNoMatchError(err) {
		return nil
	}
	return err
}

// Marks are the labels and annotations that a run wrote on an object when it created it. An empty value matches any
// value. Include everything that is known, above all the run's ID.
type Marks struct {
	Labels, Annotations map[string]string
}

// ManagedMarks returns the mark of the objects that belong to no run, such as those of a deployment.
func ManagedMarks() Marks { return Marks{Labels: map[string]string{ManagedByLabel: ManagedBy}} }

// Prove returns an [owned.Kept] unless the object has the marks, and vaultproof wrote them. Marks can be copied, by an
// operator from a manifest or by a controller from a template.
func (m Marks) Prove(object Object, options ...DeleteOption) error {
	if len(m.Labels)+len(m.Annotations) == 0 {
		return Kept(object, "nothing shows that vaultproof created it")
	}
	if mark := missingMark(m.Labels, object.GetLabels()); mark != "" {
		return Kept(object, "it does not have the label "+mark)
	}
	if mark := missingMark(m.Annotations, object.GetAnnotations()); mark != "" {
		return Kept(object, "it does not have the annotation "+mark)
	}
	if newDeletion(options).evenIfChanged || object.GetDeletionTimestamp() != nil {
		return nil
	}
	if owner := controllerOf(object); owner != "" {
		return Kept(object, "it belongs to "+owner)
	}
	if reason := changedByOperator(object); reason != "" {
		return Kept(object, reason)
	}
	return nil
}

func missingMark(want, have map[string]string) string {
	for _, key := range slices.Sorted(maps.Keys(want)) {
		value, found := have[key]
		if !found || want[key] != "" && value != want[key] {
			return strings.TrimSuffix(key+"="+want[key], "=")
		}
	}
	return ""
}

// controllerOf names the object's controller, or returns "". That of a cluster-scoped object does not count, because
// multi-tenancy controllers make themselves the owner of every new namespace.
func controllerOf(object Object) string {
	owner := metav1.GetControllerOfNoCopy(object)
	if owner == nil || object.GetNamespace() == "" {
		return ""
	}
	return owner.Kind + " " + owner.Name
}

// Kept returns the error for an object that is not deleted, with the command that deletes it.
func Kept(object Object, reason string) *owned.Kept {
	kind, name := kindOf(object), object.GetName()
	command := "kubectl --context CONTEXT delete " + shell.Quote(strings.ToLower(kind.String())) + " " + shell.Quote(name)
	if namespace := object.GetNamespace(); namespace != "" {
		name, command = namespace+"/"+name, command+" --namespace "+shell.Quote(namespace)
	}
	return &owned.Kept{Object: kind.Kind + " " + name, Reason: reason, Command: command}
}

func kindOf(object Object) schema.GroupKind {
	kind := object.GetObjectKind().GroupVersionKind().GroupKind()
	if kind.Kind == "" { // typed clients clear the kind
		kind.Kind = reflect.TypeOf(object).Elem().Name()
	}
	return kind
}
