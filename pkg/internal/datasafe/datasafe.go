// Package datasafe prevents faults from destroying a Vault's data.
package datasafe

import (
	"context"
	"errors"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/fault/schedule"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// Vault is the subset of target.Target that this package needs.
type Vault interface {
	Pods(ctx context.Context) ([]corev1.Pod, error)
	DataLossReason(ctx context.Context, traits target.Traits, pods []corev1.Pod) (why string, err error)
}

// Check verifies that Vault's data survives a fault. It returns fault.ErrUnavailable if the data does not outlive the
// pods, unless a Raft majority keeps running and can restore it.
func Check(ctx context.Context, v Vault, traits func(context.Context) (target.Traits, error), f fault.Fault) error {
	ends := terminates(f)
	if ends == nil {
		return nil
	}
	pods, err := v.Pods(ctx)
	if err != nil {
		return err
	}
	spared := len(slices.DeleteFunc(slices.Clone(pods), ends))
	if spared == len(pods) {
		return nil
	}
	known, err := traits(ctx)
	if err != nil {
		return err
	}
	if known.Raft() && 2*spared > len(pods) {
		return nil
	}
	why, err := v.DataLossReason(ctx, known, pods)
	if errors.Is(err, target.ErrDataUnseen) {
		why = err.Error()
	} else if err != nil {
		return err
	}
	if why == "" {
		return nil
	}
	return fmt.Errorf("%w: %s of %s leaves only %d of %d pods running, which could destroy all of Vault's data: %s", fault.ErrUnavailable, f.Kind(), f.Target(), spared, len(pods), why)
}

// terminates returns a predicate for the pods, or their Vault containers, that a fault terminates, or nil if none.
func terminates(f fault.Fault) func(corev1.Pod) bool {
	named := func(names ...string) func(corev1.Pod) bool {
		return func(p corev1.Pod) bool { return slices.Contains(names, p.Name) }
	}
	on := func(node string) func(corev1.Pod) bool {
		return func(p corev1.Pod) bool { return p.Spec.NodeName == node }
	}
	switch f := f.(type) {
	case *fault.AllPodsDelete:
		return named(f.Pods...)
	case *fault.PodDelete:
		return named(f.Pod)
	case *fault.ProcessKill:
		return named(f.Pod)
	case *fault.ProcessEnd:
		return named(f.Pod)
	case *fault.KeyServiceOutage:
		return named(f.Pod)
	case *fault.CrashLoop:
		return named(f.Pod)
	case *fault.ContainerKill:
		if f.Env != nil && f.Container == f.Env.Container {
			return named(f.Pod)
		}
	case *fault.NodeDrain:
		return on(f.Node)
	case *fault.PowerOff:
		return on(f.Node)
	case interface{ Unwrap() fault.Fault }:
		return terminates(f.Unwrap())
	case *schedule.Overlap:
		first, second := terminates(f.First), terminates(f.Second)
		switch {
		case first == nil:
			return second
		case second == nil:
			return first
		}
		return func(p corev1.Pod) bool { return first(p) || second(p) }
	}
	return nil
}
