// Package issuer is a small certificate authority for clusters without cert-manager. It issues ECDSA P-256 roots and
// server certificates in the format of a kubernetes.io/tls Secret with ca.crt. A root can be stored in such a Secret
// too, so that clients already trust a renewed certificate.
// Not intended for use outside vaultproof.
package issuer

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"time"
)

// skew is how far a verifier's clock may be behind ours.
const skew = 5 * time.Minute

// CA is a root that signs server certificates.
type CA struct {
	cert *x509.Certificate
	key  crypto.Signer
	pem  []byte
}

// Keypair is a certificate with its key and the root that signed it, as PEM.
type Keypair struct {
	Cert, Key, CA []byte
}

// NewCA creates a root with the given name that is valid for validFor.
func NewCA(name string, validFor time.Duration) (*CA, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("generating the key of root CA %q: %w", name, err)
	}
	return selfSigned(&x509.Certificate{Subject: pkix.Name{CommonName: name}}, key, validFor)
}

// Extend returns the root with a new validity. Its name and key stay the same, so a client that has either of the two
// certificates accepts everything that the root signs.
func (c *CA) Extend(validFor time.Duration) (*CA, error) { return selfSigned(c.cert, c.key, validFor) }

// selfSigned issues a root with the subject and the key ID of like.
func selfSigned(like *x509.Certificate, key crypto.Signer, validFor time.Duration) (*CA, error) {
	name, now := like.Subject.CommonName, time.Now()
	template := &x509.Certificate{
		Subject:               like.Subject,
		RawSubject:            like.RawSubject,
		SubjectKeyId:          like.SubjectKeyId,
		NotBefore:             now.Add(-skew),
		NotAfter:              now.Add(validFor),
		IsCA:                  true,
		BasicConstraintsValid: true,
		// It may not sign intermediate CAs.
		MaxPathLenZero: true,
		KeyUsage:       x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, fmt.Errorf("signing root CA %q: %w", name, err)
	}
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, fmt.Errorf("parsing the new root CA %q: %w", name, err)
	}
	return &CA{cert: cert, key: key, pem: encode("CERTIFICATE", der)}, nil
}

// PEM returns the root's certificate.
func (c *CA) PEM() []byte { return c.pem }

// Server signs a certificate for names, each a DNS name (a wildcard may be its first
// label) or an IP address. It never outlives the root.
func (c *CA) Server(commonName string, names []string, validFor time.Duration) (Keypair, error) {
	if len(names) == 0 {
		return Keypair{}, errors.New("a server certificate needs at least one name")
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return Keypair{}, fmt.Errorf("generating the key of %q: %w", commonName, err)
	}
	now := time.Now()
	template := &x509.Certificate{
		Subject:               pkix.Name{CommonName: commonName},
		NotBefore:             now.Add(-skew),
		NotAfter:              now.Add(min(validFor, c.cert.NotAfter.Sub(now))),
		BasicConstraintsValid: true,
		KeyUsage:              x509.KeyUsageDigitalSignature,
		ExtKeyUsage:           []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	for _, name := range names {
		if ip := net.ParseIP(name); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
			continue
		}
		template.DNSNames = append(template.DNSNames, name)
	}
	der, err := x509.CreateCertificate(rand.Reader, template, c.cert, &key.PublicKey, c.key)
	if err != nil {
		return Keypair{}, fmt.Errorf("signing the certificate of %q: %w", commonName, err)
	}
	encoded, err := encodeKey(key)
	if err != nil {
		return Keypair{}, fmt.Errorf("encoding the key of %q: %w", commonName, err)
	}
	return Keypair{Cert: encode("CERTIFICATE", der), Key: encoded, CA: c.pem}, nil
}

func encodeKey(key crypto.Signer) ([]byte, error) {
	pkcs8, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	return encode("PRIVATE KEY", pkcs8), nil
}

func encode(kind string, der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})
}

// Loopback returns a certificate for a server on localhost, and the new root with the given name that signed it.
func Loopback(rootName string, validFor time.Duration) (_ tls.Certificate, rootPEM []byte, _ error) {
	ca, err := NewCA(rootName, validFor)
	if err != nil {
		return tls.Certificate{}, nil, err
	}
	pair, err := ca.Server("localhost", []string{"localhost", "127.0.0.1"}, validFor)
	if err != nil {
		return tls.Certificate{}, nil, err
	}
	certificate, err := tls.X509KeyPair(pair.Cert, pair.Key)
	return certificate, pair.CA, err
}
