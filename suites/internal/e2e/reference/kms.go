package reference

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"testing"

	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager"
)

const (
	// SealKey is the name of the seal's key in Cloud KMS.
	SealKey    = "projects/reference/locations/global/keyRings/vault/cryptoKeys/unseal"
	sealStanza = `seal "gcpckms" {
          project    = "reference"
          region     = "global"
          key_ring   = "vault"
          crypto_key = "unseal"
        }`
	// sealPrincipal is the identity that the token server gives to Vault's pods.
	sealPrincipal = "system:serviceaccount:" + CloudNamespace + ":vault-seal"
)

// KMS returns the admin client of the Cloud KMS server. It rotates [SealKey], disables its versions, and lists the calls.
func (v *Vault) KMS() secretmanager.AdminClient {
	transport := &http.Transport{
		DisableKeepAlives: true,
		DialContext:       func(ctx context.Context, _, _ string) (net.Conn, error) { return v.dial(ctx, kmsServer, 8080) },
	}
	return secretmanager.AdminClient{URL: "http://localhost", Token: v.Cloud.AdminToken, HTTP: &http.Client{Transport: transport}}
}

// RevokeSealPermission removes Vault's roles on its key until the test ends.
func (v *Vault) RevokeSealPermission(t testing.TB) {
	t.Helper()
	harness.Cleanup(t, v.grantSeal)
	harness.Must(t, v.KMS().SetGrants(t.Context()))
}

// StartKMSOutage makes every call to Cloud KMS fail until the test ends.
func (v *Vault) StartKMSOutage(t testing.TB) {
	t.Helper()
	harness.Cleanup(t, v.KMS().ClearFaults)
	harness.Must(t, v.KMS().SetFaults(t.Context(), secretmanager.Fault{KMS: true, Mode: secretmanager.FaultUnavailable}))
}

func (v *Vault) grantSeal(ctx context.Context) error {
	return v.KMS().SetGrants(ctx, secretmanager.SealGrants(sealPrincipal, SealKey)...)
}

// configureKMS makes the server trust the cluster's tokens, and creates the seal's key.
func (v *Vault) configureKMS(ctx context.Context) error {
	keys, err := secretmanager.FetchJWKS(ctx, v.config)
	if err != nil {
		return err
	}
	keys.Audience = CloudNamespace
	return poll(ctx, func(ctx context.Context) error {
		identity, err := v.exec(ctx, kmsServer, "/usr/local/bin/secretmanager", "identity")
		if err != nil {
			return err
		}
		if err := json.Unmarshal([]byte(identity), &v.Cloud); err != nil {
			return err
		}
		return errors.Join(v.KMS().SetJWKS(ctx, keys), v.KMS().ApplyKey(ctx, secretmanager.Key{Name: SealKey}), v.grantSeal(ctx))
	})
}
