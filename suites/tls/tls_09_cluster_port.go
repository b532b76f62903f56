package tls

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/base/issuer"
	"github.com/vaultproof/vaultproof/pkg/conformance"
)

// The ALPN protocols of Vault's cluster port (vault/sdk/helper/consts).
const (
	raftALPN       = "raft_storage_v1"
	forwardingALPN = "req_fw_sb-act_v1"
)

// rejectionTimeout is how long to wait for a server to reject a client, which it normally does immediately.
const rejectionTimeout = 5 * time.Second

var tls09 = conformance.Check{
	ID: "TLS-09", Area: area, Level: conformance.Must, Concurrency: conformance.ReadOnly,
	Title:     "the cluster port rejects unknown clients",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick,
	Assertion: "the cluster port rejects plaintext, unknown protocols, and clients with no certificate or one from another CA",
	Source:    "HashiCorp Vault, high availability internals: mutual TLS between servers; raft stream layer",
	Observe:   "sends plain HTTP and TLS handshakes to every pod's cluster port (8201 unless configured otherwise): without ALPN, with an unknown protocol, and with the Raft and request forwarding protocols and an untrusted client certificate",
	Duration:  9 * time.Second,
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskData,
		Problem: "The cluster port accepts unauthenticated connections",
		Impact:  "An unauthorized server can take part in Raft replication.",
		Fix:     "Do not terminate TLS in front of port 8201.",
	},
}

var _ = conformance.Assert(tls09, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	pods := vaultPods(ctx, g, r)
	untrusted := conformance.Observe(untrustedCertificate())

	r.By("connecting to every pod's cluster port without valid credentials")
	tried, port := 0, r.Target.ClusterPort(r.Traits.Servers)
	for _, pod := range pods {
		where := fmt.Sprintf("port %d of pod %s", port, pod.Name)
		to := toPod(r.Target, pod.Name, port)
		for _, attempt := range intrusions(untrusted) {
			got, err := attempt.try(ctx, to)
			if isRefused(err) && r.Traits.Standalone {
				r.Omit("%s, on which nothing listens", where)
				break
			}
			if err != nil {
				return r.ObservationError(fmt.Errorf("connecting to %s (the cluster port): %w", where, err))
			}
			g.Expect(got).To(beRejected(where, attempt.what))
			tried++
		}
	}
	r.Measure("attempts_total", float64(tried))
	if tried == 0 {
		return r.NotApplicable("Vault has no high availability, so nothing listens on the cluster port")
	}
	return nil
})

// untrustedCertificate returns a client certificate from a new CA.
func untrustedCertificate() (tls.Certificate, error) {
	ca, err := issuer.NewCA("not the CA of this Vault", 24*time.Hour)
	if err != nil {
		return tls.Certificate{}, err
	}
	pair, err := ca.Server("stranger", []string{"localhost"}, 24*time.Hour)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(pair.Cert, pair.Key)
}

// intrusion is one unauthorized connection attempt to the cluster port.
type intrusion struct {
	what string
	// config is the TLS configuration, or nil for plaintext.
	config *tls.Config
}

func intrusions(untrusted tls.Certificate) []intrusion {
	connect := func(what string, client bool, protocols ...string) intrusion {
		config := unverified("localhost")
		config.NextProtos = protocols
		if client {
			config.Certificates = []tls.Certificate{untrusted}
		}
		return intrusion{what, config}
	}
	return []intrusion{
		{"plain HTTP", nil},
		connect("TLS without ALPN", false),
		connect("TLS with HTTP/2", false, "h2"),
		connect("TLS with an unknown protocol", true, "vaultproof/1"),
		connect("TLS with the Raft protocol and no certificate", false, raftALPN),
		connect("TLS with the Raft protocol and a certificate from another CA", true, raftALPN),
		connect("TLS with the forwarding protocol and no certificate", false, forwardingALPN),
		connect("TLS with the forwarding protocol and a certificate from another CA", true, forwardingALPN),
	}
}

// serverResponse is the server's reaction to an attempt.
type serverResponse struct {
	response response // the response to plain HTTP
	accepted bool     // the handshake succeeded and the connection stayed open
}

// try makes the attempt. In TLS 1.3, a client learns of a rejection only after the handshake, so it also reads from
// the connection. An error means that the port was unreachable.
func (i intrusion) try(ctx context.Context, to dial) (serverResponse, error) {
	if i.config == nil {
		got, err := plainRequest(ctx, to)
		return serverResponse{response: got}, err
	}
	var accepted bool
	_, err := handshake(ctx, to, i.config, func(conn *tls.Conn) error {
		if err := conn.SetReadDeadline(time.Now().Add(rejectionTimeout)); err != nil {
			return err
		}
		n, err := conn.Read(make([]byte, 1))
		accepted = n > 0 || err == nil || isTimeout(err)
		return nil
	})
	if isUnreachable(err) {
		return serverResponse{}, err
	}
	return serverResponse{accepted: accepted}, nil
}

// plainRequest sends a plaintext request. A connection that is closed without a response is not an error.
func plainRequest(ctx context.Context, to dial) (response, error) {
	return overTCP(ctx, to, func(conn net.Conn) (response, error) {
		if _, err := io.WriteString(conn, healthRequest); err != nil {
			return response{}, noListenerError(conn, err) // nil if the server closed the connection before the request was sent
		}
		return readResponse(conn)
	})
}

// beRejected succeeds if the server rejected an attempt.
func beRejected(where, what string) OmegaMatcher {
	return conformance.Matcher(func(got serverResponse) error {
		switch {
		case got.accepted:
			return fmt.Errorf("%s accepted %s; it must accept only mutual TLS from the servers of this Vault cluster", where, what)
		case got.response.ofVault(), got.response.status != 0 && got.response.status != http.StatusBadRequest:
			return fmt.Errorf("%s responded to %s with status %d, expected no response", where, what, got.response.status)
		}
		return nil
	})
}
