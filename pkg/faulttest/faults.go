package faulttest

import (
	"errors"
	"fmt"
	"log/slog"
	"reflect"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// State is the state of Vault just before a fault.
type State struct {
	// Faults is the value for the Env field of every fault.
	Faults *fault.Env
	// Active is the active pod. Pods lists all pods.
	Active target.PodState
	Pods   []target.PodState
	// Selector selects those pods.
	Selector labels.Selector
	// Vault is for faults that send requests to Vault.
	Vault *target.Target
	// IsApplication, if set, reports whether a pod belongs to the application under test. See fault.ChaosScope.
	IsApplication func(corev1.Pod) bool
	// Pacing may be changed before the state is passed to [Overlap], [Sequence] or [Repeat].
	Pacing Pacing

	load *Load
}

// choose calls a function, and returns an error for a result that would panic later.
func (s State) choose(choose Choose) (fault.Fault, error) {
	if choose == nil {
		return nil, errors.New("the fault is nil: pass one such as KillActive")
	}
	chosen, err := choose(s)
	if err != nil {
		return nil, err
	}
	fields := reflect.Indirect(reflect.ValueOf(chosen))
	if !fields.IsValid() {
		return nil, errors.New("the function returned neither a fault nor an error")
	}
	builtIn := fields.Kind() == reflect.Struct && fields.Type().PkgPath() == reflect.TypeFor[fault.Env]().PkgPath()
	if builtIn && s.Faults != nil && fields.FieldByName("Env").IsValid() && fields.FieldByName("Env").IsZero() {
		return nil, fmt.Errorf("the %T has no Env: set it to the field Faults of the State", chosen)
	}
	if s.load != nil && needsRecover(chosen, s.load.traits) {
		slog.Warn("if this test is killed, its next fault lasts until you run `vaultproof recover`", "fault", chosen.Kind())
	}
	return chosen, nil
}

// Choose returns the fault to inject, which can be any fault from package fault, or your own [fault.Terminator]:
//
//	func(now faulttest.State) (fault.Fault, error) {
//		return &fault.ProcessStop{Env: now.Faults, Pod: now.Active.Pod.Name, Duration: 20 * time.Second}, nil
//	}
type Choose func(State) (fault.Fault, error)

// DeleteActive deletes the active pod with its own grace period, as an eviction or a rolling update
// does.
func DeleteActive(now State) (fault.Fault, error) {
	return &fault.PodDelete{Env: now.Faults, Pod: now.Active.Pod.Name}, nil
}

// KillActive kills the active Vault process, so that it cannot transfer leadership.
func KillActive(now State) (fault.Fault, error) {
	return &fault.ProcessKill{Env: now.Faults, Pod: now.Active.Pod.Name}, nil
}
