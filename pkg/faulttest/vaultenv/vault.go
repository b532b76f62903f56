package vaultenv

import (
	"context"
	"fmt"

	"sigs.k8s.io/e2e-framework/pkg/env"
	"sigs.k8s.io/e2e-framework/pkg/envconf"

	"github.com/vaultproof/vaultproof/pkg/faulttest"
)

// VaultContextKey is the context key, per namespace, of the Vault that FindVault found.
type VaultContextKey string

// FindVaultOpts configures how a Vault is discovered and tested.
type FindVaultOpts func(*faulttest.Options)

// WithImage sets the container image for the load, for example one in a private registry.
func WithImage(image string) FindVaultOpts {
	return func(opts *faulttest.Options) { opts.Image = image }
}

// FindVault returns an env.Func that finds the Vault in a namespace and stores it in the context, using
// the namespace as the key. An empty namespace selects the only Vault in the cluster.
func FindVault(namespace string, opts ...FindVaultOpts) env.Func {
	return func(ctx context.Context, cfg *envconf.Config) (context.Context, error) {
		client, err := cfg.NewClient()
		if err != nil {
			return ctx, fmt.Errorf("find vault func: %w", err)
		}
		options := faulttest.Options{Namespace: namespace}
		for _, opt := range opts {
			opt(&options)
		}
		vault, err := faulttest.Find(ctx, client.RESTConfig(), options)
		if err != nil {
			return ctx, fmt.Errorf("find vault func: %w", err)
		}
		return context.WithValue(ctx, VaultContextKey(namespace), vault), nil
	}
}

// GetVaultFromContext returns the Vault that FindVault stored.
func GetVaultFromContext(ctx context.Context, namespace string) (*faulttest.Vault, bool) {
	vault, ok := ctx.Value(VaultContextKey(namespace)).(*faulttest.Vault)
	return vault, ok
}

// vaultOf is like GetVaultFromContext, but returns an error that names the missing step.
func vaultOf(ctx context.Context, namespace string) (*faulttest.Vault, error) {
	vault, ok := GetVaultFromContext(ctx, namespace)
	if !ok {
		return nil, fmt.Errorf("the context has no Vault for namespace %q: add FindVault(%q) to Environment.Setup", namespace, namespace)
	}
	return vault, nil
}
