// Package blob decodes what Vault encrypts with its seal: the message BlobInfo of hashicorp/go-kms-wrapping.
package blob

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
)

// Blob is a value that is encrypted with AES-GCM.
type Blob struct {
	// Sealed is the nonce, followed by the ciphertext. It is empty if the format is not recognized.
	Sealed []byte
	// With auto-unseal, WrappedKey is the blob's own key, as version KeyVersion of the key service encrypted it.
	WrappedKey []byte
	KeyVersion string
}

// Parse copies the fields of a message.
func Parse(message []byte) Blob {
	const ciphertextField, nonceField, keyInfoField, keyIDField, wrappedKeyField = 1, 2, 5, 3, 5
	keyInfo := Field(message, keyInfoField)
	return Blob{
		Sealed:     slices.Concat(Field(message, nonceField), Field(message, ciphertextField)),
		WrappedKey: bytes.Clone(Field(keyInfo, wrappedKeyField)),
		KeyVersion: string(Field(keyInfo, keyIDField)),
	}
}

// Decrypt returns the plaintext, or nil if key did not encrypt the blob.
func (b Blob) Decrypt(key []byte) []byte {
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil
	}
	gcm, err := cipher.NewGCMWithRandomNonce(block)
	if err != nil {
		return nil
	}
	plaintext, _ := gcm.Open(nil, nil, b.Sealed, nil) // nil after an error
	return plaintext
}

// Fits reports whether key encrypted the blob.
func (b Blob) Fits(key []byte) bool { return b.Decrypt(key) != nil }

// Field returns a length-delimited field of a protobuf message, or nil if it is absent or the message is malformed.
func Field(message []byte, wanted protowire.Number) (value []byte) {
	for len(message) > 0 {
		number, kind, n := protowire.ConsumeTag(message)
		if n < 0 {
			return nil
		}
		message = message[n:]
		n = protowire.ConsumeFieldValue(number, kind, message)
		if n < 0 {
			return nil
		}
		if number == wanted && kind == protowire.BytesType {
			value, _ = protowire.ConsumeBytes(message)
		}
		message = message[n:]
	}
	return value
}
