package kube

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"strconv"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"

	"github.com/vaultproof/vaultproof/pkg/base/english"
	"github.com/vaultproof/vaultproof/pkg/base/owned"
)

// applyChange executes a planned change. It is safe to interrupt, because the next Apply completes it.
func (c *Client) applyChange(ctx context.Context, change Change) error {
	if change.Action == Keep {
		slog.Debug("unchanged", "object", String(change.Object))
		return nil
	}
	resource, err := c.resource(change.Object)
	if err != nil {
		return err
	}
	switch change.Action {
	case Update:
		if _, err := c.write(ctx, resource, change); err != nil {
			return err
		}
		slog.Info("changed", "object", String(change.Object), "fields", paths(change.Fields))
		return nil
	case Remake:
		slog.Info("recreating an object that cannot be updated in place", "object", String(change.Object), "because", change.Because)
		if err := c.clear(ctx, resource, change); err != nil {
			return err
		}
	case Create:
		if change.live != nil {
			// An earlier deletion is still in progress and would also remove anything applied now.
			slog.Info("waiting for the previous object to be deleted", "object", String(change.Object))
			limit, cancel := context.WithTimeout(ctx, goneTimeout)
			defer cancel()
			if err := c.waitGone(limit, change.Object); err != nil {
				return err
			}
		}
	}
	if change.Object.GetKind() == "StatefulSet" {
		if err := c.adopt(ctx, change.Object); err != nil {
			return err
		}
	}
	if _, err := resource.Apply(ctx, change.Object.GetName(), change.next, metav1.ApplyOptions{FieldManager: FieldManager, Force: true}); err != nil {
		return err
	}
	slog.Debug("applied", "object", String(change.Object))
	if change.Action == Remake {
		if err := reattach(ctx, resource, change); err != nil {
			return err
		}
	}
	if change.Object.GetKind() == "Secret" {
		return deleteBackup(ctx, resource, change.Object.GetName())
	}
	return nil
}

// reattach restores the labels and annotations of other clients on a recreated object. It uses a separate field
// manager, because the next Apply would otherwise remove them.
func reattach(ctx context.Context, resource dynamic.ResourceInterface, change Change) error {
	others := attached(change.live, change.Object)
	if others == nil {
		return nil
	}
	patch, err := json.Marshal(others)
	if err == nil {
		_, err = resource.Patch(ctx, change.Object.GetName(), types.MergePatchType, patch, metav1.PatchOptions{FieldManager: FieldManager + "-for-others"})
	}
	if err != nil {
		return fmt.Errorf("restoring the labels and annotations that other clients set on the previous object: %w", err)
	}
	return nil
}

// clear deletes the live object so that it can be recreated.
func (c *Client) clear(ctx context.Context, resource dynamic.ResourceInterface, change Change) error {
	policy := metav1.DeletePropagationBackground
	switch change.Object.GetKind() {
	case "StatefulSet":
		policy = metav1.DeletePropagationOrphan // the new StatefulSet adopts the pods and volumes
	case "Secret":
		if err := backUpSecret(ctx, resource, change.live); err != nil {
			return err
		}
	}
	if err := DeleteOwned(ctx, Dynamic(resource), change.live, EvenIfChanged, Propagation(policy)); err != nil {
		return err
	}
	limit, cancel := context.WithTimeout(ctx, goneTimeout)
	defer cancel()
	return c.waitGone(limit, change.Object)
}

// AsideSuffix is appended to a Secret's name for the backup copy that exists while the Secret is recreated. A caller
// that cannot regenerate a missing Secret should look for the copy.
const AsideSuffix = "-set-aside"

func backUpSecret(ctx context.Context, resource dynamic.ResourceInterface, live *unstructured.Unstructured) error {
	aside := &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": "v1", "kind": "Secret", "type": live.Object["type"], "data": live.Object["data"],
		"metadata": map[string]any{
			"name": live.GetName() + AsideSuffix, "namespace": live.GetNamespace(), "labels": map[string]any{ManagedByLabel: ManagedBy},
		},
	}}
	existing, err := resource.Get(ctx, aside.GetName(), metav1.GetOptions{})
	if err == nil {
		err = ManagedMarks().Prove(existing)
	}
	if ignoreGone(err) != nil {
		return fmt.Errorf("creating a backup copy: %w", err)
	}
	if _, err := resource.Apply(ctx, aside.GetName(), aside, metav1.ApplyOptions{FieldManager: FieldManager, Force: true}); err != nil {
		return fmt.Errorf("creating a backup copy: %w", err)
	}
	return nil
}

func deleteBackup(ctx context.Context, resource dynamic.ResourceInterface, name string) error {
	_, err := DeleteMarked(ctx, Dynamic(resource), name+AsideSuffix, ManagedMarks())
	if err := owned.Warn(err); err != nil {
		return fmt.Errorf("deleting the backup copy %s: %w", name+AsideSuffix, err)
	}
	return nil
}

// adopt adds the new StatefulSet's pod labels to the pods orphaned by its predecessor. Without them, the controller
// could neither adopt nor recreate those pods.
func (c *Client) adopt(ctx context.Context, set *unstructured.Unstructured) error {
	wanted, _, err := unstructured.NestedStringMap(set.Object, "spec", "template", "metadata", "labels")
	if err != nil {
		return fmt.Errorf("reading the pod labels: %w", err)
	}
	pods := c.dynamic.Resource(schema.GroupVersionResource{Version: "v1", Resource: "pods"}).Namespace(set.GetNamespace())
	left, err := pods.List(ctx, metav1.ListOptions{LabelSelector: ManagedByLabel + "=" + ManagedBy})
	if err != nil {
		return fmt.Errorf("listing orphaned pods: %w", err)
	}
	for _, pod := range left.Items {
		ordinal, found := strings.CutPrefix(pod.GetName(), set.GetName()+"-")
		labeled := labels.SelectorFromSet(wanted).Matches(labels.Set(pod.GetLabels()))
		if _, err := strconv.Atoi(ordinal); !found || err != nil || metav1.GetControllerOf(&pod) != nil || labeled {
			continue
		}
		// The UID makes the patch fail for another pod of that name.
		patch, err := json.Marshal(map[string]any{"metadata": map[string]any{"uid": pod.GetUID(), "labels": wanted}})
		if err != nil {
			return err
		}
		if _, err := pods.Patch(ctx, pod.GetName(), types.MergePatchType, patch, metav1.PatchOptions{FieldManager: FieldManager}); err != nil && !apierrors.IsNotFound(err) {
			return fmt.Errorf("labeling orphaned pod %s: %w", pod.GetName(), err)
		}
	}
	return nil
}

func paths(fields []Field) string {
	var all []string
	for _, f := range fields {
		all = append(all, f.Path)
	}
	return english.JoinFirst(all, ", ", maxNames)
}

// maxNames is the maximum number of names in one line.
const maxNames = 5
