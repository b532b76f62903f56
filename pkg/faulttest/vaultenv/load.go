package vaultenv

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"sigs.k8s.io/e2e-framework/pkg/env"
	"sigs.k8s.io/e2e-framework/pkg/envconf"

	"github.com/vaultproof/vaultproof/pkg/faulttest"
)

// LoadContextKey is the context key of the load that StartLoad started, and ResultContextKey is the key of
// its result. Both are per namespace.
type (
	LoadContextKey   string
	ResultContextKey string
)

// running is a load with its pending cleanups.
type running struct {
	*faulttest.Load
	leftovers
}

// StartLoad returns an env.Func that starts clients, which read and write until StopLoad or Undo. It uses
// the Vault that FindVault found in the same namespace.
func StartLoad(namespace string) env.Func {
	return func(ctx context.Context, _ *envconf.Config) (context.Context, error) {
		vault, err := vaultOf(ctx, namespace)
		if err != nil {
			return ctx, fmt.Errorf("start load func: %w", err)
		}
		r := &running{}
		if r.Load, err = faulttest.StartLoad(ctx, r, vault); err != nil {
			return ctx, fmt.Errorf("start load func: %w", err)
		}
		return context.WithValue(ctx, LoadContextKey(namespace), r), nil
	}
}

// StopLoad returns an env.Func that stops the load from StartLoad and stores its result in the context for
// GetResultFromContext. Vault must be healthy.
func StopLoad(namespace string) env.Func {
	return func(ctx context.Context, _ *envconf.Config) (context.Context, error) {
		load := loadOf(ctx, namespace)
		if load == nil {
			return ctx, fmt.Errorf("stop load func: the context has no load for namespace %q: add StartLoad(%q) to Environment.Setup", namespace, namespace)
		}
		result, err := load.Stop(ctx)
		if err != nil {
			return ctx, fmt.Errorf("stop load func: %w", err)
		}
		ctx = context.WithValue(ctx, LoadContextKey(namespace), (*running)(nil))
		return context.WithValue(ctx, ResultContextKey(namespace), result), nil
	}
}

// loadOf returns the running load, or nil.
func loadOf(ctx context.Context, namespace string) *running {
	load, _ := ctx.Value(LoadContextKey(namespace)).(*running)
	return load
}

// GetResultFromContext returns the result that StopLoad stored.
func GetResultFromContext(ctx context.Context, namespace string) (faulttest.Result, bool) {
	result, ok := ctx.Value(ResultContextKey(namespace)).(faulttest.Result)
	return result, ok
}

// Undo returns an env.Func that cleans up a load that StopLoad did not stop, and undoes any remaining
// faults. It does nothing if there is no load.
//
// NOTE: this should be used in an Environment.Finish step. The framework skips those steps when a test
// panics; the next StartLoad or "vaultproof recover" then cleans up.
func Undo(namespace string) env.Func {
	return func(ctx context.Context, _ *envconf.Config) (context.Context, error) {
		if load := loadOf(ctx, namespace); load != nil {
			if err := load.undo(); err != nil {
				return ctx, fmt.Errorf("undo func: %w", err)
			}
		}
		return ctx, nil
	}
}

// leftovers implements faulttest.T for a load that outlives any single test.
type leftovers struct {
	cleanups []func()
	errs     []error
}

func (l *leftovers) Cleanup(f func()) { l.cleanups = append(l.cleanups, f) }

func (l *leftovers) Errorf(format string, args ...any) {
	l.errs = append(l.errs, fmt.Errorf(format, args...))
}

func (l *leftovers) undo() error {
	for _, f := range slices.Backward(l.cleanups) {
		f()
	}
	l.cleanups = nil
	return errors.Join(l.errs...)
}
