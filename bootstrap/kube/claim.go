package kube

import (
	"context"
	"errors"
	"net/http"
)

// ClaimHasVolume reports false if a PersistentVolumeClaim does not exist, or is pending and names no volume.
func (c *Client) ClaimHasVolume(ctx context.Context, name string) (bool, error) {
	var claim struct {
		Spec   struct{ VolumeName string }
		Status struct{ Phase string }
	}
	get := call{method: http.MethodGet, resource: "persistentvolumeclaims", pod: name, status: true, doing: "reading PVC " + name}
	err := c.do(ctx, get, &claim)
	if errors.Is(err, ErrNotFound) {
		return false, nil
	}
	return claim.Spec.VolumeName != "" || claim.Status.Phase != "Pending", err
}
