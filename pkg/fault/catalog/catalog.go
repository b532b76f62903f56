// Package catalog has the table of the faults that have a name. The random walk, --faults, the checks and the Go library
// all choose their faults from it.
// Not intended for use outside vaultproof.
package catalog

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/faulttest"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// Name is the kind of a fault in reports. Reports store it, so it never changes.
type Name string

// The names that other packages refer to.
const (
	PodDelete     Name = "pod-delete"
	ProcessKill   Name = "process-kill"
	NodeDrain     Name = "node-drain"
	QuorumLoss    Name = "quorum-loss"
	AllPodsDelete Name = "all-pods-delete"
	DiskFull      Name = "disk-full"
	StalledDisk   Name = "stalled-disk"
	SlowDisk      Name = "slow-disk"
	BlockedPort   Name = "blocked-port"
	PacketLoss    Name = "packet-loss"
	StarvedCPU    Name = "starved-cpu"
)

// Fault is a row of the table.
type Fault struct {
	Name Name
	// Check is the ID of the check whose budget applies. A user can select a fault that has one, so it must support
	// fault.Renew if it lasts.
	Check string
	// Lasts means that it can be held.
	Lasts bool
	// InWalk means that the random walk draws it.
	InWalk bool

	choose func(context.Context, Aim) (fault.Fault, error)
}

// Aim is the state of Vault just before a fault, and the pod to hit.
type Aim struct {
	faulttest.State
	Victim target.PodState
	// Lifetime is when a fault that lasts expires if it is not undone.
	Lifetime time.Duration
	// Power and Rand are required only by faults without a Check.
	Power fault.NodePower
	Rand  *rand.Rand
}

// All is the table. Do not add a fault to the walk or reorder its faults: a seed must keep selecting the same steps.
var All = []Fault{
	{Name: PodDelete, Check: "RES-01", InWalk: true, choose: func(_ context.Context, a Aim) (fault.Fault, error) {
		return &fault.PodDelete{Env: a.Faults, Pod: a.Victim.Pod.Name}, nil
	}},
	{Name: "pod-delete-forced", InWalk: true, choose: func(_ context.Context, a Aim) (fault.Fault, error) {
		return &fault.PodDelete{Env: a.Faults, Pod: a.Victim.Pod.Name, Force: true}, nil
	}},
	{Name: ProcessKill, Check: "RES-02", InWalk: true, choose: func(_ context.Context, a Aim) (fault.Fault, error) {
		return &fault.ProcessKill{Env: a.Faults, Pod: a.Victim.Pod.Name}, nil
	}},
	{Name: "process-stop", Check: "RES-11", Lasts: true, InWalk: true, choose: func(_ context.Context, a Aim) (fault.Fault, error) {
		return &fault.ProcessStop{Env: a.Faults, Pod: a.Victim.Pod.Name, Duration: a.Lifetime}, nil
	}},
	{Name: "container-kill", InWalk: true, choose: killSidecar},
	{Name: NodeDrain, Check: "RES-03", InWalk: true, choose: func(_ context.Context, a Aim) (fault.Fault, error) {
		return &fault.NodeDrain{Env: a.Faults, Node: a.Victim.Pod.Spec.NodeName, Pods: a.Selector}, nil
	}},
	{Name: "node-power-off", Lasts: true, InWalk: true, choose: PowerOff},
	{Name: "zone-partition", Check: "RES-05", Lasts: true, InWalk: true, choose: partitionZone},
	{Name: "zone-loss", Check: "RES-06", Lasts: true, InWalk: true, choose: loseZone},
	{Name: "api-partition", Lasts: true, InWalk: true, choose: func(_ context.Context, a Aim) (fault.Fault, error) {
		return &fault.APIPartition{Env: a.Faults, Pods: []string{a.Victim.Pod.Name}, Duration: a.Lifetime}, nil
	}},
	{Name: QuorumLoss, Check: "RES-07", Lasts: true, InWalk: true, choose: func(_ context.Context, a Aim) (fault.Fault, error) {
		return &fault.QuorumLoss{Env: a.Faults, Pods: target.PodNames(a.Pods), Duration: a.Lifetime}, nil
	}},
	{Name: AllPodsDelete, Check: "RES-08", InWalk: true, choose: func(_ context.Context, a Aim) (fault.Fault, error) {
		return &fault.AllPodsDelete{Env: a.Faults, Pods: target.PodNames(a.Pods)}, nil
	}},
	{Name: "one-way-partition", Lasts: true, InWalk: true, choose: partitionOneWay},
	{Name: "client-partition", Lasts: true, InWalk: true, choose: func(_ context.Context, a Aim) (fault.Fault, error) {
		return &fault.ClientPartition{Env: a.Faults, Pods: []string{a.Victim.Pod.Name}, Clients: a.ownPods(), Duration: a.Lifetime}, nil
	}},
	{Name: "dns-outage", Lasts: true, InWalk: true, choose: func(_ context.Context, a Aim) (fault.Fault, error) {
		return &fault.DNSOutage{Env: a.Faults, Pods: []string{a.Victim.Pod.Name}, Duration: a.Lifetime}, nil
	}},
	{Name: "crash-loop", Lasts: true, InWalk: true, choose: func(_ context.Context, a Aim) (fault.Fault, error) {
		return &fault.CrashLoop{Env: a.Faults, Pod: a.Victim.Pod.Name, Duration: a.Lifetime}, nil
	}},
	{Name: DiskFull, Lasts: true, InWalk: true, choose: func(_ context.Context, a Aim) (fault.Fault, error) {
		return &fault.DiskFull{Env: a.Faults, Pod: a.Victim.Pod.Name, Duration: a.Lifetime}, nil
	}},
	{Name: StalledDisk, Check: "RES-17", Lasts: true, choose: func(_ context.Context, a Aim) (fault.Fault, error) {
		return limitWrites(a, 1)
	}},
	{Name: SlowDisk, Check: "RES-17", Lasts: true, InWalk: true, choose: func(_ context.Context, a Aim) (fault.Fault, error) {
		return limitWrites(a, slowDiskWrites)
	}},
	{Name: BlockedPort, Check: "RES-17", Lasts: true, choose: func(_ context.Context, a Aim) (fault.Fault, error) {
		return &fault.PacketDrop{Env: a.Faults, Pod: a.Victim.Pod.Name, Port: a.Vault.Port(), Duration: a.Lifetime}, nil
	}},
	{Name: PacketLoss, Check: "RES-17", Lasts: true, choose: func(_ context.Context, a Aim) (fault.Fault, error) {
		return &fault.PacketDrop{Env: a.Faults, Pod: a.Victim.Pod.Name, Percent: lostPercent, Duration: a.Lifetime}, nil
	}},
	{Name: StarvedCPU, Check: "RES-17", Lasts: true, choose: func(_ context.Context, a Aim) (fault.Fault, error) {
		return &fault.StarvedCPU{Env: a.Faults, Pod: a.Victim.Pod.Name, Duration: a.Lifetime}, nil
	}},
	{Name: "bandwidth-limit", Lasts: true, InWalk: true, choose: func(_ context.Context, a Aim) (fault.Fault, error) {
		return &fault.SlowNetwork{Env: a.Faults, Pod: a.Victim.Pod.Name, Rate: bandwidthLimit, Duration: a.Lifetime}, nil
	}},
	{Name: "partition-in-failover", Lasts: true, InWalk: true, choose: partitionInFailover},
	{Name: "kill-in-unseal", InWalk: true, choose: killInUnseal},
}

// Of returns the names of a check's faults, in the order in which it injects them.
func Of(check string) (names []Name) {
	for _, f := range All {
		if f.Check == check {
			names = append(names, f.Name)
		}
	}
	return names
}

// Selectable returns the faults that a user can select, by name.
func Selectable() map[string]Fault {
	byName := map[string]Fault{}
	for _, f := range All {
		if f.Check != "" {
			byName[string(f.Name)] = f
		}
	}
	return byName
}

// Exists reports whether the table has the name.
func (n Name) Exists() bool { return n.row() >= 0 }

func (n Name) row() int { return slices.IndexFunc(All, func(f Fault) bool { return f.Name == n }) }

// Choose returns the fault with this name. It changes nothing.
func (n Name) Choose(ctx context.Context, aim Aim) (fault.Fault, error) {
	if !n.Exists() {
		return nil, fmt.Errorf("unknown fault %q", n)
	}
	return All[n.row()].choose(ctx, aim)
}

// On is Choose for the state that a test of the library passes, and a fault with a Check.
func (n Name) On(now faulttest.State, victim target.PodState, lifetime time.Duration) (fault.Fault, error) {
	return n.Choose(context.Background(), Aim{State: now, Victim: victim, Lifetime: lifetime}) // these send no request
}
