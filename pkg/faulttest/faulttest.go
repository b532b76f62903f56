// Package faulttest lets you write your own fault for a test with package suites/vaulttest:
//
//	freeze := func(now faulttest.State) (fault.Fault, error) {
//		return &fault.ProcessStop{Env: now.Faults, Pod: now.Active.Pod.Name, Duration: 20 * time.Second}, nil
//	}
//	result := vault.Inject(t, freeze, app.ReadSecret)
package faulttest

import (
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// Choose returns the fault to inject, which can be any fault from package fault, or your own [fault.Terminator].
type Choose func(State) (fault.Fault, error)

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
	// Load is the load that measures the fault. A combination of faults requires the value that the test passed.
	Load Load
}

// Load is the view of Vault's clients during a test.
type Load interface {
	// Served reports whether Vault has served clients since a time.
	Served(since time.Time) bool
}
