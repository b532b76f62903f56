package kube

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/wait"
)

// WaitEstablished waits until the API server serves every definition.
func (c *Client) WaitEstablished(ctx context.Context, definitions Objects) error {
	for _, definition := range definitions {
		if err := c.waitFor(ctx, definition, established); err != nil {
			return err
		}
	}
	return nil
}

// WaitReady waits until the Deployments, DaemonSets and StatefulSets in objects are rolled out and all their pods
// are ready. If ctx ends first, the error names the pending workload and its progress.
func (c *Client) WaitReady(ctx context.Context, objects Objects) error {
	for _, object := range objects {
		if _, known := rollouts[object.GetKind()]; !known {
			continue
		}
		if err := c.waitFor(ctx, object, Rollout); err != nil {
			return err
		}
	}
	return nil
}

func (c *Client) waitFor(ctx context.Context, object *unstructured.Unstructured, done func(*unstructured.Unstructured) (bool, string)) error {
	last := "not seen yet"
	err := wait.PollUntilContextCancel(ctx, c.poll, true, func(ctx context.Context) (bool, error) {
		live, err := c.Get(ctx, object)
		if err != nil {
			// The API server may be busy or restarting, so retry until the deadline.
			last = err.Error()
			return false, nil
		}
		ok, state := done(live)
		last = state
		return ok, nil
	})
	if err != nil {
		return fmt.Errorf("waiting for %s (%s): %w", String(object), last, err)
	}
	return nil
}

// quietFor is how long a deletion may take before the cause of the delay is logged.
const quietFor = 10 * time.Second

func (c *Client) waitGone(ctx context.Context, object *unstructured.Unstructured) error {
	last, logged, began := "", "", time.Now()
	err := wait.PollUntilContextCancel(ctx, c.poll, true, func(ctx context.Context) (bool, error) {
		live, err := c.Get(ctx, object)
		if apierrors.IsNotFound(err) || meta.IsNoMatchError(err) {
			return true, nil
		}
		if err != nil {
			if ctx.Err() == nil { // keep the context error from hiding the actual cause
				last = err.Error()
			}
			return false, nil
		}
		last = "deletion is in progress"
		if held := live.GetFinalizers(); len(held) > 0 {
			last = "blocked by finalizers " + strings.Join(held, ", ")
		}
		// A namespace reports what blocks its deletion in its conditions.
		for _, m := range Items(live.Object, "status", "conditions") {
			if m["status"] == "True" {
				last = fmt.Sprint(m["message"])
			}
		}
		if last != logged && time.Since(began) >= quietFor {
			slog.Info("waiting for an object to be deleted", "object", String(object), "because", last)
			logged = last
		}
		return false, nil
	})
	if err != nil {
		return fmt.Errorf("waiting for %s to be deleted (%s): %w; Kubernetes completes the deletion once nothing blocks it", String(object), last, err)
	}
	return nil
}

func established(definition *unstructured.Unstructured) (done bool, state string) {
	return slices.ContainsFunc(Items(definition.Object, "status", "conditions"), func(condition map[string]any) bool {
		return condition["type"] == "Established" && condition["status"] == "True"
	}), "not established"
}

var rollouts = map[string]func(*unstructured.Unstructured) (bool, string){
	"Deployment":  decoded(deployment),
	"DaemonSet":   decoded(daemonSet),
	"StatefulSet": decoded(statefulSet),
}

// Rollout reports whether a workload runs its current template with every pod ready, and describes its progress.
func Rollout(live *unstructured.Unstructured) (done bool, state string) {
	rollout, known := rollouts[live.GetKind()]
	if !known {
		return false, live.GetKind() + " has no rollout"
	}
	return rollout(live)
}

// decoded adapts a function of a typed workload to unstructured content.
func decoded[T any](rollout func(*T) (bool, string)) func(*unstructured.Unstructured) (bool, string) {
	return func(live *unstructured.Unstructured) (bool, string) {
		var workload T
		if err := runtime.DefaultUnstructuredConverter.FromUnstructured(live.Object, &workload); err != nil {
			return false, err.Error()
		}
		return rollout(&workload)
	}
}

func deployment(d *appsv1.Deployment) (bool, string) {
	want := *cmp.Or(d.Spec.Replicas, new(int32(1)))
	s := d.Status
	current := s.ObservedGeneration >= d.Generation
	return current && s.UpdatedReplicas == want && s.AvailableReplicas == want && s.Replicas == want,
		counts(s.AvailableReplicas, s.UpdatedReplicas, want)
}

func daemonSet(d *appsv1.DaemonSet) (bool, string) {
	s := d.Status
	want := s.DesiredNumberScheduled
	current := s.ObservedGeneration >= d.Generation
	return current && want > 0 && s.UpdatedNumberScheduled == want && s.NumberAvailable == want,
		counts(s.NumberAvailable, s.UpdatedNumberScheduled, want)
}

func statefulSet(d *appsv1.StatefulSet) (bool, string) {
	want := *cmp.Or(d.Spec.Replicas, new(int32(1)))
	s := d.Status
	current := s.ObservedGeneration >= d.Generation && s.UpdateRevision == s.CurrentRevision
	return current && s.UpdatedReplicas == want && s.ReadyReplicas == want,
		counts(s.ReadyReplicas, s.UpdatedReplicas, want)
}

func counts(ready, updated, want int32) string {
	return fmt.Sprintf("%d of %d pods ready, %d up to date", ready, want, updated)
}
