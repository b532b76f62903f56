package snapshot

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"

	"google.golang.org/protobuf/encoding/protowire"
)

// The storage keys that Vault reads while it is sealed, in the order in which a snapshot has them.
const (
	storedKeysKey = "core/hsm/barrier-unseal-keys"
	recoveryKey   = "core/recovery-config"
	sealKey       = "core/seal-config"
)

var errNoSeal = errors.New("no seal configuration found")

// WrappedKey is the key that protects Vault's root key, as a key service encrypted it.
type WrappedKey struct {
	Version    string // the name of the key version in the key service
	Ciphertext []byte
}

// sealConfig is Vault's plaintext configuration of unseal keys or recovery keys.
type sealConfig struct {
	Type      string `json:"type"`
	Shares    int    `json:"secret_shares"`
	Threshold int    `json:"secret_threshold"`
}

// readSeal finds the seal configuration in state.bin, a sequence of length-prefixed protobuf messages with the key in
// field 1 and the value in field 2.
func (i *Info) readSeal(r io.Reader) error {
	in := bufio.NewReader(r)
	room := make([]byte, small)
	var recovery sealConfig
	for {
		size, err := binary.ReadUvarint(in)
		if errors.Is(err, io.EOF) {
			return errNoSeal
		} else if err != nil {
			return err
		}
		if size > small {
			if _, err := io.CopyN(io.Discard, in, int64(size)); err != nil {
				return err
			}
			continue
		}
		message := room[:size]
		if _, err := io.ReadFull(in, message); err != nil {
			return err
		}
		switch string(field(message, 1)) {
		case storedKeysKey:
			i.RootKey = wrappedKey(field(message, 2))
		case recoveryKey:
			_ = json.Unmarshal(field(message, 2), &recovery) // zero means unknown
		case sealKey:
			var config sealConfig
			if json.Unmarshal(field(message, 2), &config) != nil {
				continue
			}
			i.SealType = config.Type
			if i.AutoUnseal() {
				config = recovery
			}
			i.Shares, i.Threshold = config.Shares, config.Threshold
			return nil
		}
	}
}

// AutoUnseal reports whether the snapshot is known to require a key service instead of unseal keys.
func (i *Info) AutoUnseal() bool { return i.SealType != "" && i.SealType != "shamir" }

// wrappedKey decodes the message BlobInfo of hashicorp/go-kms-wrapping.
func wrappedKey(blob []byte) WrappedKey {
	const keyInfoField, keyIDField, wrappedKeyField = 5, 3, 5
	keyInfo := field(blob, keyInfoField)
	return WrappedKey{Version: string(field(keyInfo, keyIDField)), Ciphertext: bytes.Clone(field(keyInfo, wrappedKeyField))}
}

// field returns a length-delimited field of a protobuf message, or nil if it is absent or the message is malformed.
func field(message []byte, wanted protowire.Number) (value []byte) {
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
