// Package kube is a minimal Kubernetes client that reads, labels and deletes pods, reads their PVCs, and updates Secrets.
// It uses plain REST, because client-go would be larger than the rest of the sidecar.
// Not intended for use outside vaultproof.
//
// Every write is conditional on the resource version (labels) or UID (deletion) that was read, so that a decision is
// never applied to a different state.
package kube

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"
)

const (
	// DefaultTokenFile is where Kubernetes mounts the service account token, next to ca.crt and namespace.
	DefaultTokenFile = "/var/run/secrets/kubernetes.io/serviceaccount/token"
	// callTimeout bounds one call, including connecting and reading the response.
	callTimeout = 3 * time.Second
	// answerLimit is the maximum response size in bytes. A stored pod is at most 1.5 MB.
	answerLimit = 4 << 20
)

// Config says how to reach the API server.
type Config struct {
	// TokenFile is reread for each call, because the kubelet rotates it. Its directory contains ca.crt and namespace.
	TokenFile string
	// Host and Port come from KUBERNETES_SERVICE_HOST and KUBERNETES_SERVICE_PORT.
	Host, Port string
}

// FromEnv builds a Config from tokenFile (DefaultTokenFile if empty) and the pod's environment. env is os.LookupEnv.
func FromEnv(tokenFile string, env func(string) (string, bool)) Config {
	if tokenFile == "" {
		tokenFile = DefaultTokenFile
	}
	host, _ := env("KUBERNETES_SERVICE_HOST")
	port, _ := env("KUBERNETES_SERVICE_PORT")
	return Config{TokenFile: tokenFile, Host: host, Port: port}
}

// Client accesses the pods of one namespace. It is safe for concurrent use.
type Client struct {
	base, tokenFile string
	namespace       string
	cluster         string
	timeout         time.Duration // of one call
	http            *http.Client
	address         string // of the API server, as host:port
	dial            func(ctx context.Context, network, address string) (net.Conn, error)
}

// Namespace returns the pod's namespace.
func (c *Client) Namespace() string { return c.namespace }

// Cluster identifies the cluster by the first 8 hex digits of the SHA-256 of the API server's CA. It changes when the
// CA is replaced.
func (c *Client) Cluster() string {
	ca, err := os.ReadFile(filepath.Join(filepath.Dir(c.tokenFile), "ca.crt"))
	if err != nil || !x509.NewCertPool().AppendCertsFromPEM(ca) {
		return c.cluster
	}
	return ClusterOf(ca)
}

// Connect opens and closes a new connection to the API server. Calls reuse theirs, which a NetworkPolicy never cuts.
func (c *Client) Connect(ctx context.Context) error {
	bounded, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	conn, err := c.dial(bounded, "tcp", c.address)
	if err != nil {
		return fmt.Errorf("opening a new connection: %w", transportError(ctx, err))
	}
	_ = conn.Close() // the connection has worked
	return nil
}

// New returns a client for the pod's namespace. It returns ErrAbsent outside a pod or if no token is mounted.
func New(c Config) (*Client, error) {
	if c.Host == "" || c.Port == "" {
		return nil, fmt.Errorf("%w: KUBERNETES_SERVICE_HOST and KUBERNETES_SERVICE_PORT are not set", ErrAbsent)
	}
	dir := filepath.Dir(c.TokenFile)
	caFile := filepath.Join(dir, "ca.crt")
	namespace, err := os.ReadFile(filepath.Join(dir, "namespace"))
	var ca []byte
	if err == nil {
		ca, err = os.ReadFile(caFile)
	}
	if err == nil {
		_, err = os.Stat(c.TokenFile)
	}
	if errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("%w: mount a service account token in the same directory as ca.crt and namespace, or set --kube-token-file: %v", ErrAbsent, err)
	}
	if err != nil {
		return nil, fmt.Errorf("reading the mounted service account files: %w", err)
	}
	ns := strings.TrimSpace(string(namespace))
	if ns == "" {
		return nil, fmt.Errorf("file %s is empty: it must contain this pod's namespace", filepath.Join(dir, "namespace"))
	}
	connections := transport(caFile, c.Host)
	return &Client{
		address:   net.JoinHostPort(c.Host, c.Port),
		dial:      connections.DialTLSContext,
		base:      namespaceURL(c.Host, c.Port, ns),
		tokenFile: c.TokenFile,
		namespace: ns,
		cluster:   ClusterOf(ca),
		timeout:   callTimeout,
		http: &http.Client{
			Transport: connections,
			// Never send the token to another host.
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		},
	}, nil
}

// ClusterOf returns the value of Cluster for an API server with this CA.
func ClusterOf(ca []byte) string {
	sum := sha256.Sum256(ca)
	return hex.EncodeToString(sum[:4])
}

// call is one request about a pod.
type call struct {
	method, pod string
	resource    string // if pod is the name of another kind of object
	contentType string
	body        any
	status      bool   // the response must include the status
	doing       string // for errors: what was being done
}

// do makes the call and decodes a successful response into out.
func (c *Client) do(ctx context.Context, what call, out any) error {
	err := c.try(ctx, what, out)
	if err != nil {
		return fmt.Errorf("%s: %w", what.doing, err)
	}
	return nil
}

func (c *Client) try(ctx context.Context, what call, out any) error {
	bounded, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	req, err := c.request(bounded, what)
	if err != nil {
		return err
	}
	resp, err := c.http.Do(req)
	if err != nil {
		return transportError(ctx, err)
	}
	defer resp.Body.Close()
	raw, err := io.ReadAll(io.LimitReader(resp.Body, answerLimit))
	if err != nil {
		return transportError(ctx, fmt.Errorf("reading the API server's response: %w", err))
	}
	if resp.StatusCode < 200 || resp.StatusCode > 299 {
		return statusError(resp.StatusCode, raw)
	}
	if err := json.Unmarshal(raw, out); err != nil {
		return fmt.Errorf("%w: the response is not a pod in JSON format: %v", ErrUnavailable, err)
	}
	return nil
}

func (c *Client) request(ctx context.Context, what call) (*http.Request, error) {
	token, err := os.ReadFile(c.tokenFile)
	if err != nil {
		return nil, fmt.Errorf("reading the token for the API server: %w", err)
	}
	defer clear(token)
	var body io.Reader
	if what.body != nil {
		raw, err := json.Marshal(what.body)
		if err != nil {
			return nil, fmt.Errorf("encoding the request: %w", err)
		}
		body = bytes.NewReader(raw)
	}
	address := c.base + cmp.Or(what.resource, "pods") + "/" + url.PathEscape(what.pod)
	req, err := http.NewRequestWithContext(ctx, what.method, address, body)
	if err != nil {
		return nil, fmt.Errorf("building the request: %w", err)
	}
	req.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
	req.Header.Set("Accept", what.accept())
	req.Header.Set("User-Agent", "vaultproof-bootstrap")
	if what.contentType != "" {
		req.Header.Set("Content-Type", what.contentType)
	}
	return req, nil
}

// accept requests only metadata where possible, because spec and status are large. Errors arrive as plain JSON.
func (c call) accept() string {
	if c.method == http.MethodDelete || c.status {
		return "application/json"
	}
	return "application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1,application/json"
}
