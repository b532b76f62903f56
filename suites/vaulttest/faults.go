package vaulttest

import (
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/faulttest"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

// Fault chooses a fault for the current state of Vault. Your own can return any fault of package fault.
type Fault = faulttest.Choose

// maxRecoveryTimeout ends every fault before a partition expires by itself.
const maxRecoveryTimeout = 4 * time.Minute

// KillActive sends SIGKILL to the active Vault process.
func KillActive(now faulttest.State) (fault.Fault, error) { return faulttest.KillActive(now) }

// DeleteActive deletes the active pod, as a rollout does.
func DeleteActive(now faulttest.State) (fault.Fault, error) { return faulttest.DeleteActive(now) }

// DrainActive cordons the node of the active pod, and evicts only Vault's pods from it.
func DrainActive(now faulttest.State) (fault.Fault, error) {
	return &fault.NodeDrain{Env: now.Faults, Node: now.Active.Pod.Spec.NodeName, Pods: now.Selector}, nil
}

// PartitionActive disconnects the Vault pods in the active pod's zone from the others, or only that pod if the other
// zones have no majority. Clients can still reach it. It requires Chaos Mesh.
func PartitionActive(now faulttest.State) (fault.Fault, error) {
	partition, err := trial.CutOff(&conformance.Case{Faults: now.Faults}, now.Pods, now.Active, maxRecoveryTimeout+time.Minute)
	if err != nil {
		return nil, err
	}
	return partition, nil
}

// RestartAll crashes and replaces all Vault pods at once.
func RestartAll(now faulttest.State) (fault.Fault, error) {
	all := &fault.AllPodsDelete{Env: now.Faults}
	for _, s := range now.Pods {
		all.Pods = append(all.Pods, s.Pod.Name)
	}
	return all, nil
}
