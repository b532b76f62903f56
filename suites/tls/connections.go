package tls

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"strings"
	"syscall"
	"time"

	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/target/ingress"
)

// requestTimeout limits one handshake or request, whether through an ingress or directly to a pod.
const requestTimeout = 10 * time.Second

// dial opens a connection to the endpoint under test.
type dial func(context.Context) (net.Conn, error)

// vaultPods returns the Vault pods, and ends the check if none exist.
func vaultPods(ctx context.Context, g Gomega, r *conformance.Case) []corev1.Pod {
	pods := conformance.Observe(r.Target.Pods(ctx))
	g.Expect(pods).NotTo(BeEmpty(), conformance.Because("no Vault pod was found"))
	return pods
}

// toPod dials a port of a pod.
func toPod(t *target.Target, pod string, port int) dial {
	return func(ctx context.Context) (net.Conn, error) { return t.DialPod(ctx, pod, port) }
}

// blockedByPlaintext is the result of a check that requires TLS on a Vault without it, and nil on any other
// Vault. TLS-05 reports the finding; consequence says what it means for the calling check.
func blockedByPlaintext(t *target.Target, consequence string) error {
	if !t.Plaintext {
		return nil
	}
	return report.BlockedError{
		By:     tls05.ID,
		Reason: fmt.Sprintf("Vault in namespace %s serves plain HTTP on port %d (tls_disable) instead of TLS: %s", t.Namespace, t.Port(), consequence),
	}
}

// unverified returns a TLS configuration that skips verification. Use it only to inspect a server, and send nothing
// sensitive.
func unverified(name string) *tls.Config {
	return &tls.Config{ServerName: name, InsecureSkipVerify: true}
}

// handshake performs a TLS handshake and then passes the connection to talk, unless talk is nil.
func handshake(ctx context.Context, to dial, config *tls.Config, talk func(*tls.Conn) error) (tls.ConnectionState, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	raw, err := to(ctx)
	if err != nil {
		return tls.ConnectionState{}, &unreachable{err}
	}
	defer raw.Close()
	if err := raw.SetDeadline(time.Now().Add(requestTimeout)); err != nil {
		return tls.ConnectionState{}, &unreachable{err}
	}
	conn := tls.Client(raw, config)
	if err := conn.HandshakeContext(ctx); err != nil {
		if ctx.Err() != nil || isTimeout(err) { // a timeout is not a rejection
			err = &unreachable{fmt.Errorf("no response to the TLS handshake: %w", err)}
		} else if noListener := noListenerError(raw, err); noListener != nil {
			err = noListener
		}
		return tls.ConnectionState{}, err
	}
	if talk != nil {
		err = talk(conn)
	}
	return conn.ConnectionState(), err
}

// reasonWithin is how long to wait for the cause of a broken connection.
const reasonWithin = 100 * time.Millisecond

// noListenerError returns an error if a connection broke because nothing listens on the remote port. A port-forward
// opens successfully in that case, and reports the error on the first read.
func noListenerError(conn net.Conn, broke error) error {
	if !isRefused(broke) && conn.SetReadDeadline(time.Now().Add(reasonWithin)) == nil {
		_, broke = conn.Read(make([]byte, 1))
	}
	if !isRefused(broke) {
		return nil
	}
	return &unreachable{broke}
}

// isRefused reports whether err means "connection refused". The kubelet reports that only as text.
func isRefused(err error) bool {
	return errors.Is(err, syscall.ECONNREFUSED) || err != nil && strings.Contains(err.Error(), "connection refused")
}

func isTimeout(err error) bool {
	failure, ok := errors.AsType[net.Error](err)
	return ok && failure.Timeout()
}

// unreachable is the error for a connection that failed or timed out, as opposed to a rejected handshake.
type unreachable struct{ cause error }

func (e *unreachable) Error() string { return e.cause.Error() }
func (e *unreachable) Unwrap() error { return e.cause }

// leafOf returns the certificate that a server presents for a server name.
func leafOf(ctx context.Context, to dial, name string) (*x509.Certificate, error) {
	state, err := handshake(ctx, to, unverified(name), nil)
	if err != nil {
		return nil, err
	}
	return state.PeerCertificates[0], nil
}

// certificateOf returns the active pod's certificate, or nil if TLS is disabled.
func certificateOf(ctx context.Context, t *target.Target) (*x509.Certificate, error) {
	if t.Plaintext {
		return nil, nil
	}
	active, err := t.Active(ctx)
	if err != nil {
		return nil, err
	}
	leaf, err := leafOf(ctx, toPod(t, active.Pod.Name, t.Port()), t.ServerName)
	if err != nil {
		return nil, fmt.Errorf("TLS handshake with the active pod: %w", err)
	}
	return leaf, nil
}

// certificateForLoadBalancers returns the certificate for passesAll, or nil if the target file has no address that could
// be a load balancer.
func certificateForLoadBalancers(ctx context.Context, t *target.Target) (*x509.Certificate, error) {
	if len(t.Ingress) == 0 {
		return nil, nil
	}
	return certificateOf(ctx, t)
}

// passesAll reports whether an address from the target file passes every handshake through to Vault, whose
// certificate is own, regardless of the server name. That identifies a layer 4 load balancer, which is dedicated to
// Vault and needs no private key. An in-cluster controller never qualifies, because it is shared.
func passesAll(ctx context.Context, d ingress.Route, own *x509.Certificate) (bool, error) {
	if d.Namespace != "" || own == nil {
		return false, nil
	}
	for _, e := range d.Entries {
		for _, name := range []string{"", "unknown.invalid"} {
			leaf, err := leafOf(ctx, e.DialTLS, name)
			if isUnreachable(err) {
				return false, err
			}
			if err != nil || !leaf.Equal(own) {
				return false, nil
			}
		}
	}
	return len(d.Entries) > 0, nil
}

// fingerprint is the SHA-256 of a certificate, shortened for messages.
func fingerprint(cert *x509.Certificate) string {
	sum := sha256.Sum256(cert.Raw)
	return hex.EncodeToString(sum[:8])
}

// isUnreachable distinguishes a failed connection from a rejected handshake.
func isUnreachable(err error) bool {
	_, ok := errors.AsType[*unreachable](err)
	return ok
}
