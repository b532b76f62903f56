package tls

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/onsi/ginkgo/v2"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vaulthcl"
)

// plainTimeout limits one plaintext request. A server responds immediately or not at all.
const plainTimeout = 10 * time.Second

// maxResponse is the number of bytes of a response that are read.
const maxResponse = 64 << 10

var tls05 = conformance.Check{
	ID: "TLS-05", Area: area, Level: conformance.Must, Manner: conformance.ReadOnly,
	Assertion: "no listener serves plaintext, including on loopback",
	Source:    "vault-helm values.yaml global.tlsDisable; HashiCorp production hardening, end-to-end TLS",
	Observe: "sends plain HTTP to port 8200 of every pod over loopback; reads tls_disable from Vault's configuration files and sys/config/state/sanitized. " +
		"If Vault runs without TLS behind a service mesh, sends plain HTTP to every pod from the API server, which is outside the mesh and must be refused",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskData,
		Problem: "Vault serves plain HTTP",
		Impact:  "Tokens and secrets cross the network unencrypted.",
		Fix:     "Configure a TLS certificate for every listener, and remove tls_disable.",
		Example: `listener "tcp" {
  address       = "[::]:8200"
  tls_cert_file = "/vault/tls/tls.crt"
  tls_key_file  = "/vault/tls/tls.key"
}
`,
	},
}

var _ = conformance.It(tls05, conformance.Conformance, func(ctx ginkgo.SpecContext, r *conformance.Case) error {
	pods, err := r.Pods(ctx)
	if err != nil {
		return err
	}
	traits, err := r.Target.Traits(ctx)
	if err != nil {
		return r.ObservationError(err)
	}
	if traits.Plaintext && traits.Mesh != "" {
		return meshEnforcesTLS(ctx, r, traits.Mesh, pods)
	}
	for _, pod := range pods {
		a, err := plainHealthRequest(ctx, r.Target, pod.Name)
		if err != nil {
			return r.ObservationError(err)
		}
		if err := refusesPlaintext(pod.Name, a); err != nil {
			return err
		}
	}
	files, err := r.Target.ConfigFiles(ctx)
	if err != nil {
		return r.ObservationError(err)
	}
	if err := noPlainListenerIn(files); err != nil {
		return err
	}
	// Standbys forward this request, so the response describes only the active pod. The files above cover all pods.
	secret, err := r.Target.ReadPrivileged(ctx, "sys/config/state/sanitized")
	if errors.Is(err, target.ErrNoPrivilege) {
		if !r.Target.HasToken() && mentionsListener(files) {
			return nil
		}
		return r.Inconclusive("no pod serves plaintext on port %d, but the list of other listeners cannot be read: %w", target.VaultPort, err)
	}
	if err != nil {
		return r.ObservationError(err)
	}
	listeners, err := onlyTLSListeners(secret.Data)
	r.Measure("listeners_total", float64(listeners))
	return err
})

// response is a leniently parsed HTTP response.
type response struct {
	status int // 0 if the connection was closed without an HTTP response
	header http.Header
	body   string
}

// plainHealthRequest requests sys/health over plain HTTP from a pod's API port. A connection that is closed without a
// response is not an error.
func plainHealthRequest(ctx context.Context, t *target.Target, pod string) (response, error) {
	ctx, cancel := context.WithTimeout(ctx, plainTimeout)
	defer cancel()
	conn, err := t.DialPod(ctx, pod, t.Port())
	if err != nil {
		return response{}, err
	}
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(plainTimeout)); err != nil {
		return response{}, fmt.Errorf("setting a deadline on the connection to pod %s: %w", pod, err)
	}
	const request = "GET /v1/sys/health HTTP/1.1\r\nHost: vault\r\nConnection: close\r\n\r\n"
	if _, err := io.WriteString(conn, request); err != nil {
		return response{}, fmt.Errorf("sending a plaintext request to pod %s: %w", pod, err)
	}
	a, err := readResponse(conn)
	if isRefused(err) {
		return a, fmt.Errorf("nothing is listening on port %d of pod %s: %w", t.Port(), pod, err)
	} else if err != nil {
		return a, fmt.Errorf("sending a plaintext request to pod %s: %w", pod, err)
	}
	return a, nil
}

// parseResponse parses data that may be an HTTP response, a TLS alert, or empty.
func parseResponse(raw []byte) response {
	head, body, _ := strings.Cut(string(raw), "\r\n\r\n")
	lines := strings.Split(head, "\r\n")
	a := response{body: body, header: http.Header{}}
	if version, rest, ok := strings.Cut(lines[0], " "); ok && strings.HasPrefix(version, "HTTP/") {
		code, _, _ := strings.Cut(rest, " ")
		a.status, _ = strconv.Atoi(code)
	}
	for _, line := range lines[1:] {
		if name, value, ok := strings.Cut(line, ":"); ok {
			a.header.Add(name, strings.TrimSpace(value))
		}
	}
	return a
}

// ofVault reports whether the response came from Vault.
func (a response) ofVault() bool {
	for name := range a.header {
		if strings.HasPrefix(strings.ToLower(name), "x-vault-") {
			return true
		}
	}
	var health map[string]any
	return json.Unmarshal([]byte(a.body), &health) == nil && (health["initialized"] != nil || health["errors"] != nil)
}

// refusesPlaintext verifies that a plaintext request was rejected. Go's TLS listener responds to one with a plaintext
// 400, which does not come from Vault's API.
func refusesPlaintext(pod string, a response) error {
	switch {
	case a.ofVault():
		return fmt.Errorf("Vault in pod %s served sys/health in plaintext (status %d) on port %d; enable TLS on every listener", pod, a.status, target.VaultPort)
	case a.status == 0, a.status == http.StatusBadRequest:
		return nil
	default:
		return fmt.Errorf("port %d of pod %s responded to plain HTTP with status %d, expected a TLS listener that rejects it", target.VaultPort, pod, a.status)
	}
}

// onlyTLSListeners verifies that every listener in sys/config/state/sanitized uses TLS, and returns their number.
func onlyTLSListeners(config map[string]any) (int, error) {
	listeners, ok := config["listeners"].([]any)
	if !ok || len(listeners) == 0 {
		return 0, errors.New("sys/config/state/sanitized lists no listeners")
	}
	var plain []string
	for _, entry := range listeners {
		block, _ := entry.(map[string]any)
		settings, _ := block["config"].(map[string]any)
		if settings == nil {
			return 0, errors.New("a listener in sys/config/state/sanitized has no config")
		}
		if isTrue(settings["tls_disable"]) {
			plain = append(plain, fmt.Sprintf("%v %v", block["type"], settings["address"]))
		}
	}
	if len(plain) > 0 {
		slices.Sort(plain)
		return 0, fmt.Errorf("sys/config/state/sanitized shows tls_disable on listener %s; enable TLS on every listener, including loopback", strings.Join(plain, ", "))
	}
	return len(listeners), nil
}

var listener = regexp.MustCompile(`(?m)^[^#/\n]*\blistener\b`)

// noPlainListenerIn verifies that no configuration file sets tls_disable.
func noPlainListenerIn(files map[string]string) error {
	for _, name := range slices.Sorted(maps.Keys(files)) {
		for _, value := range vaulthcl.Settings(files[name], "tls_disable") {
			if isTrue(value) {
				return fmt.Errorf("%s sets tls_disable = %s; enable TLS on every listener, including loopback", target.SourceOf(name), value)
			}
		}
	}
	return nil
}

func mentionsListener(files map[string]string) bool {
	for _, text := range files {
		if listener.MatchString(text) {
			return true
		}
	}
	return false
}

// isTrue interprets a boolean in any form that Vault's configuration accepts.
func isTrue(value any) bool {
	switch v := value.(type) {
	case bool:
		return v
	case string:
		yes, err := strconv.ParseBool(v)
		return yes || err != nil && v != ""
	case json.Number:
		return v.String() != "0"
	case float64:
		return v != 0
	case int:
		return v != 0
	default:
		return v != nil
	}
}
