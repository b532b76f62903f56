package registrar

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/control"
)

// Access provides the dedicated certificate by which Vault trusts the registrar.
type Access struct {
	// Dir is mounted in Vault's container at the service account path.
	Dir string
	// Pair is the file with the registrar's certificate and key. It must last as long as the pod. The supervisor
	// needs it in Dir, as registrar.pem, to stand in for a sidecar that is down.
	Pair string
}

// Prepare creates the certificate unless a previous run did, and writes Vault's files to Dir. Vault reads them only at
// startup and then trusts no other certificate, so the certificate must last as long as the pod.
func (a Access) Prepare() error {
	pair, err := os.ReadFile(a.Pair)
	if err == nil {
		_, err = tls.X509KeyPair(pair, pair)
	}
	if err != nil { // missing or unusable
		if pair, err = newPair(); err != nil {
			return fmt.Errorf("creating the registrar's certificate: %w", err)
		}
		if err := control.Replace(a.Pair, pair); err != nil {
			return fmt.Errorf("saving the registrar's certificate (set --registrar-pair to a writable file): %w", err)
		}
	}
	cert, _ := pem.Decode(pair) // comes before the key
	// Vault's container waits for the certificate, so that comes last.
	err = control.Replace(filepath.Join(a.Dir, "token"), []byte("none"))
	if err == nil {
		err = control.Replace(filepath.Join(a.Dir, "ca.crt"), pem.EncodeToMemory(cert))
	}
	if err != nil {
		return fmt.Errorf("publishing the registrar's certificate to Vault (set --registrar-access to a directory that both containers mount): %w", err)
	}
	return nil
}

// newPair returns a self-signed loopback certificate and its key as PEM. It is always valid, so clock skew is harmless.
func newPair() ([]byte, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1),
		Subject:      pkix.Name{CommonName: "registrar"},
		NotBefore:    time.Unix(0, 0),
		NotAfter:     time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC), // RFC 5280: never
		KeyUsage:     x509.KeyUsageDigitalSignature,
		ExtKeyUsage:  []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
		IPAddresses:  []net.IP{net.IPv4(127, 0, 0, 1), net.IPv6loopback},
	}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		return nil, err
	}
	secret, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	return append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: secret})...), nil
}
