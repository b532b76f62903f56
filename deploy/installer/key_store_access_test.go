package installer

import (
	"context"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"golang.org/x/oauth2"
	authenticationv1 "k8s.io/api/authentication/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"

	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager"
	sm "github.com/vaultproof/vaultproof/fixtures/secretmanager/secretmanagertest"
)

// clusterWithTokens issues service account tokens with the requested audience.
func clusterWithTokens(h *sm.Harness, issuer string) *fake.Clientset {
	client := fake.NewClientset()
	client.PrependReactor("create", "serviceaccounts", func(action clienttesting.Action) (bool, runtime.Object, error) {
		create := action.(clienttesting.CreateActionImpl)
		request, isToken := create.Object.(*authenticationv1.TokenRequest)
		if isToken {
			request.Status.Token = h.Token(create.Namespace, create.Name, func(c *sm.Claims) {
				c.Issuer, c.Audience = issuer, request.Spec.Audiences[0]
			})
		}
		return isToken, request, nil
	})
	return client
}

func TestMissingGrantIsNamedOverOneConnection(t *testing.T) {
	const secrets = "projects/" + sm.Project + "/secrets/vault_test-"
	for withheld, want := range map[string]string{
		"":                          "",
		secretmanager.RoleMaker:     "lacks secretmanager.secrets.create on projects/" + sm.Project,
		secretmanager.RoleKeeper:    "secretmanager.versions.add, secretmanager.versions.disable, secretmanager.versions.list on " + secrets,
		secretmanager.RoleDestroyer: "vault-test/vault lacks secretmanager.versions.destroy on " + secrets + "root-token",
	} {
		t.Run("without "+withheld, func(t *testing.T) {
			h := sm.Start(t)
			grants := secretmanager.SidecarGrantsForTests(sm.Principal("vault-test", "vault"), sm.Project, "vault_test")
			grants = slices.DeleteFunc(grants, func(g secretmanager.Grant) bool { return g.Role == withheld })
			if err := h.Admin.SetGrants(t.Context(), grants...); err != nil {
				t.Fatal(err)
			}
			h.Grant("vault-test", RemoverAccount, secretmanager.RoleAdmin, "vault_test-")

			problem, connections := checkAccess(t, h, "vault-test", "vault_test")
			if !strings.Contains(problem, want) || (problem == "") != (want == "") {
				t.Errorf("got %q, want %q", problem, want)
			}
			if connections != 1 {
				t.Errorf("opened %d connections, want 1", connections)
			}
			left, err := h.Operator().List(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			if want != "" && len(left) > 0 {
				t.Errorf("the failed check left the secrets %v", left)
			}
		})
	}
}

// A test that uses the names of Terraform's secrets deletes their bindings, and the next test must not time out.
func TestDeletedBindingsAreNamed(t *testing.T) {
	h := sm.Start(t)
	h.GrantSidecar()
	h.Grant("vault", RemoverAccount, secretmanager.RoleAdmin, "vault-")
	if problem, _ := checkAccess(t, h, "vault", "vault"); problem != "" {
		t.Fatalf("with the module's grants: %s", problem)
	}
	operator := h.Operator()
	ids, err := operator.List(t.Context())
	must(t, err)
	for _, id := range ids {
		must(t, operator.Delete(t.Context(), id))
	}
	problem, _ := checkAccess(t, h, "vault", "vault")
	if !strings.Contains(problem, "vault/vault lacks secretmanager.versions.access") {
		t.Errorf("after the secrets were deleted: got %q", problem)
	}
}

// The pods may be able to use a key store that this machine cannot.
func TestRejectedTokenIsNotAMissingGrant(t *testing.T) {
	h := sm.Start(t)
	if err := h.Admin.Reset(t.Context()); err != nil {
		t.Fatal(err)
	}
	if problem, _ := checkAccess(t, h, "vault", "vault"); problem != "" {
		t.Errorf("got %q", problem)
	}
}

func checkAccess(t *testing.T, h *sm.Harness, namespace, prefix string) (problem string, connections int32) {
	t.Helper()
	d := Deployment{Stack: stack.Options{Namespace: namespace, Custody: stack.Custody{
		Project: sm.Project, Prefix: prefix, Endpoint: h.Endpoint, Audience: sm.Audience, CAPEM: h.CAPEM,
	}}}
	var dials atomic.Int32
	dial := func(ctx context.Context, address string) (net.Conn, error) {
		dials.Add(1)
		return new(net.Dialer).DialContext(ctx, "tcp", address)
	}
	problems, err := d.checkKeyStoreAccess(t.Context(), clusterWithTokens(h, sm.Issuer), dial)
	if err != nil {
		t.Fatal(err)
	}
	for _, one := range problems {
		problem += one.Error()
	}
	return problem, dials.Load()
}

// tokenService is a mock of Google's Security Token Service that opens no connection.
type tokenService struct{ requests []*http.Request }

func (s *tokenService) RoundTrip(r *http.Request) (*http.Response, error) {
	s.requests = append(s.requests, r)
	body := io.NopCloser(strings.NewReader(`{"access_token": "federated", "token_type": "Bearer", "expires_in": 3600}`))
	return &http.Response{StatusCode: http.StatusOK, Body: body}, r.ParseForm()
}

func TestOnlyTokensOfGKEAreExchanged(t *testing.T) {
	const issuer = "https://container.googleapis.com/v1/projects/clusters/locations/europe-west1/clusters/vault"
	h, service := sm.Start(t), &tokenService{}
	ctx := context.WithValue(t.Context(), oauth2.HTTPClient, &http.Client{Transport: service})
	check := accessCheck{
		stack:    stack.Options{Custody: stack.Custody{Project: "keys", Audience: googleAudience}},
		accounts: &remover{Namespace: "vault", client: clusterWithTokens(h, sm.Issuer)},
	}
	if _, err := check.vaultTokens(ctx); err == nil {
		t.Error("a token of a cluster other than GKE would be sent to Google")
	}

	check.accounts.client = clusterWithTokens(h, issuer)
	tokens, err := check.vaultTokens(ctx)
	if err != nil {
		t.Fatal(err)
	}
	token, err := tokens.Token()
	if err != nil {
		t.Fatal(err)
	}
	if token.AccessToken != "federated" {
		t.Errorf("got the token %q", token.AccessToken)
	}
	got := service.requests[0].URL.Host + " " + service.requests[0].PostForm.Get("audience")
	if want := "sts.googleapis.com identitynamespace:clusters.svc.id.goog:" + issuer; got != want {
		t.Errorf("requested %s, want %s", got, want)
	}
}
