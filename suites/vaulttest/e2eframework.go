package vaulttest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"runtime/debug"

	"sigs.k8s.io/e2e-framework/klient"
	"sigs.k8s.io/e2e-framework/pkg/env"
	"sigs.k8s.io/e2e-framework/pkg/envconf"

	"github.com/vaultproof/vaultproof/suites/internal/run"
)

type contextKey struct{}

// Setup is [Start] for Environment.Setup of e2e-framework. It points the configuration at Vault's cluster.
func Setup(opts Options) env.Func {
	return func(ctx context.Context, cfg *envconf.Config) (context.Context, error) {
		v, err := start(ctx, opts)
		if err != nil {
			return ctx, fmt.Errorf("starting Vault: %w", err)
		}
		client, err := klient.New(v.Target.Config)
		if err != nil {
			return ctx, errors.Join(err, v.scope.close())
		}
		closeSession := openSession("", opts, func() (*Vault, error) { return v, nil })
		v.scope.later(func(context.Context) error { closeSession(); return nil })
		cfg.WithKubeconfigFile(v.run.Kubeconfig).WithKubeContext(v.run.Context).WithClient(client)
		return context.WithValue(ctx, contextKey{}, v), nil
	}
}

// Finish deletes what [Setup] created. Pass it to Environment.Finish.
func Finish() env.Func {
	return func(ctx context.Context, _ *envconf.Config) (context.Context, error) {
		run.DisableTestCache()
		if v, ok := ctx.Value(contextKey{}).(*Vault); ok {
			return ctx, v.scope.close()
		}
		return ctx, nil
	}
}

// FromContext returns the Vault of [Setup]. It also cleans up if t panics, when e2e-framework does not call [Finish].
func FromContext(ctx context.Context, t T) *Vault {
	t.Helper()
	run.DisableTestCache() // Setup runs before the testing package opens its log
	v, ok := ctx.Value(contextKey{}).(*Vault)
	if !ok {
		t.Fatalf("the context has no Vault: pass vaulttest.Setup to Environment.Setup")
	}
	v.closeOnPanic(t)
	return v
}

// closeOnPanic is for a Vault that outlives t, because a panic ends the process after the cleanup of t.
func (v *Vault) closeOnPanic(t T) {
	t.Cleanup(func() {
		// Only the stack shows a panic to a function that was not deferred by the test itself.
		if bytes.Contains(debug.Stack(), []byte("\npanic(")) {
			if err := v.scope.close(); err != nil {
				t.Errorf("cleaning up after Vault: %v", err)
			}
		}
	})
}
