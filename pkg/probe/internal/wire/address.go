package wire

import (
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strconv"
	"strings"
)

// Ingress is a proxy in front of Vault.
type Ingress struct {
	// Address is the base URL that clients use.
	Address string `json:"address"`
	// Via is the host:port to connect to.
	Via string `json:"via"`
	// CA is trusted in addition to the system's root certificates. It is in PEM format.
	CA []byte `json:"caPem,omitempty"`
}

// Roots returns the certificates that the proxy's certificate is verified with.
func (i Ingress) Roots() *x509.CertPool {
	roots, err := x509.SystemCertPool()
	if err != nil {
		roots = x509.NewCertPool()
	}
	roots.AppendCertsFromPEM(i.CA)
	return roots
}

// Plaintext reports whether Vault's listener has TLS disabled.
func (c Config) Plaintext() bool { return strings.HasPrefix(c.Address, "http://") }

// Roots returns the certificates that Vault's certificate is verified with. Without TLS they are nil, which
// means the system's: a standby may still redirect to an https address.
func (c Config) Roots() (*x509.CertPool, error) {
	if c.Plaintext() && len(c.CAPEM) == 0 {
		return nil, nil
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(c.CAPEM) {
		return nil, errors.New("Vault's CA bundle contains no PEM certificate")
	}
	return roots, nil
}

// PodURL is the base URL of one pod. The connection goes to the pod's IP either way, but the proxy of a
// service mesh routes by the Host header, and uses mutual TLS only for names that it knows.
func (c Config) PodURL(pod, ip string) string {
	scheme, host := "https", ip
	if c.Plaintext() {
		scheme = "http"
	}
	if c.PodDomain != "" {
		host = pod + "." + c.PodDomain
	}
	return scheme + "://" + net.JoinHostPort(host, strconv.Itoa(c.SamplePort))
}

func checkAddress(address string) error {
	u, err := url.Parse(address)
	if err != nil || u.Scheme != "https" && u.Scheme != "http" || u.Host == "" {
		return fmt.Errorf("the address %q is not an http or https URL", address)
	}
	return nil
}
