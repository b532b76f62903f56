package kube

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/client-go/dynamic"
)

// merged lists the kinds that other clients partly write, each with the reason. Their extra fields are kept. All
// other managed objects must match exactly, because an added field can defeat a setting just as a changed one can.
var merged = map[string]string{
	"CustomResourceDefinition":       "conversion and its CA are filled in by controllers",
	"MutatingWebhookConfiguration":   "clouds add selectors that keep webhooks off their own namespaces",
	"ValidatingWebhookConfiguration": "as above",
	"PersistentVolumeClaim":          "the volume is filled in when it is bound",
	"PersistentVolume":               "the claim is filled in when it is bound",
	"Job":                            "the selector is filled in when it is made",
}

// kept lists the kinds that are never recreated, because that would delete their data.
var kept = []string{"Namespace", "CustomResourceDefinition", "PersistentVolumeClaim", "PersistentVolume"}

// Plan returns the changes that Apply would make, without making them. It uses server-side dry runs, so that
// defaulted fields do not appear as differences.
func (c *Client) Plan(ctx context.Context, objects Objects) (Changes, error) {
	var changes Changes
	for _, object := range objects.Sorted() {
		var change Change
		err := retryOnConflict(func() (err error) {
			change, err = c.plan(ctx, object)
			return err
		})
		if err != nil {
			return nil, fmt.Errorf("comparing %s with the cluster: %w", String(object), err)
		}
		changes = append(changes, change)
	}
	return changes, nil
}

func (c *Client) plan(ctx context.Context, object *unstructured.Unstructured) (Change, error) {
	change := Change{Action: Create, Object: object, next: object}
	resource, err := c.resource(object)
	if meta.IsNoMatchError(err) { // its CRD is also planned and is applied first
		return change, nil
	}
	if err != nil {
		return change, err
	}
	sum, err := sign(object)
	if err != nil {
		return change, err
	}
	live, err := resource.Get(ctx, object.GetName(), metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err):
		return change, nil
	case err != nil:
		return change, err
	case !Managed(live):
		return change, ErrForeign
	case live.GetDeletionTimestamp() != nil:
		change.live = live // applyChange waits for its deletion
		return change, nil
	case sum != "" && live.GetAnnotations()[checksumAnnotation] == sum:
		change.Action = Keep
		return change, nil
	case sum != "": // too large for a dry run or a diff
		change.Action = Update
		return change, nil
	}
	change.live, change.next = live, successor(live, object)
	if headlessNeedsIP(live, object) {
		return c.planRecreate(ctx, resource, change, errWithoutAddress)
	}
	would, err := c.write(ctx, resource, change, metav1.DryRunAll)
	switch {
	case dryRunUnsupported(err):
		change.Action = Update
		return change, nil
	case apierrors.IsInvalid(err) && !slices.Contains(kept, object.GetKind()):
		return c.planRecreate(ctx, resource, change, err)
	case err != nil:
		return change, err
	}
	change.Fields = differences(object.GetKind(), withoutServerFields(live), withoutServerFields(would))
	change.Action = Keep
	if len(change.Fields) > 0 {
		change.Action = Update
	}
	return change, nil
}

var errWithoutAddress = apierrors.NewInvalid(schema.GroupKind{Kind: "Service"}, "", field.ErrorList{
	field.Forbidden(field.NewPath("spec", "clusterIP"), "a headless Service cannot be assigned a cluster IP"),
})

// headlessNeedsIP reports whether a headless Service should have a cluster IP. The API server keeps the live value
// if clusterIP is omitted, so an update would have no effect.
func headlessNeedsIP(live, wanted *unstructured.Unstructured) bool {
	is, _, _ := unstructured.NestedString(live.Object, "spec", "clusterIP")
	kind, _, _ := unstructured.NestedString(wanted.Object, "spec", "type")
	_, given, _ := unstructured.NestedString(wanted.Object, "spec", "clusterIP")
	return wanted.GetKind() == "Service" && is == corev1.ClusterIPNone && !given && kind != string(corev1.ServiceTypeExternalName)
}

// dryRunUnsupported reports whether a webhook rejected a dry run.
func dryRunUnsupported(err error) bool {
	return apierrors.IsBadRequest(err) && strings.Contains(err.Error(), "dry run")
}

// write updates an object in place, optionally as a dry run.
func (c *Client) write(ctx context.Context, resource dynamic.ResourceInterface, change Change, dryRun ...string) (*unstructured.Unstructured, error) {
	if _, others := merged[change.Object.GetKind()]; others {
		return resource.Apply(ctx, change.Object.GetName(), change.Object, metav1.ApplyOptions{FieldManager: FieldManager, Force: true, DryRun: dryRun})
	}
	return resource.Update(ctx, change.next, metav1.UpdateOptions{FieldManager: FieldManager, DryRun: dryRun})
}

// planRecreate plans the change for an object that cannot be updated in place. It first checks with a dry run under
// another name that the API server accepts the new object, so that a deleted object can always be recreated.
func (c *Client) planRecreate(ctx context.Context, resource dynamic.ResourceInterface, change Change, refusal error) (Change, error) {
	change.next = change.Object
	trial := change.next.DeepCopy()
	trial.SetName("vaultproof-dry-run")
	would, err := resource.Create(ctx, trial, metav1.CreateOptions{FieldManager: FieldManager, DryRun: []string{metav1.DryRunAll}})
	if err != nil {
		return change, refusal
	}
	change.Action, change.Because = Remake, reason(refusal)
	for _, field := range differences(change.Object.GetKind(), withoutServerFields(change.live), withoutServerFields(would)) {
		if !strings.HasPrefix(field.Path, "metadata.") { // other clients' metadata is preserved
			change.Fields = append(change.Fields, field)
		}
	}
	return change, nil
}

// reason returns the API server's reason for rejecting a change, without the values that it quotes.
func reason(refusal error) string {
	var status apierrors.APIStatus
	if !errors.As(refusal, &status) || status.Status().Details == nil || len(status.Status().Details.Causes) == 0 {
		return "the API server rejects the update"
	}
	var causes []string
	for _, cause := range status.Status().Details.Causes {
		last := cause.Message[strings.LastIndex(cause.Message, ": ")+1:]
		causes = append(causes, cause.Field+": "+strings.TrimSpace(last))
	}
	return strings.Join(causes, "; ")
}

// Action is the operation that Apply performs on an object.
type Action string

// The actions.
const (
	// Keep leaves an up-to-date object unchanged.
	Keep Action = "keep"
	// Create creates a missing object.
	Create Action = "create"
	// Update updates an object in place.
	Update Action = "change"
	// Remake deletes and recreates an object that cannot be updated in place. Its dependents, such as the pods and
	// volumes of a StatefulSet, are kept.
	Remake Action = "make anew"
)

// Change describes the action that Apply takes for one object, and the reason.
type Change struct {
	Action Action
	// Object is the desired object.
	Object *unstructured.Unstructured
	// Fields lists the differences between the live and the desired object.
	Fields []Field
	// Because is the API server's reason for rejecting an in-place update. It is set for Remake.
	Because string

	// live is the object in the cluster, and next is its replacement.
	live, next *unstructured.Unstructured
}

// String describes the action and the object, followed by one line per field. It omits Secret values and the live
// values of fields that often contain passwords.
func (c Change) String() string {
	var text strings.Builder
	verb := string(c.Action)
	if c.Action == Remake {
		verb = "recreate" // the constant's value is released and cannot change
	}
	fmt.Fprintf(&text, "%s %s", verb, String(c.Object))
	if c.Action == Remake && c.Object.GetKind() == "StatefulSet" {
		text.WriteString(" (its pods and volumes are kept)")
	}
	if c.Because != "" {
		fmt.Fprintf(&text, "\n    because %s", c.Because)
	}
	for _, f := range c.Fields {
		fmt.Fprintf(&text, "\n    %s", f)
	}
	return text.String()
}

// Changes is a list of changes.
type Changes []Change

// String describes all changes.
func (c Changes) String() string {
	var text strings.Builder
	for _, change := range c {
		fmt.Fprintln(&text, change)
	}
	return text.String()
}
