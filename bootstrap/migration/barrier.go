package migration

import (
	"bytes"
	"compress/gzip"
	"crypto/aes"
	"crypto/cipher"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
)

// barrier holds the encryption keys of Vault's storage, by term.
type barrier map[uint32][]byte

// openBarrier decrypts the keyring with the root key.
func openBarrier(rootKey, stored []byte) (barrier, error) {
	type key struct {
		Term  uint32
		Value []byte
	}
	keyring, err := decode[struct{ Keys []key }](barrier{1: rootKey}, keyringKey, stored)
	b := barrier{}
	for _, k := range keyring.Keys {
		b[k.Term] = k.Value
	}
	return b, err
}

// decode decrypts an entry that contains JSON. Its error has no details, which could quote the plaintext.
func decode[T any](b barrier, key string, value []byte) (decoded T, err error) {
	plain, err := b.decrypt(key, value)
	if err != nil || json.Unmarshal(plain, &decoded) != nil {
		return decoded, fmt.Errorf("cannot decode the entry %s of the snapshot: check that the source can restart", key)
	}
	return decoded, nil
}

// decrypt decrypts and decompresses a value, which consists of the term, a format version and the output of AES-GCM.
func (b barrier) decrypt(key string, value []byte) ([]byte, error) {
	const header = 5
	if len(value) < header {
		return nil, io.ErrUnexpectedEOF
	}
	block, err := aes.NewCipher(b[binary.BigEndian.Uint32(value)])
	if err != nil {
		return nil, err
	}
	gcm, err := cipher.NewGCMWithRandomNonce(block)
	if err != nil {
		return nil, err
	}
	if value[header-1] == 1 { // the first format does not authenticate the key
		key = ""
	}
	plain, err := gcm.Open(nil, nil, value[header:], []byte(key))
	packed, compressed := bytes.CutPrefix(plain, []byte("G"))
	if !compressed {
		return plain, err
	}
	unpacked, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		return nil, err
	}
	return io.ReadAll(unpacked)
}
