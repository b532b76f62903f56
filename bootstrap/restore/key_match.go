package restore

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"encoding/base64"
	"errors"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/bootstrap/internal/gf256"
	"github.com/vaultproof/vaultproof/bootstrap/snapshot"
	"google.golang.org/protobuf/encoding/protowire"
)

// errUnknown means that the checksum list's encryption is not recognized, so the keys cannot be verified.
var errUnknown = errors.New("cannot determine from the snapshot whether the unseal keys match")

// Fits reports whether the unseal keys (base64) match the snapshot, by decrypting its checksum list with the key that
// they combine to. It changes nothing, and returns an error if a match cannot be determined.
func Fits(info snapshot.Info, shares [][]byte) (bool, error) {
	if len(shares) == 0 {
		return false, errUnknown
	}
	sealed, err := blob(info.Sealed)
	if err != nil {
		return false, err
	}
	key, err := combine(shares)
	if err != nil {
		return false, err
	}
	defer clear(key)
	block, err := aes.NewCipher(key)
	if err != nil {
		return false, nil // the shares of a key of another length
	}
	gcm, err := cipher.NewGCM(block)
	if err != nil {
		return false, errUnknown
	}
	if len(sealed) < gcm.NonceSize() {
		return false, errUnknown
	}
	sums, err := gcm.Open(nil, sealed[:gcm.NonceSize()], sealed[gcm.NonceSize():], nil)
	return err == nil && slices.Equal(sorted(sums), sorted(info.Sums)), nil
}

// sorted returns the sorted lines of a checksum list, which Vault writes in any order.
func sorted(list []byte) []string { return slices.Sorted(strings.Lines(string(list))) }

// blob extracts the ciphertext from field 1 of its protobuf envelope.
func blob(message []byte) ([]byte, error) {
	number, kind, n := protowire.ConsumeTag(message)
	if n < 0 || number != 1 || kind != protowire.BytesType {
		return nil, errUnknown
	}
	sealed, m := protowire.ConsumeBytes(message[n:])
	if m < 0 {
		return nil, errUnknown
	}
	return sealed, nil
}

// combine reconstructs the key from Shamir shares, as Vault does. Each key byte is a polynomial over GF(256) evaluated
// at 0. A share holds the values at one point, followed by that point. A single share is the key itself.
func combine(shares [][]byte) ([]byte, error) {
	parts := make([][]byte, len(shares))
	defer func() {
		for _, p := range parts {
			clear(p)
		}
	}()
	for i, share := range shares {
		parts[i] = make([]byte, base64.StdEncoding.DecodedLen(len(share)))
		n, err := base64.StdEncoding.Decode(parts[i], share)
		if err != nil {
			return nil, errors.New("an unseal key in the key store is not valid base64")
		}
		parts[i] = parts[i][:n]
		if n != len(parts[0]) || n < 2 {
			return nil, errors.New("the unseal keys in the key store differ in length")
		}
	}
	if len(parts) == 1 {
		return bytes.Clone(parts[0]), nil
	}
	last := len(parts[0]) - 1
	points := make([]byte, len(parts))
	for i, part := range parts {
		points[i] = part[last]
	}
	weights, distinct := gf256.Weights(0, points)
	if !distinct {
		return nil, errors.New("two secrets in the key store contain the same unseal key")
	}
	key := make([]byte, last)
	for i, part := range parts {
		for k := range key {
			key[k] ^= gf256.Multiply(part[k], weights[i])
		}
	}
	return key, nil
}
