package inject

import (
	"context"
	"errors"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// DataHolder is the subset of target.Target that the guard needs.
type DataHolder interface {
	Pods(ctx context.Context) ([]corev1.Pod, error)
	DataLossReason(ctx context.Context, traits target.Traits, pods []corev1.Pod) (why string, err error)
}

// checkDataSurvives verifies that Vault's data survives a fault. It returns fault.ErrUnavailable if the data does not outlive the
// pods, unless a Raft majority keeps running and can restore it. A fault that does not declare what it terminates
// counts as terminating every pod.
func checkDataSurvives(ctx context.Context, v DataHolder, traits target.Traits, f fault.Fault) error {
	pods, err := v.Pods(ctx)
	if err != nil {
		return err
	}
	_, undeclared := declarations(f)
	spared := len(slices.DeleteFunc(slices.Clone(pods), mayTerminate(f)))
	if spared == len(pods) || traits.Raft() && 2*spared > len(pods) {
		return nil
	}
	why, err := v.DataLossReason(ctx, traits, pods)
	if errors.Is(err, target.ErrDataUnseen) {
		why = err.Error()
	} else if err != nil {
		return err
	}
	if why == "" {
		return nil
	}
	if len(undeclared) > 0 {
		return fmt.Errorf("%w: %s of %s could destroy all of Vault's data, because type %T does not declare which pods it "+
			"terminates (add the method Terminates(corev1.Pod) bool of fault.Terminator), and %s",
			fault.ErrUnavailable, f.Kind(), f.Target(), undeclared[0], why)
	}
	return fmt.Errorf("%w: %s of %s leaves only %d of %d pods running, which could destroy all of Vault's data: %s",
		fault.ErrUnavailable, f.Kind(), f.Target(), spared, len(pods), why)
}

// mayTerminate returns a function that reports whether f can terminate a pod. A fault without a declaration can
// terminate any.
func mayTerminate(f fault.Fault) func(corev1.Pod) bool {
	declared, undeclared := declarations(f)
	return func(p corev1.Pod) bool {
		return len(undeclared) > 0 || slices.ContainsFunc(declared, func(d fault.Terminator) bool { return d.Terminates(p) })
	}
}

// declarations returns the declarations of f and of the faults that it wraps, and the faults that lack one. A wrapper's
// own declaration adds to those of its parts, because it may be inherited from an embedded fault.
func declarations(f fault.Fault) (declared []fault.Terminator, undeclared []fault.Fault) {
	var parts []fault.Fault
	if wrapper, ok := f.(interface{ Unwrap() fault.Fault }); ok {
		parts = []fault.Fault{wrapper.Unwrap()}
	} else if wrapper, ok := f.(interface{ Unwrap() []fault.Fault }); ok {
		parts = wrapper.Unwrap()
	}
	if d, ok := f.(fault.Terminator); ok {
		declared = append(declared, d)
	} else if len(parts) == 0 {
		undeclared = append(undeclared, f)
	}
	for _, part := range parts {
		d, u := declarations(part)
		declared, undeclared = append(declared, d...), append(undeclared, u...)
	}
	return declared, undeclared
}
