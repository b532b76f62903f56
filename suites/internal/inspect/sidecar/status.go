// Package sidecar reads the status of vaultproof's bootstrap sidecar, and describes the seals that it supports.
package sidecar

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/vaultproof/vaultproof/pkg/target"
)

const (
	requestTimeout  = 10 * time.Second
	maxResponseSize = 4 << 20
)

// Status is the part of /status that the checks use.
type Status struct {
	Pod string `json:"pod"`
	// AwaitsStart means that the sidecar keeps a Vault with auto-unseal from starting, and Why is its diagnosis.
	AwaitsStart bool   `json:"awaitsStart"`
	Why         string `json:"why"`
	// TokenTTLSeconds is negative for a token that has expired.
	TokenTTLSeconds map[string]float64 `json:"tokenTTLSeconds"`
	// Since is when the pod entered its current state.
	Since    time.Time `json:"since"`
	Snapshot *struct {
		At        time.Time `json:"at"`
		Due       time.Time `json:"due"`
		LastError string    `json:"lastError"`
		Stored    struct {
			Drill struct {
				Snapshot string `json:"snapshot"`
				Error    string `json:"error"`
			} `json:"drill"`
		} `json:"stored"`
	} `json:"snapshot"`
}

// Read requests the status from the sidecar of the active pod.
func Read(ctx context.Context, t *target.Target) (status Status, err error) {
	active, err := t.Active(ctx)
	if err != nil {
		return status, err
	}
	return ReadPod(ctx, t, active.Pod.Name)
}

// ReadPod requests the status from the sidecar of a pod.
func ReadPod(ctx context.Context, t *target.Target, pod string) (status Status, err error) {
	port, err := t.SidecarPort(ctx)
	if err != nil {
		return status, err
	}
	body, err := Get(ctx, t, pod, port, "/status")
	if err != nil {
		return status, err
	}
	if err := json.Unmarshal(body, &status); err != nil {
		return status, fmt.Errorf("decoding /status of pod %s: %w", pod, err)
	}
	return status, nil
}

// Get requests a path from the sidecar of a pod, over verified TLS, and returns the body of the response.
func Get(ctx context.Context, t *target.Target, pod string, port int, path string) ([]byte, error) {
	config, err := t.TLS()
	if err != nil {
		return nil, err
	}
	client := &http.Client{Timeout: requestTimeout, Transport: target.NoRedirects(&http.Transport{
		TLSClientConfig: config, DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return t.DialPod(ctx, pod, port) },
	})}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+t.ServerName+path, http.NoBody)
	if err != nil {
		return nil, fmt.Errorf("building the request for %s: %w", path, err)
	}
	response, err := client.Do(request)
	if err != nil {
		return nil, fmt.Errorf("requesting %s of pod %s: %w", path, pod, err)
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("requesting %s of pod %s: HTTP %d", path, pod, response.StatusCode)
	}
	body, err := io.ReadAll(io.LimitReader(response.Body, maxResponseSize))
	if err != nil {
		return nil, fmt.Errorf("reading %s of pod %s: %w", path, pod, err)
	}
	return body, nil
}
