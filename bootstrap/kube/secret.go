package kube

import (
	"context"
	"net/http"
)

// Secret is the part of a Secret that the renewal of a certificate uses.
type Secret struct {
	Metadata struct {
		Name            string            `json:"name"`
		ResourceVersion string            `json:"resourceVersion"`
		Annotations     map[string]string `json:"annotations,omitempty"`
	} `json:"metadata"`
	Data map[string][]byte `json:"data"`
}

// Secret reads a Secret.
func (c *Client) Secret(ctx context.Context, name string) (s Secret, err error) {
	err = c.do(ctx, call{method: http.MethodGet, resource: "secrets", pod: name, status: true, doing: "reading Secret " + name}, &s)
	return s, err
}

// SetData replaces some of a Secret's keys. It returns ErrConflict if the Secret has changed since it was read.
func (c *Client) SetData(ctx context.Context, s Secret, data map[string][]byte) error {
	s.Metadata.Annotations, s.Data = nil, data
	return c.do(ctx, call{
		method: http.MethodPatch, resource: "secrets", pod: s.Metadata.Name, contentType: "application/merge-patch+json", body: s,
		doing: "updating Secret " + s.Metadata.Name,
	}, &struct{}{})
}
