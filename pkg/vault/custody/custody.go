// Package custody is a client for the key store, the only place where the unseal keys, the root
// token and the provisioner token are stored. The key store is Google Secret Manager or a server
// that implements its gRPC API. To read the provisioner token:
//
//	store, err := custody.Dial(ctx, custody.Config{Project: "my-project"})
//	if err != nil {
//		return err
//	}
//	defer store.Close()
//	secret, err := store.Read(ctx, "vault-provisioner-token")
//
// [Store] is the interface, and [Client] implements it with the official Secret Manager client.
// Every payload is sent with a CRC32C (Castagnoli) checksum: the server rejects a corrupted write,
// and the client rejects a corrupted read with [ErrCorrupt].
//
// Errors have type [*Error]. Use errors.Is to test for [ErrExists], [ErrNotFound], [ErrDenied],
// [ErrUnavailable], [ErrCorrupt], [ErrState] and [ErrInvalid]. [ErrQuota] wraps ErrUnavailable.
// Errors never contain a payload.
package custody

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"time"
)

// Store stores versioned secrets. An id is a short secret name, such as "vault-unseal-share-0", in
// the Store's project.
//
// In addition to the errors that it documents, every method can return ErrDenied, ErrUnavailable or
// ErrInvalid.
type Store interface {
	// Create creates an empty secret. It is atomic and can be used as a lock: exactly one of several
	// concurrent callers succeeds, and the others get ErrExists.
	Create(ctx context.Context, id string) error
	// Add stores payload as a new version and returns the version number. It returns ErrNotFound if
	// the secret does not exist, and ErrCorrupt if the server did not confirm the checksum. The
	// payload may have been stored even if Add fails.
	Add(ctx context.Context, id string, payload []byte) (version string, err error)
	// Read returns the newest enabled version. It returns ErrNotFound if the secret does not exist or
	// has no enabled version, and ErrCorrupt if the checksum does not match.
	Read(ctx context.Context, id string) (Secret, error)
	// Versions lists all versions, newest first. It returns ErrNotFound if the secret does not exist.
	Versions(ctx context.Context, id string) ([]Version, error)
	// List returns the sorted IDs of all secrets that are visible to the caller.
	List(ctx context.Context) ([]string, error)
	// Disable makes a version unreadable until it is enabled again.
	Disable(ctx context.Context, id, version string) error
	// Destroy permanently erases the payload of a version.
	Destroy(ctx context.Context, id, version string) error
}

// Secret is one version of a secret, with its payload. The API does not return the creation time
// with the payload; use [Store.Versions] for that.
type Secret struct {
	Payload Payload
	Version string // number of the version, e.g. "3"
}

// Payload contains secret bytes. It appears as "[redacted]" in all fmt, JSON and slog output.
// Convert it to []byte or string to use the value.
type Payload []byte

const redacted = "[redacted]"

// Wipe overwrites the payload with zeroes.
func (p Payload) Wipe() { clear(p) }

// String implements fmt.Stringer without showing the payload.
func (p Payload) String() string { return redacted }

// Format implements fmt.Formatter so that no verb (%x, %s, %#v, …) shows it.
func (p Payload) Format(s fmt.State, _ rune) { _, _ = io.WriteString(s, redacted) }

// LogValue implements slog.LogValuer without showing the payload.
func (p Payload) LogValue() slog.Value { return slog.StringValue(redacted) }

// MarshalText implements encoding.TextMarshaler, which encoding/json uses too.
func (p Payload) MarshalText() ([]byte, error) { return []byte(redacted), nil }

// String describes the secret without its payload.
func (s Secret) String() string {
	return fmt.Sprintf("version %s, payload %s", s.Version, redacted)
}

// Format implements fmt.Formatter so that no verb shows the payload.
func (s Secret) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, s.String()) }

// LogValue implements slog.LogValuer without showing the payload.
func (s Secret) LogValue() slog.Value {
	return slog.GroupValue(
		slog.String("version", s.Version),
		slog.String("payload", redacted),
	)
}

// State is the state of a secret version.
type State string

// The states of a version. Only an enabled version can be read.
const (
	Enabled   State = "enabled"
	Disabled  State = "disabled"
	Destroyed State = "destroyed"
)

// Version describes one version of a secret, without its payload.
type Version struct {
	Name    string // number of the version, e.g. "3"
	State   State
	Created time.Time
	// Etag changes with every change of the state. It is empty if the store does not report it.
	Etag string
}
