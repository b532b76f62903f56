package faulttest

import (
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
