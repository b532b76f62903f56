package target

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
)

const (
	// queryTimeout limits one request to one pod during discovery.
	queryTimeout = 5 * time.Second
	// firstBytes is how much of a response is read to distinguish HTTP from TLS.
	firstBytes = 64 << 10
)

// Scheme returns "https", or "http" if TLS is disabled.
func (t *Target) Scheme() string {
	if t.Plaintext {
		return "http"
	}
	return "https"
}

// Address returns the URL of the Vault API, with the host name that is verified in its certificate.
func (t *Target) Address() string {
	return t.Scheme() + "://" + net.JoinHostPort(t.ServerName, strconv.Itoa(t.Port()))
}

// ServiceAddress returns the in-cluster URL of the active Service, whether or not the certificate is valid for that
// name. Without a Service it returns [Target.Address].
func (t *Target) ServiceAddress() string {
	if t.ActiveService == "" {
		return t.Address()
	}
	return t.Scheme() + "://" + net.JoinHostPort(t.activeHost(), strconv.Itoa(cmp.Or(t.activePort, t.Port())))
}

func (t *Target) activeHost() string { return t.ActiveService + "." + t.Namespace + ".svc" }

// findScheme detects on which of the ports the Vault API listens, and whether it uses TLS. It probes the pods, and
// falls back to the manifests if none responds.
func (t *Target) findScheme(ctx context.Context, explicit FileTLS, spec corev1.PodSpec, ports []declaredPort) error {
	t.listens = ports[0]
	defer func() { t.recordFound("port", fmt.Sprintf("%d, from %s", t.listens.port, t.listens.how)) }()
	if explicit.Plaintext != nil {
		t.Plaintext = *explicit.Plaintext
		t.recordFound("tls", onOff(!t.Plaintext)+", from the target file")
		if len(ports) == 1 {
			return nil
		}
	}
	pods, err := t.Pods(ctx)
	if err != nil {
		return err
	}
	for _, port := range ports {
		for _, pod := range pods {
			plain, err := t.servesPlaintext(ctx, pod.Name, port.port)
			if err != nil {
				continue // the next pod may respond
			}
			if explicit.Plaintext == nil {
				t.recordFound("tls", fmt.Sprintf("%s, detected on port %d of pod %s", onOff(!plain), port.port, pod.Name))
			} else if plain != t.Plaintext {
				break // another listener may have that scheme
			}
			t.Plaintext, t.listens = plain, port
			return nil
		}
	}
	if explicit.Plaintext != nil {
		return nil
	}
	t.Plaintext = declaredPlain(spec, t.Container)
	t.recordFound("tls", onOff(!t.Plaintext)+", from the pods' VAULT_ADDR, because no pod responds")
	return nil
}

func onOff(on bool) string {
	if on {
		return "on"
	}
	return "off"
}

// servesPlaintext reports whether a port of a pod serves plain HTTP.
func (t *Target) servesPlaintext(ctx context.Context, pod string, port int) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	conn, err := t.dialPort(ctx, pod, port)
	if err != nil {
		return false, err
	}
	defer conn.Close()
	return isPlainHTTP(conn)
}

// isPlainHTTP reports whether the peer serves plain HTTP. A TLS listener closes the connection, sends an alert, or
// responds with a plaintext status 400.
func isPlainHTTP(conn net.Conn) (bool, error) {
	if err := conn.SetDeadline(time.Now().Add(queryTimeout)); err != nil {
		return false, fmt.Errorf("setting a deadline: %w", err)
	}
	const request = "GET /v1/sys/health HTTP/1.1\r\nHost: vault\r\nConnection: close\r\n\r\n"
	if _, err := io.WriteString(conn, request); err != nil {
		return false, fmt.Errorf("sending a plaintext request: %w", err)
	}
	got, err := io.ReadAll(io.LimitReader(conn, firstBytes))
	if len(got) == 0 && err != nil {
		return false, fmt.Errorf("sending a plaintext request: %w", err)
	}
	response, err := http.ReadResponse(bufio.NewReader(bytes.NewReader(got)), nil)
	return err == nil && response.StatusCode != http.StatusBadRequest, nil
}

// declaredPlain reports whether the Vault container is configured to reach Vault over plain HTTP.
func declaredPlain(spec corev1.PodSpec, container string) bool {
	vault := kube.Container(spec, container)
	return strings.HasPrefix(cmp.Or(podspec.LiteralVariable(vault, "VAULT_ADDR"), podspec.LiteralVariable(vault, "BAO_ADDR")), "http://")
}

// findServerName chooses a server name for which a pod's certificate is valid. If there is none, it keeps the default
// name, and the checks that verify it fail.
func (t *Target) findServerName(explicit FileTLS, seen []podChain) {
	names := t.serverNames()
	t.ServerName = cmp.Or(explicit.ServerName, names[0])
	if explicit.ServerName != "" || len(seen) == 0 {
		return
	}
	if name, fits := nameFor(seen[0].chain[0], names); fits {
		t.ServerName = name
	} else {
		t.recordMissing("server name",
			fmt.Sprintf("the certificate of pod %s is not valid for any of %s", seen[0].pod, strings.Join(names, ", ")))
	}
}

// serverNames returns the names under which Vault is reachable, the default first.
func (t *Target) serverNames() []string {
	var names []string
	add := func(service string) {
		if service != "" {
			own := service + "." + t.Namespace + ".svc"
			names = append(names, own, own+".cluster.local", service+"."+t.Namespace, service)
		}
	}
	add(t.ActiveService)
	for _, service := range t.ClientServices {
		if service != t.ActiveService {
			add(service)
		}
	}
	if t.HeadlessService != "" && t.StatefulSet != "" {
		add(t.StatefulSet + "-0." + t.HeadlessService)
	}
	if len(names) == 0 {
		add(cmp.Or(t.StatefulSet, t.Deployment))
	}
	names = append(names, t.hosts...) // a certificate may be valid only for the public name
	return append(names, "localhost", "127.0.0.1")
}

func nameFor(leaf *x509.Certificate, names []string) (string, bool) {
	for _, name := range names {
		if leaf.VerifyHostname(name) == nil {
			return name, true
		}
	}
	return "", false
}

// ServedChain returns the certificates that a pod presents, without verifying them. It sends no HTTP request.
func (t *Target) ServedChain(ctx context.Context, pod string, timeout time.Duration) ([]*x509.Certificate, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	raw, err := t.dialPort(ctx, pod, t.Port())
	if err != nil {
		return nil, err
	}
	defer raw.Close()
	name := cmp.Or(t.ServerName, t.explicit.TLS.ServerName, cmp.Or(t.serverNames()...))
	conn := tls.Client(raw, &tls.Config{ServerName: name, InsecureSkipVerify: true})
	if err := conn.HandshakeContext(ctx); err != nil {
		return nil, fmt.Errorf("TLS handshake with pod %s: %w", pod, err)
	}
	return conn.ConnectionState().PeerCertificates, nil
}
