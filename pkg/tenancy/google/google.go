// Package google fakes the Google APIs that Vault's GCP auth method calls (service account keys, service accounts and
// access tokens), signs JWTs as Google does, and tests which logins a real Vault accepts.
// Not intended for use outside vaultproof.
//
// All keys are generated in the process and are not valid anywhere else.
package google

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"net"
	"net/http"
	"time"

	"github.com/vaultproof/vaultproof/pkg/base/issuer"
)

const (
	// project is the project of all accounts.
	project = "vaultproof-lab"
	// keyBits is the length of Google's own keys.
	keyBits = 2048
	// lifetime exceeds the duration of any use of the fake API.
	lifetime = 24 * time.Hour
)

// account is a service account with one key.
type account struct {
	email string
	id    string // the permanent unique ID
	key   *rsa.PrivateKey
	keyID string
	cert  []byte // of the key, as PEM
	gone  bool   // deleted, but its keys are still served
}

// fakeAPI is a TLS server on loopback with its own root CA.
type fakeAPI struct {
	accounts map[string]*account // by e-mail address
	root     []byte              // PEM
	url      string
	server   *http.Server
}

func newAccount(name string, id int64) (*account, error) {
	key, err := rsa.GenerateKey(rand.Reader, keyBits)
	if err != nil {
		return nil, fmt.Errorf("generating the key of account %s: %w", name, err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(id), Subject: pkix.Name{CommonName: name},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(lifetime),
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		return nil, fmt.Errorf("creating the certificate of account %s: %w", name, err)
	}
	return &account{
		email: name + "@" + project + ".iam.gserviceaccount.com", id: fmt.Sprint(id),
		key: key, keyID: "key-of-" + name, cert: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}),
	}, nil
}

// serve starts the fake API with the given accounts.
func serve(accounts ...*account) (*fakeAPI, error) {
	certificate, root, err := issuer.Loopback("stand-in for Google", lifetime)
	if err != nil {
		return nil, fmt.Errorf("preparing the certificate of the fake Google API: %w", err)
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, fmt.Errorf("opening a port for the fake Google API: %w", err)
	}
	s := &fakeAPI{accounts: map[string]*account{}, root: root, url: "https://" + listener.Addr().String()}
	for _, a := range accounts {
		s.accounts[a.email] = a
	}
	s.server = &http.Server{Handler: s.routes(), ReadHeaderTimeout: 10 * time.Second}
	secured := tls.NewListener(listener, &tls.Config{Certificates: []tls.Certificate{certificate}, MinVersion: tls.VersionTLS12})
	go func() { _ = s.server.Serve(secured) }() // runs until close
	return s, nil
}

func (s *fakeAPI) close(ctx context.Context) error {
	if err := s.server.Shutdown(ctx); err != nil {
		return errors.Join(fmt.Errorf("stopping the fake Google API: %w", err), s.server.Close())
	}
	return nil
}

// routes serves the endpoints that Vault calls, in the formats that Google documents.
func (s *fakeAPI) routes() http.Handler {
	mux := http.NewServeMux()
	// Google's own signing keys. No test token is signed with them.
	mux.HandleFunc("GET /oauth2/v1/certs", func(w http.ResponseWriter, _ *http.Request) { writeJSON(w, map[string]string{}) })
	mux.HandleFunc("GET /service_accounts/v1/metadata/x509/{email}", func(w http.ResponseWriter, q *http.Request) {
		a := s.accounts[q.PathValue("email")]
		if a == nil {
			http.NotFound(w, q)
			return
		}
		writeJSON(w, map[string]string{a.keyID: string(a.cert)})
	})
	mux.HandleFunc("GET /v1/projects/-/serviceAccounts/{email}", func(w http.ResponseWriter, q *http.Request) {
		a := s.accounts[q.PathValue("email")]
		if a == nil || a.gone {
			http.NotFound(w, q)
			return
		}
		writeJSON(w, map[string]string{
			"name": "projects/" + project + "/serviceAccounts/" + a.email, "projectId": project, "uniqueId": a.id, "email": a.email,
		})
	})
	mux.HandleFunc("POST /token", func(w http.ResponseWriter, _ *http.Request) {
		writeJSON(w, map[string]any{"access_token": "of-the-stand-in", "token_type": "Bearer", "expires_in": int(lifetime.Seconds())})
	})
	return mux
}

func writeJSON(w http.ResponseWriter, what any) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(what) // the client may have disconnected
}

// credentials returns the service account key file with which Vault authenticates to the fake API.
func (s *fakeAPI) credentials(a *account) ([]byte, error) {
	text, err := json.Marshal(map[string]string{
		"type": "service_account", "project_id": project, "client_email": a.email, "client_id": a.id,
		"private_key_id": a.keyID, "token_uri": s.url + "/token",
		"private_key": string(pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(a.key)})),
	})
	if err != nil {
		return nil, fmt.Errorf("encoding credentials for the fake Google API: %w", err)
	}
	return text, nil
}
