package vaulttest

import (
	"context"
	"errors"
	"testing"

	"github.com/hashicorp/vault/api"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/testkit/testvault"
)

func TestLoginsPerRequestAreCounted(t *testing.T) {
	t.Parallel()
	g, vault := NewWithT(t), testvault.Start(t)
	root := vault.Root()
	g.Expect(root.Sys().EnableAuthWithOptions("shop", &api.EnableAuthOptions{Type: "approle"})).To(Succeed())
	g.Expect(root.Logical().Write("auth/shop/role/app", map[string]any{
		"role_id": "shop", "bind_secret_id": false, "token_bound_cidrs": "127.0.0.1/32",
	})).Error().NotTo(HaveOccurred())
	logIn := func(ctx context.Context) error {
		_, err := root.Logical().WriteWithContext(ctx, "auth/shop/login", map[string]any{"role_id": "shop"})
		return err
	}
	g.Expect(logIn(t.Context())).To(Succeed())
	withRoot := func(_ context.Context, do func(*api.Client) error) error { return do(vault.Root()) }

	blocked := make(chan error)
	defer close(blocked)
	for want, call := range map[string]func(context.Context) error{
		"logins per request: 1.0 (":     logIn,
		"logins per request: 0.0 (":     succeed,
		"not counted: context deadline": func(context.Context) error { return <-blocked },
		"not counted: it is down":       func(context.Context) error { return errors.New("it is down") },
	} {
		a := &App{Tenant: Tenant{AuthMount: "shop"}, calls: Apps{"shop": call}}
		a.noteLogins(t.Context(), withRoot)
		g.Expect(a.notes).To(ConsistOf(ContainSubstring(want)))
	}
}
