package walk

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/bootstrap/policies"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/pkg/testkit/testvault"
)

// The stack's provisioner policy is enough to create the reader, and removing the reader leaves nothing behind.
func TestReaderWithARealVault(t *testing.T) {
	v := testvault.Start(t)
	written, err := policies.Load("")
	testutil.Must(t, err)
	root := v.Root()
	testutil.Must(t, root.Sys().PutPolicy(policies.Provisioner, written[policies.Provisioner]))
	made, err := root.Auth().Token().CreateOrphan(&api.TokenCreateRequest{Policies: []string{policies.Provisioner}, NoDefaultPolicy: true})
	testutil.Must(t, err)

	provisioner := v.Client(made.Auth.ClientToken)
	token, err := createReader(t.Context(), provisioner)
	testutil.Must(t, err)
	reader := v.Client(token)
	if sample, err := SampleTokens(t.Context(), reader, rand.New(rand.NewPCG(1, 1)), MaxTokens); err != nil || len(sample.Tokens) != 3 {
		t.Errorf("got %d tokens (%v), want the root token, the provisioner's and the reader's", len(sample.Tokens), err)
	}
	if err := reader.Sys().PutPolicy("other", readerRules); !Denied(err) {
		t.Errorf("writing a policy with the reader's token: got %v, want a denied request", err)
	}

	for path, want := range map[string]string{
		"team/app/auth/k8s/role/web": "read", "team/sys/policies/acl/admin": "read", "team/sys/namespaces": "list", "auth/a/b/c/role/web": "read",
		"auth/a/b/role/web/secret-id": "list", "auth/approle/role/web/role-id": "deny", "secret/data/app": "deny",
	} {
		if got, err := root.Sys().Capabilities(token, path); err != nil || !slices.Contains(got, want) {
			t.Errorf("the reader has %v on %s (%v), want %s", got, path, err, want)
		}
	}

	own, err := target.OwnName(t.Context(), root, readerName)
	testutil.Must(t, err)
	if policy, err := root.Sys().GetPolicy(own); err != nil || policy == "" {
		t.Errorf("there is no policy %s (%v)", own, err)
	}
	testutil.Must(t, removeReader(t.Context(), provisioner, token))
	if v.Alive(token) {
		t.Error("the token is still valid")
	}
	if policy, err := root.Sys().GetPolicy(own); err != nil || policy != "" {
		t.Errorf("the policy is still there: %q (%v)", policy, err)
	}
	testutil.Must(t, removeReader(t.Context(), provisioner, made.Auth.ClientToken)) // a supplied token is not revoked
	if !v.Alive(made.Auth.ClientToken) {
		t.Error("the supplied token was revoked")
	}
}
