package issuer

import (
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"
)

// Keypair returns the root and its key, to be stored for the next renewal. It is as sensitive as a server key and
// valid for longer.
func (c *CA) Keypair() (Keypair, error) {
	key, err := encodeKey(c.key)
	if err != nil {
		return Keypair{}, fmt.Errorf("encoding the key of root CA %q: %w", c.cert.Subject.CommonName, err)
	}
	return Keypair{Cert: c.pem, Key: key, CA: c.pem}, nil
}

// LoadCA loads a root written by Keypair or another issuer. It returns an error if the key does not match or the
// certificate is not a CA.
func LoadCA(pair Keypair) (*CA, error) {
	loaded, err := tls.X509KeyPair(pair.Cert, pair.Key)
	if err != nil {
		return nil, fmt.Errorf("reading the root CA certificate and key: %w", err)
	}
	key, ok := loaded.PrivateKey.(crypto.Signer)
	if !ok {
		return nil, fmt.Errorf("the root CA key has type %T, which cannot sign", loaded.PrivateKey)
	}
	root := loaded.Leaf
	if !root.IsCA || root.KeyUsage&x509.KeyUsageCertSign == 0 {
		return nil, fmt.Errorf("certificate %q is not a CA certificate", root.Subject.CommonName)
	}
	return &CA{cert: root, key: key, pem: encode("CERTIFICATE", root.Raw)}, nil
}

// NotAfter returns the root's expiry time.
func (c *CA) NotAfter() time.Time { return c.cert.NotAfter }

// Trusted reports whether a PEM bundle contains the root, with any validity.
func (c *CA) Trusted(bundle []byte) bool {
	return slices.ContainsFunc(Certificates(bundle), func(cert *x509.Certificate) bool { return identity(cert) == identity(c.cert) })
}

// Signed reports whether the root signed the first certificate of a PEM chain.
func (c *CA) Signed(chain []byte) bool {
	leaf, err := Leaf(chain)
	return err == nil && leaf.CheckSignatureFrom(c.cert) == nil
}

// ErrOtherCA means that a renewal would change the CA that clients must trust.
var ErrOtherCA = errors.New("the root CA did not sign the current certificate, or is not in its ca.crt")

// Renew issues a certificate with a new key and the same root, names and lifetime as the current one.
func (c *CA) Renew(current Keypair) (Keypair, error) {
	leaf, err := Leaf(current.Cert)
	if err != nil {
		return Keypair{}, err
	}
	if !c.Signed(current.Cert) || !c.Trusted(current.CA) {
		return Keypair{}, ErrOtherCA
	}
	names := append([]string(nil), leaf.DNSNames...)
	for _, ip := range leaf.IPAddresses {
		names = append(names, ip.String())
	}
	return c.Server(leaf.Subject.CommonName, names, lifetime(leaf))
}

// RenewAt returns when a certificate is due for renewal: after half of its lifetime.
func RenewAt(leaf *x509.Certificate) time.Time { return leaf.NotAfter.Add(-lifetime(leaf) / 2) }

func lifetime(leaf *x509.Certificate) time.Duration { return leaf.NotAfter.Sub(leaf.NotBefore) - skew }

// Announce publishes the root that will sign the next certificate. current stays in use, and the new root is added
// to its CA bundle. The root is also appended to the served chain, so that a client can see which servers have it.
func (c *CA) Announce(current Keypair, at time.Time) Keypair {
	announced := Keypair{Cert: current.Cert, Key: current.Key, CA: Bundle(at, c.pem, current.CA)}
	if !c.Trusted(current.Cert) {
		announced.Cert = append(append([]byte(nil), current.Cert...), c.pem...)
	}
	return announced
}

// Leaf returns the first certificate of a PEM chain.
func Leaf(chain []byte) (*x509.Certificate, error) {
	all := Certificates(chain)
	if len(all) == 0 {
		return nil, errors.New("no certificate found")
	}
	return all[0], nil
}
