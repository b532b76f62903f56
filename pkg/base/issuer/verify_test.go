package issuer

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"math/big"
	"testing"
	"time"
)

// signedCA returns a CA that may sign other CAs. It is a root if parent is nil.
func signedCA(t *testing.T, name string, parent *CA) *CA {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: name},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}
	if parent == nil {
		parent = &CA{cert: template, key: key}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, parent.cert, &key.PublicKey, parent.key)
	if err != nil {
		t.Fatal(err)
	}
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	return &CA{cert: cert, key: key, pem: encode("CERTIFICATE", der)}
}

func TestVerifyFollowsIntermediateCAs(t *testing.T) {
	root := signedCA(t, "root", nil)
	intermediate := signedCA(t, "intermediate", root)
	p, err := intermediate.Server("vault", names, 24*time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	p.Cert, p.CA = append(p.Cert, intermediate.PEM()...), root.PEM()
	if err := Verify(p, names, time.Now()); err != nil {
		t.Error(err)
	}
	p.CA = signedCA(t, "other root", nil).PEM()
	if Verify(p, names, time.Now()) == nil {
		t.Error("a chain to another root was accepted")
	}
}
