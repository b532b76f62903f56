package target

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"github.com/hashicorp/vault/api"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/deploy/access"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/pkg/testkit/testvault"
)

// jwtVault is a real Vault whose JWT auth method trusts a static key.
type jwtVault struct {
	*testvault.Vault
	signer jose.Signer
}

func startJWTVault(t *testing.T) jwtVault {
	v := testvault.Start(t)
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	testutil.Must(t, err)
	public, err := x509.MarshalPKIXPublicKey(key.Public())
	testutil.Must(t, err)
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: key}, nil)
	testutil.Must(t, err)
	testutil.Must(t, v.Root().Sys().PutPolicy("nightly", access.Failover.Policy()))
	testutil.Must(t, v.Root().Sys().EnableAuthWithOptions("ci/jwt", &api.EnableAuthOptions{Type: "jwt"}))
	_, err = v.Root().Logical().Write("auth/ci/jwt/config", map[string]any{
		"jwt_validation_pubkeys": string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: public})),
	})
	testutil.Must(t, err)
	return jwtVault{v, signer}
}

// target writes the documented role with the given changes, and returns a Target that has not logged in yet.
func (v jwtVault) target(t *testing.T, changes map[string]any, expires time.Duration) (vault *Target, signed string) {
	name := strings.ToLower(filepath.Base(t.Name()))
	role := map[string]any{
		"role_type": "jwt", "user_claim": "sub", "bound_audiences": "vaultproof", "bound_subject": "job",
		"token_policies": "nightly", "token_ttl": "1h",
	}
	maps.Copy(role, changes)
	_, err := v.Root().Logical().Write("auth/ci/jwt/role/"+name, role)
	testutil.Must(t, err)
	signed, err = jwt.Signed(v.signer).Claims(jwt.Claims{
		Subject: "job", Audience: jwt.Audience{"vaultproof"},
		NotBefore: jwt.NewNumericDate(time.Now().Add(-2 * time.Hour)), Expiry: jwt.NewNumericDate(time.Now().Add(expires)),
	}).Serialize()
	testutil.Must(t, err)
	file := filepath.Join(t.TempDir(), "jwt")
	testutil.WriteFile(t, file, signed+"\n")
	ca, err := os.ReadFile(v.CAFile)
	testutil.Must(t, err)
	pod := &corev1.Pod{
		Namespace: "ns", Name: "vault-0", Status: corev1.PodStatus{Phase: corev1.PodRunning},
	}
	return &Target{
		Config: &rest.Config{}, Client: fake.NewClientset(pod), Namespace: "ns", Selector: labels.Everything(),
		CA: ca, ServerName: "localhost", options: Options{Login: Login{Role: name, Auth: "auth/ci/jwt/", JWTFile: file}},
		dial: func(ctx context.Context, _ string, _ int) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", v.Listen)
		},
	}, signed
}

func captureLoginLog(t *testing.T) *bytes.Buffer {
	var log bytes.Buffer
	previous := slog.Default()
	slog.SetDefault(slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug})))
	t.Cleanup(func() { slog.SetDefault(previous) })
	return &log
}

func TestLogin(t *testing.T) {
	v := startJWTVault(t)

	t.Run("lifecycle", func(t *testing.T) {
		g, log := NewWithT(t), captureLoginLog(t)
		vault, signed := v.target(t, nil, time.Hour)
		ctx, interrupt := context.WithCancel(t.Context())
		defer interrupt()
		g.Expect(vault.tryLogIn(ctx)).To(Succeed())
		token := string(vault.admin)
		g.Expect(vault.Needles(ctx)).To(ConsistOf(HaveField("Value", []byte(token))))

		g.Expect(os.Remove(vault.options.Login.JWTFile)).To(Succeed())
		g.Expect(vault.LogIn(ctx)).To(Succeed(), "a second login")
		g.Expect(v.Root().Sys().Seal()).To(Succeed())
		v.Unseal()
		g.Expect(vault.session.renew(ctx)).To(Equal(time.Hour))
		g.Expect(vault.WithProvisioner(ctx, func(c *api.Client) error {
			_, err := MakeToken(ctx, c, "vaultproof-probe", `path "sys/health" { capabilities = ["read"] }`, "1h")
			return errors.Join(err, RemoveRole(ctx, c, "vaultproof-probe"))
		})).To(Succeed(), "the token of the load")

		interrupt()
		vault.LogOut(ctx)
		vault.LogOut(ctx)
		g.Expect(v.Alive(token)).To(BeFalse())
		g.Expect(log.String()).To(BeEmpty())
		described := fmt.Sprint(vault.Found(), vault.Unseen())
		g.Expect(described).To(ContainSubstring("login at auth/ci/jwt with role lifecycle"))
		g.Expect(described).NotTo(Or(ContainSubstring(token), ContainSubstring(signed)))
	})

	t.Run("audit", func(t *testing.T) {
		g := NewWithT(t)
		vault, _ := v.target(t, nil, time.Hour)
		vault.readsOnly = true
		g.Expect(vault.tryLogIn(t.Context())).To(Succeed())
		err := vault.WithProvisioner(t.Context(), func(c *api.Client) error { return c.Sys().PutPolicy("vaultproof-probe", "#") })
		g.Expect(err).To(MatchError(ErrReadOnly))
		vault.LogOut(t.Context())
		g.Expect(v.Alive(string(vault.admin))).To(BeFalse())
	})

	t.Run("sealed", func(t *testing.T) {
		g := NewWithT(t)
		vault, _ := v.target(t, nil, time.Hour)
		vault.fileKeys = [][]byte{[]byte(v.Keys.KeysB64[0])}
		g.Expect(v.Root().Sys().Seal()).To(Succeed())
		err := vault.tryLogIn(t.Context())
		v.Unseal()
		g.Expect(err).NotTo(HaveOccurred())
		g.Expect(vault.WithRoot(t.Context(), nil)).To(MatchError(ErrNoActive), "no root token may replace the login")
		g.Expect(vault.LogIn(t.Context())).To(Succeed())
		defer vault.LogOut(t.Context())
		g.Expect(v.Alive(string(vault.admin))).To(BeTrue())
		g.Expect(vault.Unseen()).NotTo(HaveKey(adminToken))
	})

	for name, c := range map[string]struct {
		role    map[string]any
		warning string
	}{
		"batch":      {map[string]any{"token_type": "batch"}, "is not renewable"},
		"no-default": {map[string]any{"token_no_default_policy": true}, "do not allow auth/token/revoke-self"},
	} {
		t.Run(name, func(t *testing.T) {
			g, log := NewWithT(t), captureLoginLog(t)
			vault, _ := v.target(t, c.role, time.Hour)
			g.Expect(vault.tryLogIn(t.Context())).To(Succeed())
			vault.LogOut(t.Context())
			g.Expect(log.String()).To(ContainSubstring(c.warning))
			g.Expect(strings.Count(log.String(), "\n")).To(Equal(1))
		})
	}

	for name, c := range map[string]struct {
		expires time.Duration
		change  func(*Target)
		want    string
	}{
		"expired":     {-time.Hour, func(*Target) {}, "token is expired"},
		"other-role":  {time.Hour, func(t *Target) { t.options.Login.Role = "typo" }, `with role "typo": HTTP 400`},
		"other-mount": {time.Hour, func(t *Target) { t.options.Login.Auth = "" }, "at auth/kubernetes"},
		"not-a-mount": {time.Hour, func(t *Target) { t.options.Login.Auth = "../secret" }, "is not a mount path"},
		"not-a-jwt":   {time.Hour, func(t *Target) { t.options.Login.JWTFile = v.CAFile }, "must contain only a JWT"},
		"insecure":    {time.Hour, func(t *Target) { t.Config.Insecure = true }, "insecure-skip-tls-verify"},
		"jwt-as-path": {time.Hour, func(t *Target) {
			content, _ := os.ReadFile(t.options.Login.JWTFile)
			t.options.Login.JWTFile = string(content)
		}, "not to a JWT"},
	} {
		t.Run(name, func(t *testing.T) {
			g := NewWithT(t)
			vault, signed := v.target(t, nil, c.expires)
			c.change(vault)
			err := vault.tryLogIn(t.Context())
			g.Expect(err).To(MatchError(ContainSubstring(c.want)))
			g.Expect(err.Error()).NotTo(Or(ContainSubstring(signed), ContainSubstring("\n")))
			g.Expect(vault.HasAdminToken()).To(BeFalse())
		})
	}

	t.Run("unverified", func(t *testing.T) {
		g := NewWithT(t)
		vault, signed := v.target(t, nil, time.Hour)
		vault.ServerName = "other.example"
		client, done, err := vault.podClient("vault-0", time.Second, false)
		g.Expect(err).NotTo(HaveOccurred())
		defer done()
		_, err = client.Logical().Write("auth/ci/jwt/login", map[string]any{"role": "unverified", "jwt": signed})
		g.Expect(err).To(MatchError(ContainSubstring("certificate")))
	})

	t.Run("supplied", func(t *testing.T) {
		g, log := NewWithT(t), captureLoginLog(t)
		vault, _ := v.target(t, nil, time.Hour)
		vault.admin, vault.explicit.TokenFile = []byte(v.Keys.RootToken), "token"
		g.Expect(vault.tryLogIn(t.Context())).To(Succeed())
		vault.LogOut(t.Context())
		g.Expect(string(vault.admin)).To(Equal(v.Keys.RootToken))
		g.Expect(v.Alive(v.Keys.RootToken)).To(BeTrue())
		g.Expect(log.String()).To(ContainSubstring("is ignored"))
	})
}

func TestLoginErrorOmitsTheJWT(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, `{"errors": ["invalid: head.claims.signature"]}`, http.StatusBadRequest)
	}))
	defer server.Close()
	_, err := requestToken(t.Context(), func(context.Context) (*api.Client, func(), error) {
		client, err := api.NewClient(&api.Config{Address: server.URL})
		return client, func() {}, err
	}, "auth/jwt", "role", "head.claims.signature")
	NewWithT(t).Expect(err).To(MatchError(And(ContainSubstring("invalid: "), Not(ContainSubstring("claims")))))
}

func TestLoginTokenOutlivesOutages(t *testing.T) {
	log := captureLoginLog(t)
	synctest.Test(t, func(t *testing.T) {
		g, start := NewWithT(t), time.Now()
		const ttl, maxTTL = time.Hour, 6 * time.Hour
		expires := ttl
		keepRenewed(t.Context(), ttl, func(context.Context) (time.Duration, error) {
			now := time.Since(start)
			g.Expect(now).To(BeNumerically("<", expires))
			if slices.Contains([]time.Duration{1, 4, 7}, now/(30*time.Minute)) {
				return 0, ErrNoActive // three outages of 30 minutes
			}
			expires = min(now+ttl, maxTTL)
			return (expires - now).Truncate(time.Second), nil
		})
		g.Expect(expires).To(Equal(maxTTL))
		g.Expect(log.String()).To(ContainSubstring("token_max_ttl"))
		g.Expect(strings.Count(log.String(), "\n")).To(Equal(1))
	})
}

func TestLoginRenewalEndsIfVaultRejectsIt(t *testing.T) {
	log := captureLoginLog(t)
	synctest.Test(t, func(t *testing.T) {
		g, attempts := NewWithT(t), 0
		keepRenewed(t.Context(), time.Hour, func(context.Context) (time.Duration, error) {
			attempts++
			return 0, &api.ResponseError{StatusCode: http.StatusForbidden}
		})
		g.Expect(attempts).To(Equal(1))
		g.Expect(log.String()).To(ContainSubstring("cannot renew"))
	})
}
