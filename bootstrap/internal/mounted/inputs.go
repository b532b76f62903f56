package mounted

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/base/issuer"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
)

// Certificate is the pod's certificate, with its key and its CA. It must be valid for serverName.
func Certificate(certFile, keyFile, caFile, serverName string) Input {
	return Input{
		Files: []string{certFile, keyFile, caFile}, Required: true, Amend: trustLoadablePair,
		Check: func(next, _ [][]byte) error {
			return issuer.Verify(issuer.Keypair{Cert: next[0], Key: next[1], CA: next[2]}, []string{serverName}, time.Now())
		},
	}
}

// trustLoadablePair adds a rejected certificate to the copy of the CA if its key matches, because Vault then loads it at
// any SIGHUP, such as that for a new audit file. The sidecar must still reach that Vault; see podtls.Trust.
func trustLoadablePair(next, last [][]byte) [][]byte {
	pair, err := tls.X509KeyPair(next[0], next[1])
	if err != nil || bytes.Equal(next[0], last[0]) {
		return last
	}
	leaf := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: pair.Leaf.Raw})
	if bytes.Contains(last[2], leaf) {
		return last
	}
	return [][]byte{last[0], last[1], slices.Concat(last[2], []byte("\n"), leaf)}
}

func single(file string, check func(next, last []byte) error) Input {
	return Input{Files: []string{file}, Check: func(next, last [][]byte) error { return check(next[0], last[0]) }}
}

// CA is a bundle of certificates.
func CA(file string) Input {
	return single(file, func(next, _ []byte) error {
		if !x509.NewCertPool().AppendCertsFromPEM(next) {
			return errors.New("the file has no PEM certificate")
		}
		return nil
	})
}

// bearerToken matches what an HTTP header can carry as a token.
var bearerToken = regexp.MustCompile(`^\s*[!-~]+\s*$`)

// Token is a bearer token. A JWT is replaced only by another JWT.
func Token(file string) Input {
	return single(file, func(next, last []byte) error {
		if !bearerToken.Match(next) || isJWT(last) && !isJWT(next) {
			return errors.New("the file has no valid token")
		}
		return nil
	})
}

func isJWT(token []byte) bool {
	parts := strings.Split(string(token), ".")
	if len(parts) != 3 || parts[2] == "" {
		return false
	}
	claims, err := base64.RawURLEncoding.DecodeString(parts[1])
	return err == nil && json.Valid(claims)
}

// Namespace is the name of the pod's namespace, which cannot change.
func Namespace(file string) Input {
	return single(file, func(next, last []byte) error {
		if len(next) == 0 || len(last) > 0 && !bytes.Equal(next, last) {
			return errors.New("the file does not have the name of this pod's namespace")
		}
		return nil
	})
}

// Policy is a policy of Vault.
func Policy(file string) Input {
	in := single(file, func(next, _ []byte) error {
		if len(bytes.TrimSpace(next)) == 0 {
			return errors.New("the file is empty")
		}
		return CheckHCL(string(next))
	})
	in.Required = true
	return in
}

// CheckHCL tolerates a repeated setting, which only some versions of Vault reject.
func CheckHCL(text string) error {
	err := vaulthcl.CheckSyntax(text)
	if err != nil && !err.Duplicate {
		return fmt.Errorf("the file is not valid HCL: %w", err)
	}
	return nil
}
