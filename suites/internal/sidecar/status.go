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
	statusTimeout = 10 * time.Second
	maxStatusSize = 1 << 20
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
	config, err := t.TLS()
	if err != nil {
		return status, err
	}
	client := &http.Client{Timeout: statusTimeout, Transport: target.NoRedirects(&http.Transport{
		TLSClientConfig: config, DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return t.DialPod(ctx, pod, port) },
	})}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+t.ServerName+"/status", http.NoBody)
	if err != nil {
		return status, fmt.Errorf("building the request for /status: %w", err)
	}
	response, err := client.Do(request)
	if err != nil {
		return status, fmt.Errorf("requesting /status of pod %s: %w", pod, err)
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return status, fmt.Errorf("requesting /status of pod %s: HTTP %d", pod, response.StatusCode)
	}
	if err := json.NewDecoder(io.LimitReader(response.Body, maxStatusSize)).Decode(&status); err != nil {
		return status, fmt.Errorf("decoding /status of pod %s: %w", pod, err)
	}
	return status, nil
}
