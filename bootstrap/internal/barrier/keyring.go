package barrier

import (
	"bytes"
	"compress/gzip"
	"crypto/aes"
	"crypto/cipher"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
)

// Errors of [Entries.Open].
var (
	ErrWrongKey = errors.New("the keys do not match Vault")
	// ErrTorn means that no pod can start from this storage and become active, whichever keys it gets.
	ErrTorn   = errors.New("Vault wrote only part of a key rotation")
	ErrFormat = errors.New("Vault's root key or keyring is missing, or has an unknown format")
)

// headerSize is the size of the term and the format version, which precede the output of AES-GCM in an entry.
const headerSize = 5

// Keyring decrypts the entries of Vault's storage. The caller wipes it.
type Keyring struct {
	keys map[uint32][]byte // by term
	// StaleSealKey means that a rekey ended before it replaced the seal key's copy. Vault starts and serves, but a pod
	// that joins it is challenged for the previous unseal keys, which then do not unseal that pod.
	StaleSealKey bool
}

// Open returns the keyring if a Vault would unseal and become active with these entries. sealKey is the combined unseal
// key, or with auto-unseal, the key that the key service has wrapped.
func (e Entries) Open(sealKey []byte) (Keyring, error) {
	err := e.CheckFormat()
	if err != nil {
		return Keyring{}, err
	}
	stored := e.RootKey().Decrypt(sealKey)
	defer clear(stored)
	if stored == nil {
		return Keyring{}, ErrWrongKey
	}
	var rootKeys [][]byte
	err = json.Unmarshal(stored, &rootKeys)
	if err != nil || len(rootKeys) != 1 {
		return Keyring{}, ErrFormat
	}
	root := Keyring{keys: map[uint32][]byte{1: rootKeys[0]}}
	defer root.Wipe()

	type key struct {
		Term  uint32
		Value []byte
	}
	content, err := Decode[struct{ Keys []key }](root, KeyringPath, e[KeyringPath])
	if err != nil {
		return Keyring{}, ErrTorn
	}
	keyring := Keyring{keys: map[uint32][]byte{}}
	for _, k := range content.Keys {
		keyring.keys[k.Term] = k.Value
	}
	if e[RootKeyCopyPath] != nil {
		copied, _ := Decode[key](keyring, RootKeyCopyPath, e[RootKeyCopyPath]) // empty after an error
		defer clear(copied.Value)
		if !bytes.Equal(copied.Value, rootKeys[0]) {
			keyring.Wipe()
			return Keyring{}, ErrTorn
		}
	}
	if e[SealKeyCopyPath] != nil && !e.Config().AutoUnseal() {
		copied, _ := keyring.decrypt(SealKeyCopyPath, e[SealKeyCopyPath]) // empty after an error
		defer clear(copied)
		keyring.StaleSealKey = !bytes.Equal(copied, sealKey)
	}
	return keyring, nil
}

// CheckFormat returns ErrFormat if no key can be tested against the entries.
func (e Entries) CheckFormat() error {
	if len(e.RootKey().Sealed) == 0 || len(e[KeyringPath]) < headerSize {
		return ErrFormat
	}
	return nil
}

// Wipe overwrites the encryption keys.
func (k Keyring) Wipe() {
	for _, key := range k.keys {
		clear(key)
	}
}

// Decode decrypts an entry that contains JSON, which may be compressed. Its error has no details, which could quote the
// plaintext.
func Decode[T any](k Keyring, path string, value []byte) (decoded T, err error) {
	plain, err := k.decrypt(path, value)
	defer clear(plain)
	packed, compressed := bytes.CutPrefix(plain, []byte("G"))
	if compressed {
		plain, err = decompress(packed)
	}
	if err == nil {
		err = json.Unmarshal(plain, &decoded)
	}
	if err != nil {
		return decoded, fmt.Errorf("cannot decode the entry %s of Vault's storage", path)
	}
	return decoded, nil
}

func decompress(packed []byte) ([]byte, error) {
	unpacked, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		return nil, err
	}
	return io.ReadAll(unpacked)
}

func (k Keyring) decrypt(path string, value []byte) ([]byte, error) {
	if len(value) < headerSize {
		return nil, io.ErrUnexpectedEOF
	}
	block, err := aes.NewCipher(k.keys[binary.BigEndian.Uint32(value)])
	if err != nil {
		return nil, err
	}
	gcm, err := cipher.NewGCMWithRandomNonce(block)
	if err != nil {
		return nil, err
	}
	if value[headerSize-1] == 1 { // the first format does not authenticate the path
		path = ""
	}
	return gcm.Open(nil, nil, value[headerSize:], []byte(path))
}
