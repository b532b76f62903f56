package walk

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/pkg/testkit/testvault"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
)

func TestStaleAccessorIsNotAMissingPermission(t *testing.T) {
	v := testvault.Start(t)
	const entries = "sys/raw/sys/token/id/"
	root, request := v.Root(), &api.TokenCreateRequest{Policies: []string{"default"}}
	valid, err := root.Auth().Token().CreateOrphan(request)
	testutil.Must(t, err)
	before, err := Keys(t.Context(), root, entries)
	testutil.Must(t, err)
	stale, err := root.Auth().Token().CreateOrphan(request)
	testutil.Must(t, err)
	after, err := Keys(t.Context(), root, entries)
	testutil.Must(t, err)
	_, err = root.Logical().Delete(entries + slices.DeleteFunc(after, func(key string) bool { return slices.Contains(before, key) })[0])
	testutil.Must(t, err)
	if _, err := root.Auth().Token().LookupAccessor(stale.Auth.Accessor); !vaultclient.Forbidden(err) || tokenGone(err) {
		t.Fatalf("Vault's response to the stale accessor is %v, want permission denied", err)
	}

	accessors, random := []string{stale.Auth.Accessor, valid.Auth.Accessor}, rand.New(rand.NewPCG(1, 1))
	tokens, _, err := LookupTokens(t.Context(), root, random, accessors, MaxTokens)
	if err != nil || len(tokens) != 1 || tokens[0].Accessor != valid.Auth.Accessor {
		t.Errorf("got %v and error %v, want only the valid token", tokens, err)
	}
	if _, _, err := LookupTokens(t.Context(), v.Client(valid.Auth.ClientToken), random, accessors, MaxTokens); !Denied(err) {
		t.Errorf("without the permission: got %v, want a denial", err)
	}
}
