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

// lookTimeout bounds one handshake, or one question, through a door or to a pod.
const lookTimeout = 10 * time.Second

// dial opens a connection to what is looked at.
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

// unverified is for a handshake in which what is shown is looked at, and nothing of value
// is said.
func unverified(name string) *tls.Config {
	return &tls.Config{ServerName: name, InsecureSkipVerify: true}
}

// greet makes a handshake and hands the connection to talk, which may be nil.
func greet(ctx context.Context, to dial, config *tls.Config, talk func(*tls.Conn) error) (tls.ConnectionState, error) {
	ctx, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()
	raw, err := to(ctx)
	if err != nil {
		return tls.ConnectionState{}, &unreachable{err}
	}
	defer raw.Close()
	if err := raw.SetDeadline(time.Now().Add(lookTimeout)); err != nil {
		return tls.ConnectionState{}, &unreachable{err}
	}
	conn := tls.Client(raw, config)
	if err := conn.HandshakeContext(ctx); err != nil {
		if ctx.Err() != nil || isTimeout(err) { // silence is no refusal
			err = &unreachable{fmt.Errorf("no response to the TLS handshake: %w", err)}
		} else if nobody := nobodyAt(raw, err); nobody != nil {
			err = nobody
		}
		return tls.ConnectionState{}, err
	}
	if talk != nil {
		err = talk(conn)
	}
	return conn.ConnectionState(), err
}

// reasonWithin is how long a connection that broke is listened to for the reason.
const reasonWithin = 100 * time.Millisecond

// nobodyAt returns an error if a connection broke because nobody listens at its other end. A port-forward
// opens all the same, and tells when it is read from.
func nobodyAt(conn net.Conn, broke error) error {
	if !isRefused(broke) && conn.SetReadDeadline(time.Now().Add(reasonWithin)) == nil {
		_, broke = conn.Read(make([]byte, 1))
	}
	if !isRefused(broke) {
		return nil
	}
	return &unreachable{broke}
}

// isRefused reports whether a connection did not come about because nobody listens. The kubelet says so in
// words.
func isRefused(err error) bool {
	return errors.Is(err, syscall.ECONNREFUSED) || err != nil && strings.Contains(err.Error(), "connection refused")
}

func isTimeout(err error) bool {
	var failure net.Error
	return errors.As(err, &failure) && failure.Timeout()
}

// unreachable is the error of a connection that did not come about, or on which nobody
// answered, as opposed to a handshake that was refused.
type unreachable struct{ cause error }

func (e *unreachable) Error() string { return e.cause.Error() }
func (e *unreachable) Unwrap() error { return e.cause }

// leafOf is the certificate that is shown for a name.
func leafOf(ctx context.Context, to dial, name string) (*x509.Certificate, error) {
	state, err := greet(ctx, to, unverified(name), nil)
	if err != nil {
		return nil, err
	}
	return state.PeerCertificates[0], nil
}

// certificateOf is what the active pod shows; nil where TLS is off.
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

// passesAll reports whether an address that somebody told of passes every handshake on to Vault,
// whose certificate is own, whatever the name in it. So does a load balancer that does not look into
// TLS: it is for Vault alone and has no use for a key. A controller in the cluster is for others, too.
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

// ask sends a request over a connection and reads what comes back.
func ask(conn io.ReadWriter, request string) (answer, error) {
	if _, err := io.WriteString(conn, request); err != nil {
		return answer{}, fmt.Errorf("sending a request: %w", err)
	}
	return readAnswer(conn)
}

// readAnswer reads a response until the connection ends. A server that closes the connection without a response has
// rejected the request. A timeout or a port without a listener shows nothing, and is an error.
func readAnswer(conn io.Reader) (answer, error) {
	got, err := io.ReadAll(io.LimitReader(conn, maxAnswer))
	if len(got) == 0 && (isRefused(err) || isTimeout(err)) {
		return answer{}, &unreachable{fmt.Errorf("no response: %w", err)}
	}
	return parseAnswer(got), nil
}

// waysTo finds the ways to Vault from outside, and notes what kinds of them could not be
// looked for.
func waysTo(ctx context.Context, r *conformance.Case) (ingress.Ways, error) {
	ways, err := ingress.To(ctx, r.Target)
	if len(r.Target.Ingress) > 0 { // the load balancers are among them
		ways.Unnamed = nil
	}
	ways.Doors = withTold(ways.Doors, r.Target.Ingress)
	for _, why := range ways.Absent {
		r.Note("one type of ingress resource was not searched: %s", why)
	}
	for _, why := range ways.Hidden {
		r.Unchecked("all routes to Vault", errors.New(why))
	}
	return ways, err
}

// withTold adds the doors that the target file names. Where one is for the host of a door that nobody is seen to
// serve, it is how that door is reached.
func withTold(doors []ingress.Door, all []target.FileIngress) []ingress.Door {
	for _, told := range all {
		doors = slices.DeleteFunc(doors, func(d ingress.Door) bool { return len(d.Entries) == 0 && d.Serves(told.Host) })
		doors = append(doors, ingress.Told(told.Host, told.Address))
	}
	return doors
}

// doorsTo finds the ways to Vault that can be looked through. Its error is the check's
// verdict where there is none.
func doorsTo(ctx context.Context, r *conformance.Case) (doors, error) {
	ways, err := waysTo(ctx, r)
	if err != nil {
		return doors{}, r.CannotTell(err)
	}
	return doorsOf(r, ways)
}

// doorsToDial is doorsTo for a check that connects to the entries.
func doorsToDial(ctx context.Context, r *conformance.Case) (doors, error) {
	ways, err := waysTo(ctx, r)
	if err != nil {
		return doors{}, r.CannotTell(err)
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

// doorsOf are those of ways that were found.
func doorsOf(r *conformance.Case, ways ingress.Ways) (doors, error) {
	if len(ways.Doors) == 0 && len(ways.Unnamed) > 0 {
		return doors{}, r.CannotTell(doors{unnamed: ways.Unnamed}.all())
	}
	if len(ways.Doors) == 0 {
		return doors{}, r.Skip("no Ingress, TLSRoute, HTTPRoute or Route points to a Vault Service in namespace %s (%s)", r.Target.Namespace, strings.Join(ways.Absent, "; "))
	}
	found := sorted(ways.Doors)
	found.unnamed = ways.Unnamed
	return found, nil
}

// doors are the ways to Vault of a target.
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

// all is nil if every door was there to be looked through; else the check, which found
// nothing wrong with the others, cannot tell.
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

// isBeyond reports whether nobody who looks after Vault can have the controller of a door looked at, and nothing
// speaks for a key there: it is none whose pods are known, passes TLS on and is given no certificate.
func isBeyond(d ingress.Door) bool {
	return d.Foreign && len(d.Pods) == 0 && d.Passthrough && len(d.Secrets) == 0
}

// showPods is how the controller of a door gets into sight.
const showPods = "grant the kubeconfig user permission to list pods, and give the controller's pods the label " + target.NameLabel + " that its chart sets"

// through names a door in messages.
func through(d ingress.Door, e ingress.Entry) string {
	return fmt.Sprintf("%s (host %q, through %s)", d.Object, d.Host, e.Name)
}

// isUnreachable tells a connection that did not come about from a refused handshake.
func isUnreachable(err error) bool {
	var u *unreachable
	return errors.As(err, &u)
}
