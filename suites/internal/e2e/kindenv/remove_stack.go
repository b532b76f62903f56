package kindenv

import (
	"context"
	"testing"

	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager/container"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

// RemoveStack deletes Vault with its data and keys. Unlike `vaultproof remove`, it keeps the ingress and Chaos Mesh.
func RemoveStack(ctx context.Context, t testing.TB, config *rest.Config, client kubernetes.Interface) {
	t.Helper()
	// An interrupt must not leave keys without data: a new stack would wait for an operator to delete them.
	ctx = context.WithoutCancel(ctx)
	store := keyStore(ctx, t, client)
	defer store.Close()
	if _, err := store.List(ctx); err != nil {
		t.Fatalf("cannot access the stack's keys, so the stack was kept: %v", err)
	}
	if err := stack.Remove(ctx, config, stack.DefaultNamespace); err != nil {
		t.Fatalf("%v; run `make cluster-down` before you use the cluster again", err)
	}
	secrets, err := (&target.Target{Custody: store, CustodyPrefix: stack.DefaultPrefix}).CustodySecrets(ctx)
	harness.Must(t, err)
	for _, secret := range secrets {
		if err := store.Delete(ctx, secret); err != nil {
			t.Fatalf("%v; run `make cluster-down` before you use the cluster again", err)
		}
	}
}

// keyStore returns a client that may delete the stack's keys. The next deployment revokes that permission.
func keyStore(ctx context.Context, t testing.TB, client kubernetes.Interface) *custody.Client {
	t.Helper()
	endpoint, err := container.Find(ctx)
	if err != nil {
		t.Fatalf("finding the stack's key store: %v; run `make up` first", err)
	}
	err = endpoint.Admin().AddGrants(ctx, secretmanager.Grant{
		Principal: "system:serviceaccount:" + target.SystemNamespace + ":" + target.RunnerAccount,
		Role:      secretmanager.RoleAdmin,
		Prefix:    "projects/" + endpoint.Project + "/secrets/" + stack.DefaultPrefix + "-",
	})
	harness.Must(t, err)
	tokens, err := target.RunnerTokens(ctx, client, endpoint.Audience)
	harness.Must(t, err)
	store, err := custody.Dial(ctx, custody.Config{
		Project: endpoint.Project, Endpoint: endpoint.HostAddress, CAPEM: endpoint.CAPEM,
		TokenSource: tokens, Audience: endpoint.Audience,
	})
	harness.Must(t, err)
	return store
}
