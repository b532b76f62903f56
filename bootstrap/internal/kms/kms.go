// Package kms is the sidecar's client of the Cloud KMS key with which Vault unseals itself. It only reads, encrypts
// and decrypts: it cannot change a key or a key version.
//
// Its errors are of type *custody.Error, and custody.ErrState means that a key version is not enabled.
package kms

import (
	"context"
	"fmt"
	"net/url"
	"time"

	"cloud.google.com/go/kms/apiv1/kmspb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

// callTimeout bounds one call.
const callTimeout = 5 * time.Second

// Key is a Cloud KMS key.
type Key struct {
	custody.KMSKey
	config custody.Config
	conn   custody.Connection
	api    kmspb.KeyManagementServiceClient
}

// Dial prepares a connection with the key store's credentials. The caller must close the key.
func Dial(ctx context.Context, config custody.Config, name string) (*Key, error) {
	key, err := custody.ParseKMSKey(name)
	if err != nil {
		return nil, fmt.Errorf("--kms-key: %w", err)
	}
	conn, err := custody.DialService(ctx, config, custody.KMSHost)
	if err != nil {
		return nil, err
	}
	return &Key{KMSKey: key, config: config, conn: conn, api: kmspb.NewKeyManagementServiceClient(conn)}, nil
}

// Close closes the connection.
func (k *Key) Close() error { return k.conn.Close() }

// call returns the context of one call. Google routes a request to the key's region by this header.
func (k *Key) call(ctx context.Context, field string) (context.Context, context.CancelFunc) {
	ctx = metadata.AppendToOutgoingContext(ctx, "x-goog-request-params", field+"="+url.QueryEscape(k.String()))
	return context.WithTimeout(ctx, callTimeout)
}

// Check makes the calls that Vault needs to start and to unseal.
func (k *Key) Check(ctx context.Context) error {
	bounded, cancel := k.call(ctx, "name")
	defer cancel()
	key, err := k.api.GetCryptoKey(bounded, &kmspb.GetCryptoKeyRequest{Name: k.String()})
	if err != nil {
		return k.failure("read", err)
	}
	ciphertext, err := k.Encrypt(ctx, []byte("check"))
	if err != nil {
		return k.withRescue(ctx, err, key.GetPrimary().GetName())
	}
	_, err = k.Decrypt(ctx, ciphertext)
	return err
}

// Encrypt encrypts with the primary version.
func (k *Key) Encrypt(ctx context.Context, plaintext []byte) ([]byte, error) {
	ctx, cancel := k.call(ctx, "name")
	defer cancel()
	response, err := k.api.Encrypt(ctx, &kmspb.EncryptRequest{Name: k.String(), Plaintext: plaintext})
	return response.GetCiphertext(), k.failure("encrypt with", err)
}

// Decrypt decrypts with the version that encrypted. The caller overwrites the result.
func (k *Key) Decrypt(ctx context.Context, ciphertext []byte) ([]byte, error) {
	ctx, cancel := k.call(ctx, "name")
	defer cancel()
	response, err := k.api.Decrypt(ctx, &kmspb.DecryptRequest{Name: k.String(), Ciphertext: ciphertext})
	return response.GetPlaintext(), k.failure("decrypt with", err)
}

// failure classifies the error of a call, and adds the fix.
func (k *Key) failure(operation string, err error) error {
	if err == nil {
		return nil
	}
	failed := &custody.Error{Op: operation + " the Cloud KMS key", Resource: k.String(), Err: err}
	switch status.Code(err) {
	case codes.Unauthenticated: // also if no token could be fetched
		failed.Kind = custody.ErrUnavailable
		failed.Remedy = "check that this pod gets a token: on GKE, from the metadata server, with Workload Identity"
	case codes.PermissionDenied:
		failed.Kind = custody.ErrDenied
		failed.Remedy = "grant this pod's service account roles/cloudkms.cryptoKeyEncrypterDecrypter and " +
			"roles/cloudkms.viewer on the key"
	case codes.NotFound:
		failed.Kind, failed.Remedy = custody.ErrNotFound, "check the name of the key"
	case codes.FailedPrecondition:
		failed.Kind = custody.ErrState
		failed.Remedy = "enable that key version; if it is scheduled for destruction, first run " +
			"`gcloud kms keys versions restore`"
	case codes.InvalidArgument:
		failed.Kind, failed.Remedy = custody.ErrInvalid, "check that this is the key that encrypted the data"
	default:
		failed.Kind = custody.ErrUnavailable
		failed.Remedy = "check that Cloud KMS is up, and that this pod can reach " + custody.KMSHost
	}
	return failed
}
