package evidence

import (
	"bytes"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"

	"github.com/secure-systems-lab/go-securesystemslib/dsse"
	"github.com/secure-systems-lab/go-securesystemslib/signerverifier"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
)

// largestKey is the size limit of a key file, in bytes. Keys are a few hundred bytes.
const largestKey = 64 << 10

// Signer loads the private key at path to sign the evidence in file. It returns nil if path is empty, which leaves
// signing to another tool.
func Signer(file, path string) (dsse.Signer, error) {
	switch {
	case path == "":
		return nil, nil
	case file == "":
		return nil, errors.New("--key requires --evidence FILE, the evidence file to sign")
	}
	return PrivateKey(path)
}

// PrivateKey reads the key that signs evidence: ed25519 or ECDSA in PEM.
func PrivateKey(path string) (dsse.SignerVerifier, error) {
	key, err := readKey(path)
	if err == nil && key.KeyVal.Private == "" {
		err = errors.New("it is a public key: sign with the private key, and use the public key to verify")
	}
	return newSignerVerifier(path, key, err)
}

// PublicKey reads the key that evidence is verified with.
func PublicKey(path string) (dsse.SignerVerifier, error) {
	key, err := readKey(path)
	if err == nil && key.KeyVal.Private != "" {
		err = fmt.Errorf("it is a private key, which only the signer should have: extract the public key with openssl pkey -in %s -pubout", path)
	}
	return newSignerVerifier(path, key, err)
}

// fingerprint uses a key's ssh-keygen fingerprint as its ID. cosign and other users of the same library expect that
// for a key without an ID.
type fingerprint struct{ dsse.SignerVerifier }

func (f fingerprint) KeyID() (string, error) { return dsse.SHA256KeyID(f.Public()) }

func newSignerVerifier(path string, key *signerverifier.SSLibKey, err error) (dsse.SignerVerifier, error) {
	var made dsse.SignerVerifier
	switch {
	case err != nil:
	case key.KeyType == signerverifier.ED25519KeyType:
		made, err = signerverifier.NewED25519SignerVerifierFromSSLibKey(key)
	case key.KeyType == signerverifier.ECDSAKeyType:
		made, err = signerverifier.NewECDSASignerVerifierFromSSLibKey(key)
	default:
		err = fmt.Errorf("unsupported key type %s: use ed25519 or ECDSA", key.KeyType)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot use key %s: %w", path, err)
	}
	return fingerprint{made}, nil
}

func readKey(path string) (*signerverifier.SSLibKey, error) {
	text, err := bounded.ReadFile(path, largestKey)
	if err != nil {
		return nil, err
	}
	block, rest := pem.Decode(text)
	if block != nil && block.Type == "EC PARAMETERS" { // openssl ecparam writes them before the key
		block, _ = pem.Decode(rest)
	}
	switch {
	case block == nil:
		return nil, errors.New("not a PEM file: generate a key with openssl genpkey -algorithm ed25519")
	case strings.Contains(block.Type, "ENCRYPTED") || strings.Contains(block.Headers["Proc-Type"], "ENCRYPTED"):
		return nil, errors.New("encrypted keys are not supported: generate one without a passphrase with openssl genpkey -algorithm ed25519")
	}
	key, err := signerverifier.LoadKey(bytes.TrimSpace(pem.EncodeToMemory(block)))
	if err != nil {
		return nil, fmt.Errorf("no PEM-encoded key found (%w): generate one with openssl genpkey -algorithm ed25519", err)
	}
	return key, nil
}
