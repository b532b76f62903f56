//go:build e2e

package disaster

import (
	"context"
	"log/slog"
	"net"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"golang.org/x/oauth2"
	authenticationv1 "k8s.io/api/authentication/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager/secretmanagertest"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

const (
	project                   = secretmanagertest.Project
	firstRegion, secondRegion = "europe-west1", "europe-west4"
	shares                    = 5
	secrets                   = "projects/" + project + "/secrets/" + stack.DefaultPrefix + "-"
)

// keyStore is a Secret Manager and Cloud KMS on this machine's address in the nodes' network. Unlike the stack's
// container, it trusts two clusters.
type keyStore struct {
	admin    secretmanager.AdminClient
	endpoint string
	ca       []byte
	trusted  secretmanager.JWKS
	ring     *keys.Ring // the operator's access
}

func serveKeyStore(t *testing.T) *keyStore {
	host := docker(t, "inspect", "--format", "{{.NetworkSettings.Networks.kind.Gateway}}", harness.Cluster()+"-control-plane")
	t.Setenv("NO_PROXY", os.Getenv("NO_PROXY")+","+host)
	port := "0"
	if *sealName == cloudKMS {
		port = "443" // Vault has no setting for another port
	}
	dir := t.TempDir()
	authority, err := secretmanager.LoadAuthority(dir)
	harness.Must(t, err)
	tls, err := authority.ServerTLS([]string{secretmanager.KMSHost}, []net.IP{net.ParseIP(host)})
	harness.Must(t, err)
	server, err := secretmanager.New(secretmanager.Options{Dir: dir, TLS: tls, Log: slog.New(slog.DiscardHandler)})
	harness.Must(t, err)
	listener, err := net.Listen("tcp", net.JoinHostPort(host, port))
	harness.Must(t, err)
	// The server outlives the test's context, because the cleanup restarts the first cluster's pods.
	serving, stop := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- server.Serve(serving, listener) }()
	admin := httptest.NewServer(server.Admin())
	t.Cleanup(func() {
		admin.Close()
		stop()
		harness.Must(t, <-ended)
		harness.Must(t, server.Close())
	})
	k := &keyStore{
		admin:    secretmanager.AdminClient{URL: admin.URL, Token: server.AdminToken()},
		endpoint: listener.Addr().String(), ca: authority.PEM(),
	}

	// As on GKE, Terraform creates the secrets in both regions, and the sidecar creates the claim in the first.
	for _, grant := range secretmanager.SidecarGrants("", project, stack.DefaultPrefix, shares) {
		_, id, _ := strings.Cut(grant.Prefix, "/secrets/")
		if grant.OnSecret && grant.Role == secretmanager.RoleKeeper {
			_, err := server.CreateSecret(t.Context(), secretmanagertest.Replicated(id, firstRegion, secondRegion))
			harness.Must(t, err)
		}
	}
	harness.Must(t, k.admin.ApplyKey(t.Context(), secretmanager.Key{Name: secretmanagertest.SealKey}))
	runner := secretmanagertest.Principal(target.SystemNamespace, target.RunnerAccount)
	harness.Must(t, server.SetGrants([]secretmanager.Grant{
		{Principal: runner, Role: secretmanager.RoleViewer, Prefix: "projects/" + project},
		{Principal: runner, Role: secretmanager.RoleAccessor, Prefix: secrets},
	}))
	return k
}

// trust gives the pods of a site the access of the gke module.
func (k *keyStore) trust(t *testing.T, s *site) {
	signing, err := secretmanager.FetchJWKS(t.Context(), s.config)
	harness.Must(t, err)
	k.trusted = secretmanager.JWKS{
		Issuer: signing.Issuer, Audience: secretmanagertest.Audience, Keys: append(k.trusted.Keys, signing.Keys...),
	}
	harness.Must(t, k.admin.SetJWKS(t.Context(), k.trusted))
	pods := secretmanagertest.Principal(s.namespace, "vault")
	harness.Must(t, k.admin.AddGrants(t.Context(), secretmanager.SidecarGrants(pods, project, stack.DefaultPrefix, shares)...))
	harness.Must(t, k.admin.AddGrants(t.Context(), secretmanager.SealGrants(pods, secretmanagertest.SealKey)...))
}

// connect gives the operator the access of a site's pods, with a token that outlasts the site.
func (k *keyStore) connect(t *testing.T, s *site) {
	seconds := int64(2 * time.Hour / time.Second)
	request := &authenticationv1.TokenRequest{
		Spec: authenticationv1.TokenRequestSpec{Audiences: []string{secretmanagertest.Audience}, ExpirationSeconds: &seconds},
	}
	request, err := s.client.CoreV1().ServiceAccounts(s.namespace).CreateToken(t.Context(), "vault", request, metav1.CreateOptions{})
	harness.Must(t, err)
	client, err := custody.Dial(t.Context(), custody.Config{
		Project: project, Endpoint: k.endpoint, CAPEM: k.ca, Audience: secretmanagertest.Audience,
		TokenSource: oauth2.StaticTokenSource(&oauth2.Token{AccessToken: request.Status.Token, TokenType: "Bearer"}),
	})
	harness.Must(t, err)
	t.Cleanup(func() { _ = client.Close() })
	k.ring = &keys.Ring{Store: client, Prefix: stack.DefaultPrefix, Shares: shares}
}

func (k *keyStore) history(ctx context.Context) (keys.History, error) { return k.ring.ReadHistory(ctx) }
