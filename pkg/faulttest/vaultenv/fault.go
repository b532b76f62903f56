package vaultenv

import (
	"context"
	"fmt"
	"testing"
	"time"

	"sigs.k8s.io/e2e-framework/pkg/envconf"
	"sigs.k8s.io/e2e-framework/pkg/features"

	"github.com/vaultproof/vaultproof/pkg/faulttest"
)

// InjectionContextKey is the context key, per namespace, of the last fault that InjectFault injected.
type InjectionContextKey string

// Check evaluates the effect of a fault on clients.
type Check func(faulttest.Injection) error

// OutageWithin returns a Check that fails unless the outage ended within limit.
//
// Deprecated: use RecoverWithin of package suites/vaulttest.
func OutageWithin(limit time.Duration) Check {
	return func(i faulttest.Injection) error {
		if i.Outage.Open || i.Outage.Length() > limit {
			return fmt.Errorf("%s, want %s at most", i, limit)
		}
		return nil
	}
}

// InjectFault returns a step function that injects a fault into the Vault that FindVault found, waits
// until Vault has recovered and applies the checks. It stores the faulttest.Injection in the context.
//
// It uses the load from StartLoad. Without one, it runs its own load for the duration of the step, and the
// step fails if an acknowledged write was lost.
//
// Deprecated: use FromContext and Vault.Inject of package suites/vaulttest.
func InjectFault(namespace string, choose faulttest.Choose, checks ...Check) features.Func {
	return func(ctx context.Context, t *testing.T, _ *envconf.Config) context.Context {
		t.Helper()
		i, err := inject(ctx, t, namespace, choose)
		if err != nil {
			t.Fatalf("inject fault func: %v", err)
		}
		t.Log(i)
		for _, check := range checks {
			if err := check(i); err != nil {
				t.Error(err)
			}
		}
		return context.WithValue(ctx, InjectionContextKey(namespace), i)
	}
}

func inject(ctx context.Context, t *testing.T, namespace string, choose faulttest.Choose) (faulttest.Injection, error) {
	if load := loadOf(ctx, namespace); load != nil {
		return load.Inject(ctx, choose)
	}
	vault, err := vaultOf(ctx, namespace)
	if err != nil {
		return faulttest.Injection{}, err
	}
	//lint:ignore SA1019 this implements InjectFault, which is deprecated too
	result, err := faulttest.Inject(ctx, t, vault, choose)
	if err != nil {
		return faulttest.Injection{}, err
	}
	if len(result.Lost) > 0 {
		return faulttest.Injection{}, fmt.Errorf("acknowledged writes were lost: %s", result)
	}
	return result.Injections[0], nil
}
