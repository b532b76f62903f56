// Package sidecar reads the status of vaultproof's bootstrap sidecar, and describes the seals that it supports.
package sidecar

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"time"

	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/target"
)

const (
	requestTimeout  = 10 * time.Second
	reexecDuration  = time.Second
	maxResponseSize = 4 << 20
)

var errNotFound = errors.New("HTTP 404")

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

// Keys is the sidecar's check of whether the key store has Vault's current unseal keys or recovery keys.
type Keys struct {
	// Result is KeysVerified or KeysInvalid, or anything else if the sidecar does not know.
	Result string `json:"result"`
	Why    string `json:"why"`
	// Outdated is a warning with its fix if Vault needs older versions of its keys than the newest.
	Outdated string `json:"outdated"`
}

// The results that are known.
const KeysVerified, KeysInvalid = "verified", "invalid"

// Read requests the status from the sidecar of the active pod.
func Read(ctx context.Context, t *target.Target) (status Status, err error) {
	err = readActive(ctx, t, "/status", &status)
	return status, err
}

// CheckKeys makes the sidecar of the active pod check the stored keys now.
func CheckKeys(ctx context.Context, t *target.Target) (keys Keys, err error) {
	err = readActive(ctx, t, "/keys", &keys)
	if errors.Is(err, errNotFound) {
		return Keys{Why: "the sidecar is too old to check them: update the stack"}, nil
	}
	return keys, err
}

func readActive(ctx context.Context, t *target.Target, path string, into any) error {
	active, err := t.Active(ctx)
	if err != nil {
		return err
	}
	return despiteReexec(ctx, func() error { return readJSON(ctx, t, active.Pod.Name, path, into) })
}

// ReadPod requests the status from the sidecar of a pod, once.
func ReadPod(ctx context.Context, t *target.Target, pod string) (status Status, err error) {
	err = readJSON(ctx, t, pod, "/status", &status)
	return status, err
}

func readJSON(ctx context.Context, t *target.Target, pod, path string, into any) error {
	port, err := t.SidecarPort(ctx)
	if err != nil {
		return err
	}
	body, err := get(ctx, t, pod, port, path)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(body, into); err != nil {
		return fmt.Errorf("decoding %s of pod %s: %w", path, pod, err)
	}
	return nil
}

// Get requests a path from the sidecar of a pod, over verified TLS, and returns the body of the response.
func Get(ctx context.Context, t *target.Target, pod string, port int, path string) (body []byte, err error) {
	err = despiteReexec(ctx, func() error {
		body, err = get(ctx, t, pod, port, path)
		return err
	})
	return body, err
}

// despiteReexec repeats a request once if its connection failed. The sidecar briefly closes its port when it
// re-executes itself to clear keys from its memory, as it does after CheckKeys.
func despiteReexec(ctx context.Context, request func() error) error {
	err := request()
	failed, ok := errors.AsType[*url.Error](err)
	if !ok || failed.Timeout() {
		return err
	}
	interrupted := timeline.Sleep(ctx, reexecDuration)
	if interrupted != nil {
		return err
	}
	return request()
}

func get(ctx context.Context, t *target.Target, pod string, port int, path string) ([]byte, error) {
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
	if response.StatusCode == http.StatusNotFound {
		return nil, fmt.Errorf("requesting %s of pod %s: %w", path, pod, errNotFound)
	}
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("requesting %s of pod %s: HTTP %d", path, pod, response.StatusCode)
	}
	body, err := io.ReadAll(io.LimitReader(response.Body, maxResponseSize))
	if err != nil {
		return nil, fmt.Errorf("reading %s of pod %s: %w", path, pod, err)
	}
	return body, nil
}
