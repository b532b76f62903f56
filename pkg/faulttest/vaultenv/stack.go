package vaultenv

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/kubernetes"
	"sigs.k8s.io/e2e-framework/pkg/env"
	"sigs.k8s.io/e2e-framework/pkg/envconf"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/stack"
)

// StackContextKey is the context key, per namespace, of what DeployStack deployed.
type StackContextKey string

// createdContextKey is the context key of a namespace that DeployStack created. Its UID is the proof of ownership.
type createdContextKey string

// DeployStack returns an env.Func that deploys or updates the hardened stack and waits until it is ready.
//
// NOTE: the pods need a reachable key store. Setup of package suites/vaulttest creates a kind cluster with one.
func DeployStack(opts stack.Options) env.Func {
	namespace := cmp.Or(opts.Namespace, stack.DefaultNamespace)
	if opts.Gates == nil {
		opts.Gates = conformance.LintGates{}
	}
	return func(ctx context.Context, cfg *envconf.Config) (context.Context, error) {
		client, err := cfg.NewClient()
		if err != nil {
			return ctx, fmt.Errorf("deploy stack func: %w", err)
		}
		// RemoveStack must not delete a Vault that already existed.
		err = client.Resources().Get(ctx, namespace, "", &corev1.Namespace{})
		if err != nil && !apierrors.IsNotFound(err) {
			return ctx, fmt.Errorf("deploy stack func: reading namespace %s: %w", namespace, err)
		}
		isNew := err != nil
		ctx = context.WithValue(ctx, StackContextKey(namespace), isNew)
		err = stack.Deploy(ctx, client.RESTConfig(), opts)
		if isNew { // also after a failed or canceled deployment
			created := &corev1.Namespace{}
			readErr := client.Resources().Get(context.WithoutCancel(ctx), namespace, "", created)
			ctx, err = context.WithValue(ctx, createdContextKey(namespace), created), cmp.Or(err, readErr)
		}
		if err != nil {
			return ctx, fmt.Errorf("deploy stack func: %w", err)
		}
		return ctx, nil
	}
}

// RemoveStack returns an env.Func that deletes what DeployStack deployed in a namespace, including all of
// Vault's data. It does not delete a stack that existed before, or one that another client has deployed since.
//
// NOTE: this should be used in an Environment.Finish step, and only if the cluster itself is kept.
func RemoveStack(namespace string) env.Func {
	return func(ctx context.Context, cfg *envconf.Config) (context.Context, error) {
		own, deployed := ctx.Value(StackContextKey(namespace)).(bool)
		if !deployed {
			return ctx, fmt.Errorf("remove stack func: DeployStack deployed nothing in namespace %q", namespace)
		}
		if !own {
			return ctx, errors.New("remove stack func: namespace " + namespace + " existed before DeployStack, so it was not deleted")
		}
		if err := removeStack(ctx, cfg, namespace); err != nil {
			return ctx, fmt.Errorf("remove stack func: %w", err)
		}
		return ctx, nil
	}
}

func removeStack(ctx context.Context, cfg *envconf.Config, namespace string) error {
	client, err := cfg.NewClient()
	if err != nil {
		return err
	}
	typed, err := kubernetes.NewForConfig(client.RESTConfig())
	if err != nil {
		return err
	}
	proof := &corev1.Namespace{}
	proof.Name = namespace
	if created, ok := ctx.Value(createdContextKey(namespace)).(*corev1.Namespace); ok {
		proof.UID = created.UID
	}
	if err := kube.VerifyNamespace(ctx, typed, proof); err != nil {
		return err
	}
	return stack.Remove(ctx, client.RESTConfig(), namespace)
}
