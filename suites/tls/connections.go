package tls

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/ingress"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// requestTimeout limits one handshake or request, whether through an ingress or directly to a pod.
const requestTimeout = 10 * time.Second

// dial opens a connection to the endpoint under test.
type dial func(context.Context) (net.Conn, error)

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
	var failure net.Error
	return errors.As(err, &failure) && failure.Timeout()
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

// passesAll reports whether an address from the target file passes every handshake through to Vault, whose
// certificate is own, regardless of the server name. That identifies a layer 4 load balancer, which is dedicated to
// Vault and needs no private key. An in-cluster controller never qualifies, because it is shared.
func passesAll(ctx context.Context, d ingress.Door, own *x509.Certificate) (bool, error) {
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

// roundTrip sends a request over a connection and reads the response.
func roundTrip(conn io.ReadWriter, request string) (response, error) {
	if _, err := io.WriteString(conn, request); err != nil {
		return response{}, fmt.Errorf("sending a request: %w", err)
	}
	return readResponse(conn)
}

// readResponse reads a response until the connection ends. A server that closes the connection without a response has
// rejected the request. A timeout or a port without a listener shows nothing, and is an error.
func readResponse(conn io.Reader) (response, error) {
	got, err := io.ReadAll(io.LimitReader(conn, maxResponse))
	if len(got) == 0 && (isRefused(err) || isTimeout(err)) {
		return response{}, &unreachable{fmt.Errorf("no response: %w", err)}
	}
	return parseResponse(got), nil
}

// routesTo discovers the external routes to Vault, and records the resource types that could not be searched.
func routesTo(ctx context.Context, r *conformance.Case) (ingress.Ways, error) {
	ways, err := ingress.To(ctx, r.Target)
	if len(r.Target.Ingress) > 0 { // the target file covers the load balancers
		ways.Unnamed = nil
	}
	ways.Doors = withConfigured(ways.Doors, r.Target.Ingress)
	for _, why := range ways.Absent {
		r.Note("one type of ingress resource was not searched: %s", why)
	}
	for _, why := range ways.Hidden {
		r.Unchecked("all routes to Vault", errors.New(why))
	}
	return ways, err
}

// withConfigured adds the routes from the target file. Each replaces any discovered route for the same host that has
// no known entry point.
func withConfigured(doors []ingress.Door, all []target.FileIngress) []ingress.Door {
	for _, fromSpec := range all {
		doors = slices.DeleteFunc(doors, func(d ingress.Door) bool { return len(d.Entries) == 0 && d.Serves(fromSpec.Host) })
		doors = append(doors, ingress.Told(fromSpec.Host, fromSpec.Address))
	}
	return doors
}

// doorsTo returns the routes to Vault. If there are none, the error is the check's result.
func doorsTo(ctx context.Context, r *conformance.Case) (doors, error) {
	ways, err := routesTo(ctx, r)
	if err != nil {
		return doors{}, r.ObservationError(err)
	}
	return doorsOf(r, ways)
}

// doorsToDial is doorsTo for a check that connects to the entries.
func doorsToDial(ctx context.Context, r *conformance.Case) (doors, error) {
	ways, err := routesTo(ctx, r)
	if err != nil {
		return doors{}, r.ObservationError(err)
	}
	return doorsOf(r, dialable(ctx, ways, r.Target.Ingress))
}

// dialable removes the discovered addresses that must not be dialed. An address in the target file replaces them.
func dialable(ctx context.Context, ways ingress.Ways, configured []target.FileIngress) ingress.Ways {
	all := ingress.Dialable(ctx, ways.Doors)
	ways.Doors = nil
	for _, d := range all {
		if len(d.NotDialed) > 0 && slices.ContainsFunc(configured, func(c target.FileIngress) bool { return d.Serves(c.Host) }) {
			if d.NotDialed = nil; len(d.Entries) == 0 {
				continue
			}
		}
		ways.Doors = append(ways.Doors, d)
	}
	return ways
}

// doorsOf classifies the discovered routes. If there are none, the error is the check's result.
func doorsOf(r *conformance.Case, ways ingress.Ways) (doors, error) {
	if len(ways.Doors) == 0 && len(ways.Unnamed) > 0 {
		return doors{}, r.ObservationError(doors{unnamed: ways.Unnamed}.all())
	}
	if len(ways.Doors) == 0 {
		return doors{}, r.Skip("no Ingress, TLSRoute, HTTPRoute or Route points to a Vault Service in namespace %s (%s)", r.Target.Namespace, strings.Join(ways.Absent, "; "))
	}
	found := sorted(ways.Doors)
	found.unnamed = ways.Unnamed
	return found, nil
}

// doors are the routes to a target's Vault, grouped by whether they can be tested.
type doors struct {
	open []ingress.Door
	// closed are routes without a known controller. unnamed are load balancers whose public name is not known.
	closed, unnamed []string
	// notDialed describes the discovered addresses that were refused.
	notDialed []string
}

func sorted(all []ingress.Door) doors {
	var d doors
	for _, door := range all {
		name := fmt.Sprintf("%s (host %q)", door.Object, door.Host)
		for _, reason := range door.NotDialed {
			d.notDialed = append(d.notDialed, name+" was not checked: "+reason.Error())
		}
		switch {
		case len(door.Entries) > 0:
			d.open = append(d.open, door)
		case len(door.NotDialed) == 0:
			d.closed = append(d.closed, name)
		}
	}
	return d
}

// all returns an error that lists the routes that could not be tested, or nil if there are none. A check that found
// no problem with the other routes is then inconclusive.
func (d doors) all() error {
	var missing []error
	if len(d.closed) > 0 {
		missing = append(missing, fmt.Errorf("%s routes to Vault, but cannot be tested because no controller pod or public address was found: add its host and address under ingress in a target file, or delete it if no controller serves it", strings.Join(d.closed, " and ")))
	}
	for _, why := range d.notDialed {
		missing = append(missing, fmt.Errorf("%s; to test it, add its host and address under ingress in a target file", why))
	}
	for _, why := range d.unnamed {
		missing = append(missing, fmt.Errorf("%s, but the hostname that clients use is unknown: to test it, add its public host under ingress in a target file", why))
	}
	return errors.Join(missing...)
}

// isExternalPassthrough reports whether a route has a controller that Vault's operators cannot inspect, and nothing
// suggests that it holds a key: its pods are unknown, it passes TLS through, and it references no certificate.
func isExternalPassthrough(d ingress.Door) bool {
	return d.Foreign && len(d.Pods) == 0 && d.Passthrough && len(d.Secrets) == 0
}

// showPods explains how to make a controller's pods discoverable.
const showPods = "grant the kubeconfig user permission to list pods, and give the controller's pods the label " + target.NameLabel + " that its chart sets"

// through describes a route and one of its entry points in messages.
func through(d ingress.Door, e ingress.Entry) string {
	return fmt.Sprintf("%s (host %q, through %s)", d.Object, d.Host, e.Name)
}

// isUnreachable distinguishes a failed connection from a rejected handshake.
func isUnreachable(err error) bool {
	var u *unreachable
	return errors.As(err, &u)
}
