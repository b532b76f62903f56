package kube

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/netip"
	"slices"
	"strings"
)

// Pod is the pod metadata that the sidecar uses. It is decoded by the names of its fields.
type Pod struct {
	Name, UID string
	// ResourceVersion changes with every change of the object. A write that
	// changes nothing leaves it as it is.
	ResourceVersion     string
	Labels, Annotations map[string]string
	// Terminating means that the pod has been deleted, and is within its grace period.
	Terminating bool
}

// wirePod is the part of the API's object that matters here.
type wirePod struct {
	Metadata struct {
		Pod
		DeletionTimestamp string
	}
}

// Pod reads a pod.
func (c *Client) Pod(ctx context.Context, name string) (Pod, error) {
	var w wirePod
	if err := c.do(ctx, call{method: http.MethodGet, pod: name, doing: "reading pod " + name}, &w); err != nil {
		return Pod{}, err
	}
	m := w.Metadata
	if m.Name != name || m.ResourceVersion == "" {
		return Pod{}, fmt.Errorf("reading pod %s: %w: the response describes %q, resource version %q", name, ErrUnavailable, m.Name, m.ResourceVersion)
	}
	m.Terminating = m.DeletionTimestamp != ""
	return m.Pod, nil
}

// Address returns a pod's IP address, or the zero value if it has none yet.
func (c *Client) Address(ctx context.Context, name string) (netip.Addr, error) {
	var pod struct {
		Status struct {
			PodIP netip.Addr `json:"podIP"`
		} `json:"status"`
	}
	err := c.do(ctx, call{method: http.MethodGet, pod: name, status: true, doing: "reading the address of pod " + name}, &pod)
	return pod.Status.PodIP, err
}

// patchOp is one operation of a JSON patch (RFC 6902).
type patchOp struct {
	Op    string `json:"op"`
	Path  string `json:"path"`
	Value any    `json:"value"`
}

// pointer escapes a key for a JSON pointer (RFC 6901).
var pointer = strings.NewReplacer("~", "~0", "/", "~1")

// SetLabels sets the labels atomically. It returns ErrConflict if the pod has changed since it was read or, if
// p has no ResourceVersion, if it was replaced.
func (c *Client) SetLabels(ctx context.Context, p Pod, labels map[string]string) error {
	patch := []patchOp{{"test", "/metadata/resourceVersion", p.ResourceVersion}}
	if p.ResourceVersion == "" {
		patch = []patchOp{{"test", "/metadata/uid", p.UID}}
	}
	if p.Labels == nil {
		patch = append(patch, patchOp{"add", "/metadata/labels", map[string]string{}})
	}
	var pairs []string
	for _, key := range slices.Sorted(maps.Keys(labels)) {
		patch = append(patch, patchOp{"add", "/metadata/labels/" + pointer.Replace(key), labels[key]})
		pairs = append(pairs, key+"="+labels[key])
	}
	doing := fmt.Sprintf("setting %s of pod %s", strings.Join(pairs, ", "), p.Name)
	err := c.do(ctx, call{method: http.MethodPatch, pod: p.Name, contentType: "application/json-patch+json", doing: doing, body: patch}, &wirePod{})
	if errors.Is(err, ErrInvalid) && c.changed(ctx, p) {
		// A failed test operation returns 422 without a reason, just like a rejected label.
		return fmt.Errorf("%s: %w", doing, ErrConflict)
	}
	return err
}

// RemoveAnnotations removes annotations from a pod atomically. It fails unless they all still have these values.
func (c *Client) RemoveAnnotations(ctx context.Context, pod string, annotations map[string]string) error {
	var patch []patchOp
	for _, key := range slices.Sorted(maps.Keys(annotations)) {
		path := "/metadata/annotations/" + pointer.Replace(key)
		patch = append(patch, patchOp{"test", path, annotations[key]}, patchOp{"remove", path, nil})
	}
	doing := "removing annotations of pod " + pod
	return c.do(ctx, call{method: http.MethodPatch, pod: pod, contentType: "application/json-patch+json", doing: doing, body: patch}, &wirePod{})
}

// changed reports whether the pod is known to differ from p.
func (c *Client) changed(ctx context.Context, p Pod) bool {
	now, err := c.Pod(ctx, p.Name)
	if err != nil {
		return errors.Is(err, ErrNotFound)
	}
	return now.UID != p.UID || p.ResourceVersion != "" && now.ResourceVersion != p.ResourceVersion
}

// Restart deletes the current pod of that name, so that its controller recreates it.
func (c *Client) Restart(ctx context.Context, name string) error {
	p, err := c.Pod(ctx, name)
	if err != nil {
		return err
	}
	return c.Delete(ctx, p)
}

// Delete deletes the pod with its own grace period. If another pod has taken
// its name since, the error is ErrConflict.
func (c *Client) Delete(ctx context.Context, p Pod) error {
	body := map[string]any{"apiVersion": "v1", "kind": "DeleteOptions", "preconditions": map[string]string{"uid": p.UID}}
	return c.do(ctx, call{method: http.MethodDelete, pod: p.Name, contentType: "application/json", body: body, doing: "deleting pod " + p.Name}, &struct{}{})
}

// ClaimHasVolume reports false if a pod's PersistentVolumeClaim does not exist, or is pending and names no volume.
func (c *Client) ClaimHasVolume(ctx context.Context, name string) (bool, error) {
	var claim struct {
		Spec   struct{ VolumeName string }
		Status struct{ Phase string }
	}
	err := c.do(ctx, call{method: http.MethodGet, resource: "persistentvolumeclaims", pod: name, status: true,
		doing: "reading PVC " + name}, &claim)
	if errors.Is(err, ErrNotFound) {
		return false, nil
	}
	return claim.Spec.VolumeName != "" || claim.Status.Phase != "Pending", err
}
