package expiry

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/deploy/audit"
	"github.com/vaultproof/vaultproof/pkg/testkit/testvault"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess/assesstest"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/sidecar"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

type data = map[string]any

func TestWithARealVault(t *testing.T) {
	vault := testvault.Start(t)
	root := vault.Root()
	write := func(t *testing.T, path string, body data) *api.Secret {
		t.Helper()
		secret, err := root.Logical().Write(path, body)
		if err != nil {
			t.Fatal(err)
		}
		return secret
	}
	// The reader has only the documented read-only policy.
	write(t, "sys/policies/acl/audit", data{"policy": audit.Policy})
	auditor := vault.Client(write(t, "auth/token/create", data{"policies": "audit", "no_default_policy": true, "ttl": "30m"}).Auth.ClientToken)
	in := func(d time.Duration) Reader {
		return Reader{Client: auditor, Rand: rand.New(rand.NewPCG(1, 1)), Now: time.Now().Add(d)}
	}

	t.Run("tokens", func(t *testing.T) {
		maxTTL, err := in(0).MaxTokenTTL(t.Context())
		if err != nil || maxTTL != 32*day {
			t.Fatalf("got a max TTL of %s (%v), want Vault's default", maxTTL, err)
		}
		tokens := func() []walk.Token {
			sample, err := walk.SampleTokens(t.Context(), auditor, in(0).Rand, walk.MaxTokens)
			if err != nil {
				t.Fatal(err)
			}
			return sample.Tokens
		}
		write(t, "auth/token/create-orphan", data{"policies": "default", "period": "24h", "display_name": "renews"})
		write(t, "auth/token/create", data{"policies": "default", "ttl": "20m", "renewable": false, "display_name": "terraform"})
		before := tokens()
		assesstest.Want(t, Tokens(before, sidecar.Status{}, maxTTL, time.Now()), "", "")

		made := write(t, "auth/token/create", data{"policies": "default", "no_parent": true, "ttl": "2h", "explicit_max_ttl": "2h", "display_name": "external-secrets"})
		result := Tokens(tokens(), sidecar.Status{}, maxTTL, time.Now())
		assesstest.Want(t, result, "", "token-external-secrets")
		if text := fmt.Sprint(result); len(result.Warnings) != 1 || strings.Contains(text, made.Auth.Accessor) {
			t.Errorf("got %s, want one warning without the full accessor", text)
		}

		assesstest.Want(t, Tokens(tokens(), sidecar.Status{}, maxTTL, time.Now().Add(115*time.Minute)), "token-external-secrets", "")

		write(t, "auth/token/create-orphan", data{"policies": "default", "ttl": "48h", "renewable": false})
		missed, err := in(0).UnsampledTokens(t.Context(), before)
		if err != nil || len(missed) != 2 {
			t.Fatalf("got %+v (%v), want the two tokens that the sample lacks", missed, err)
		}
		assesstest.Want(t, Tokens(missed, sidecar.Status{}, maxTTL, time.Now()), "", "token from auth/token/create-orphan")
	})

	t.Run("secret IDs", func(t *testing.T) {
		write(t, "sys/auth/approle", data{"type": "approle"})
		for role, ttl := range map[string]string{"lasting": "0", "delivered": "10m"} {
			write(t, "auth/approle/role/"+role, data{"secret_id_ttl": ttl})
			write(t, "auth/approle/role/"+role+"/secret-id", nil)
		}
		assesstest.Want(t, in(0).SecretIDs(t.Context()), "", "")
		write(t, "auth/approle/role/shop", data{"secret_id_ttl": "240h"})
		write(t, "auth/approle/role/shop/secret-id", nil)
		assesstest.Want(t, in(0).SecretIDs(t.Context()), "", "of auth/approle/role/shop expires on")
		assesstest.Want(t, in(235*time.Hour).SecretIDs(t.Context()), "of auth/approle/role/shop expires on", "")
	})

	t.Run("PKI", func(t *testing.T) {
		write(t, "sys/mounts/pki", data{"type": "pki", "config": data{"max_lease_ttl": "87600h"}})
		assesstest.Want(t, in(0).PKI(t.Context()), "", "")
		write(t, "pki/root/generate/internal", data{"common_name": "root", "issuer_name": "root", "key_type": "ec", "ttl": "8760h"})
		write(t, "pki/root/generate/internal", data{"common_name": "retired", "issuer_name": "retired", "key_type": "ec", "ttl": "1h"})
		assesstest.Want(t, in(0).PKI(t.Context()), "", "")
		assesstest.Want(t, in(2*day).PKI(t.Context()), "", "the CRL of PKI mount pki/ expires")
		assesstest.Want(t, in(4*day).PKI(t.Context()), "", "the CRL of PKI mount pki/ expired")
		write(t, "pki/config/crl", data{"disable": true})
		assesstest.Want(t, in(200*day).PKI(t.Context()), "", "")
		assesstest.Want(t, in(300*day).PKI(t.Context()), "", "pki/issuer/root expires")
		assesstest.Want(t, in(400*day).PKI(t.Context()), "", "pki/issuer/root expired")
		write(t, "pki/roles/web", data{"allow_any_name": true})
		assesstest.Want(t, in(400*day).PKI(t.Context()), "pki/issuer/root expired", "")

		write(t, "pki/roles/web", data{"allow_any_name": true, "ttl": "720h", "key_type": "ec"})
		assesstest.Want(t, in(200*day).PKI(t.Context()), "", "")
		assesstest.Want(t, in(320*day).PKI(t.Context()), "", "issuing with pki/roles/web stops")
		assesstest.Want(t, in(335*day-6*time.Hour).PKI(t.Context()), "(in 6 hours), because its TTL of 30 days", "")
		write(t, "pki/issuer/root", data{"issuer_name": "root", "leaf_not_after_behavior": "truncate"})
		assesstest.Want(t, in(340*day).PKI(t.Context()), "", "pki/issuer/root expires")
		assesstest.Want(t, in(360*day).PKI(t.Context()), "pki/issuer/root expires", "")
	})

	t.Run("stored certificates", func(t *testing.T) {
		want := func(after time.Duration, warning string) {
			t.Helper()
			result, _ := in(after).StoredCertificates(t.Context())
			assesstest.Want(t, result, "", warning)
		}
		want(0, "")
		for range fewCertificates {
			write(t, "pki/issue/web", data{"common_name": "web"})
		}
		want(0, "PKI mount pki/ stores 1002 certificates and grows by about")
		want(100*day, "")
		write(t, "pki/config/auto-tidy", data{"enabled": true, "tidy_cert_store": true})
		want(0, "")
		write(t, "sys/mounts/unlisted", data{"type": "pki"})
		want(0, "cannot check how many certificates PKI mount unlisted/")
	})

	t.Run("PKI mount that the policy lacks", func(t *testing.T) {
		write(t, "sys/mounts/pki_int", data{"type": "pki", "config": data{"max_lease_ttl": "8760h"}})
		write(t, "pki_int/root/generate/internal", data{"common_name": "int", "issuer_name": "int", "key_type": "ec", "ttl": "2400h"})
		write(t, "pki_int/config/crl", data{"disable": true})
		result := in(95 * day).PKI(t.Context())
		if got := fmt.Sprint(result.Err()); !strings.Contains(got, "pki_int/issuer/int expires") {
			t.Errorf("got the defects %s, want the CA", got)
		}
		if len(result.Gaps) != 1 || !walk.Denied(result.Gaps[0].Err) || !strings.HasSuffix(result.Gaps[0].Err.Error(), "audit policy for it") {
			t.Errorf("got the gaps %v, want one denial with its fix", result.Gaps)
		}
		if err := in(101 * day).PKI(t.Context()).Err(); err != nil {
			t.Errorf("got %v for a mount that may be abandoned", err)
		}
	})

	t.Run("auth CAs", func(t *testing.T) {
		write(t, "sys/auth/kubernetes", data{"type": "kubernetes"})
		write(t, "sys/auth/cert", data{"type": "cert"})
		assesstest.Want(t, in(0).AuthCertificates(t.Context()), "", "")
		write(t, "auth/kubernetes/config", data{"kubernetes_host": "https://kubernetes.invalid", "kubernetes_ca_cert": string(newCA(t, 1000*day))})
		write(t, "auth/kubernetes/role/app", data{"bound_service_account_names": "app", "bound_service_account_namespaces": "app"})
		write(t, "auth/cert/certs/old", data{"certificate": string(newCA(t, 100*day))})
		assesstest.Want(t, in(0).AuthCertificates(t.Context()), "", "")
		assesstest.Want(t, in(200*day).AuthCertificates(t.Context()), "auth/cert/certs/old expired", "")
		write(t, "auth/cert/certs/new", data{"certificate": string(newCA(t, 2000*day))})
		assesstest.Want(t, in(200*day).AuthCertificates(t.Context()), "", "auth/cert/certs/old expired")
		assesstest.Want(t, in(1100*day).AuthCertificates(t.Context()), "kubernetes_ca_cert in auth/kubernetes/config expired", "certs/old")
	})

	t.Run("encryption key", func(t *testing.T) {
		if result := in(0).EncryptionKey(t.Context()); len(result.Warnings) > 0 || len(result.Rows) != 1 || *result.Rows[0].Used == 0 {
			t.Errorf("got %+v, want one row with the operation count", result)
		}
	})

	t.Run("without permissions", func(t *testing.T) {
		reader := in(4000 * day)
		reader.Client = vault.Client(write(t, "auth/token/create", data{"policies": "default", "ttl": "30m"}).Auth.ClientToken)
		assesstest.Want(t, reader.PKI(t.Context()), "", "cannot check PKI issuers")
		assesstest.Want(t, reader.AuthCertificates(t.Context()), "", "cannot check the CAs")
		assesstest.Want(t, reader.SecretIDs(t.Context()), "", "cannot check AppRole")
	})
}
