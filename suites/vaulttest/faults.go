package vaulttest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/vault/api"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/fault/catalog"
	"github.com/vaultproof/vaultproof/pkg/faulttest"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/trial"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/sidecar"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/standby"
	"github.com/vaultproof/vaultproof/suites/internal/run"
)

// Fault chooses a fault for the current state of Vault. Pass one to [Vault.Inject]:
//
//   - Pods: [KillActive], [DeleteActive], [DrainActive], [StepDownActive], [RestartAll], [RollingRestart], [SealAll].
//   - Network: [PartitionActive], [LoseStandbyZone], [Unreachable].
//   - Degradation: [StallActiveDisk], [SlowActiveDisk], [BlockActivePort], [DropActivePackets], [StarveActiveCPU].
//   - Keys and tokens: [KeyStoreOutage], [RotateCertificate], [Tenant.RevokeTokens].
//   - Any name of --faults: [Named].
//   - Your Chaos Mesh object: [Chaos], [ChaosFile], [ChaosYAML].
//   - Combinations: [Overlap], [Sequence], [Repeat].
//
// Your own function can return any fault of package fault.
type Fault = faulttest.Choose

// maxRecoveryTimeout ends every fault before a partition expires by itself.
const maxRecoveryTimeout, partitionLifetime = fault.UsualHold, fault.LongestDuration

// chooseTimeout limits choosing a fault. witnessTimeout covers the kubelet's slowest refresh of a mounted Secret.
const chooseTimeout, witnessTimeout = 30 * time.Second, 150 * time.Second

// allClients selects the pods with Vault.PodLabels, which include the prober.
const allClients = clientLabel + " in (vault)"

const (
	clientLabel     = "vaultproof.dev/client"
	tokenRevocation = "token-revocation"
	leaseRevocation = "lease-revocation"
)

// Named returns the fault that `vaultproof failover --faults` injects for a name, such as zone-loss. It hits the active
// pod, and reports show it by that name.
func Named(name string) Fault {
	named, found := conformance.NamedFaults[name]
	if !found {
		return refused(fmt.Errorf("unknown fault %q: choose from %s", name, strings.Join(run.FaultNames(), ", ")))
	}
	return onActive(named.Name)
}

func onActive(name catalog.Name) Fault {
	return func(now faulttest.State) (fault.Fault, error) { return name.On(now, now.Active, fault.LongestDuration) }
}

// KillActive sends SIGKILL to the active Vault process.
func KillActive(now faulttest.State) (fault.Fault, error) {
	return onActive(catalog.ProcessKill)(now)
}

// DeleteActive deletes the active pod, as a rollout does. A pod of the hardened stack then keeps forwarding requests
// for a while, which lengthens the test.
func DeleteActive(now faulttest.State) (fault.Fault, error) {
	return onActive(catalog.PodDelete)(now)
}

// DrainActive cordons the node of the active pod, and evicts only Vault's pods from it.
func DrainActive(now faulttest.State) (fault.Fault, error) {
	return onActive(catalog.NodeDrain)(now)
}

// StepDownActive calls sys/step-down on the active pod. It requires the hardened stack or an admin token.
func StepDownActive(now faulttest.State) (fault.Fault, error) {
	pod := now.Active.Pod.Name
	stepDown := func(ctx context.Context) (string, error) {
		active, err := now.Vault.Active(ctx)
		if err != nil {
			return "", err
		}
		if active.Pod.Name != pod { // it would forward the request, and be its own witness
			return "", fmt.Errorf("%w: pod %s is no longer active; to step down again, use Sequence", fault.ErrUnavailable, pod)
		}
		if err := standby.StepDown(ctx, now.Vault, pod); err != nil {
			return "", err
		}
		return witness(ctx, "pod "+pod+" reports that it is not active", func(ctx context.Context) bool {
			states, _ := now.Vault.State(ctx) // the next attempt may succeed
			return slices.ContainsFunc(states, func(s target.PodState) bool { return s.Pod.Name == pod && s.Err == nil && !s.IsSelf })
		})
	}
	return &fault.Func{Name: "step-down", Of: pod, Do: stepDown}, nil
}

// PartitionActive disconnects the Vault pods in the active pod's zone from the others, or only that pod if the other
// zones have no majority. Clients can still reach it. It requires Chaos Mesh.
func PartitionActive(now faulttest.State) (fault.Fault, error) {
	partition, err := catalog.CutOff(now.Faults, now.Pods, now.Active, partitionLifetime)
	if err != nil {
		return nil, err
	}
	return partition, nil
}

// LoseStandbyZone disconnects the Vault pods in a zone without the active pod from everything. If there is no such zone,
// it disconnects one standby. It requires Chaos Mesh.
func LoseStandbyZone(now faulttest.State) (fault.Fault, error) {
	standbys := standbysOf(now)
	if len(standbys) == 0 {
		return nil, fmt.Errorf("%w: Vault has no standby", fault.ErrUnavailable)
	}
	loss := &fault.ZoneLoss{Env: now.Faults, Duration: partitionLifetime}
	for _, s := range standbys {
		if s.Zone != "" && s.Zone != now.Active.Zone && cmp.Or(loss.Zone, s.Zone) == s.Zone {
			loss.Zone, loss.Pods = s.Zone, append(loss.Pods, s.Pod.Name)
		}
	}
	if loss.Zone == "" {
		loss.Pods = []string{standbys[0].Pod.Name}
	}
	return loss, nil
}

// RestartAll crashes and replaces all Vault pods at once.
func RestartAll(now faulttest.State) (fault.Fault, error) {
	now.Pods = append(standbysOf(now), now.Active)
	return onActive(catalog.AllPodsDelete)(now)
}

// RollingRestart replaces the pods one at a time, the active one last, and waits until Vault is healthy after each.
func RollingRestart(now faulttest.State) (fault.Fault, error) {
	pods := activeLast(now)
	f := &rollingRestart{fault.Func{Name: "rolling-restart", Of: strings.Join(pods, ", "), Restarts: pods}, func() {}}
	f.Do = func(ctx context.Context) (string, error) {
		ctx, cancel := context.WithTimeout(ctx, time.Duration(len(pods))*trial.HealthyTimeout)
		defer cancel()
		for i, pod := range pods {
			deleted, err := (&fault.PodDelete{Env: now.Faults, Pod: pod, InTurn: true}).Inject(ctx)
			if errors.Is(err, fault.ErrUnavailable) && !errors.Is(err, fault.ErrStopped) && i > 0 {
				err = errors.New(err.Error()) // ErrUnavailable would claim that nothing was changed
			}
			if err == nil {
				f.podDeleted()
				_, err = fault.AwaitWitness(ctx, deleted)
			}
			if err == nil {
				_, err = now.Vault.WaitHealthy(ctx)
			}
			if err != nil {
				return "", err
			}
		}
		return "every pod was replaced", nil
	}
	return f, nil
}

// rollingRestart reports its progress, because it is over when Inject returns.
type rollingRestart struct {
	fault.Func
	podDeleted func()
}

// Stepwise makes the stop conditions apply to each pod until its turn.
func (*rollingRestart) Stepwise() {}

// SealAll keeps every pod of the hardened stack sealed. It restarts them, because sys/seal requires a quorum.
func SealAll(now faulttest.State) (fault.Fault, error) {
	if now.Vault.SidecarContainer == "" {
		return nil, fmt.Errorf("%w: only the hardened stack's sidecar keeps a pod sealed; use Unreachable", fault.ErrUnavailable)
	}
	pods, holds := activeLast(now), []fault.Injected{}
	seal := func(ctx context.Context) (string, error) {
		for _, pod := range pods {
			held, err := (&fault.HeldSeal{Env: now.Faults, Pod: pod, Seal: func(ctx context.Context) error {
				_, err := (&fault.ProcessEnd{Env: now.Faults, Pod: pod}).Inject(ctx)
				return err
			}}).Inject(ctx)
			if err != nil {
				return "", err
			}
			holds = append(holds, held)
		}
		return witness(ctx, "every pod reports that it is sealed", func(ctx context.Context) bool {
			states, err := now.Vault.State(ctx)
			return err == nil && !slices.ContainsFunc(states, func(s target.PodState) bool {
				if s.Err != nil {
					return !sidecar.AwaitsStart(ctx, now.Vault, s.Pod.Name)
				}
				return !s.Sealed
			})
		})
	}
	release := func(ctx context.Context) (err error) {
		for _, held := range holds {
			err = errors.Join(err, held.Recover(ctx))
		}
		return err
	}
	return &fault.Func{Name: "seal", Of: strings.Join(pods, ", "), Restarts: pods, Obstacle: fault.NoUnseal, Do: seal, Undo: release}, nil
}

// Unreachable drops all packets between Vault and the running pods with Vault.PodLabels, and fails the requests of the
// handle's clients. It does not block a pod that starts later, and requires Chaos Mesh.
func Unreachable(now faulttest.State) (fault.Fault, error) {
	return &fault.ClientPartition{Env: now.Faults, Pods: activeLast(now), Clients: allClients, Duration: partitionLifetime}, nil
}

// RevokeTokens is the fault that revokes all of the tenant's tokens, including that of its Client. It requires an admin
// token or the unseal keys, and a result of [Vault.Tenant].
func (t Tenant) RevokeTokens(now faulttest.State) (fault.Fault, error) { return revokeTokens(t)(now) }

func revokeTokens(tenants ...Tenant) Fault {
	const evidence = "Vault denies the token of Tenant.Client"
	byPath := map[string]Tenant{}
	for _, t := range tenants {
		byPath["auth/"+t.AuthMount] = t
	}
	return revocation(tokenRevocation, evidence, byPath, func(ctx context.Context, _ *api.Client, t Tenant, revoke func() error) error {
		if err := revoke(); err != nil {
			return err
		}
		_, err := witness(ctx, evidence, func(ctx context.Context) bool {
			_, err := t.Client.Auth().Token().LookupSelfWithContext(ctx)
			return vaultclient.Forbidden(err)
		})
		return err
	})
}

// revokeLeases revokes the tenants' database leases. Their tokens stay valid, so no new login replaces the leases.
func revokeLeases(tenants []Tenant) Fault {
	const evidence = "Vault no longer lists the leases"
	byPath := map[string]Tenant{}
	for _, t := range tenants {
		byPath[t.DatabaseCreds] = t
	}
	return revocation(leaseRevocation, evidence, byPath, func(ctx context.Context, root *api.Client, t Tenant, revoke func() error) error {
		before, err := listAll(ctx, root, leaseIndex, t.DatabaseCreds+"/")
		if err != nil {
			return err
		}
		if err := revoke(); err != nil {
			return err
		}
		_, err = witness(ctx, evidence, func(ctx context.Context) bool {
			after, err := listAll(ctx, root, leaseIndex, t.DatabaseCreds+"/")
			return err == nil && !sets.New(after...).HasAny(before...)
		})
		return err
	})
}

// witnessedRevocation calls revoke for one tenant, and waits for its effect.
type witnessedRevocation func(ctx context.Context, root *api.Client, t Tenant, revoke func() error) error

// revocation is the fault that revokes the leases under each path with a root token. It refuses a path outside the
// mounts that the test created.
func revocation(kind, evidence string, tenants map[string]Tenant, each witnessedRevocation) Fault {
	return func(now faulttest.State) (fault.Fault, error) {
		var names []string
		mounts := map[string]vaultclient.Mount{}
		for _, path := range slices.Sorted(maps.Keys(tenants)) {
			mount, err := tenants[path].state.mount(path)
			if err != nil {
				return nil, err
			}
			names, mounts[path] = append(names, strings.TrimPrefix(path, "auth/")), mount
		}
		revokeAll := func(ctx context.Context, root *api.Client) error {
			for path, mount := range mounts {
				revoke := func() error { return mount.RevokeLeases(ctx, root, strings.TrimPrefix(path, mount.Path)) }
				if err := each(ctx, root, tenants[path], revoke); err != nil {
					return err
				}
			}
			return nil
		}
		do := func(ctx context.Context) (string, error) { return evidence, now.Vault.WithRoot(ctx, revokeAll) }
		return &fault.Func{Name: kind, Of: strings.Join(names, ", "), Do: do}, nil
	}
}

func witness(ctx context.Context, evidence string, seen func(context.Context) bool) (string, error) {
	check := func(ctx context.Context) (bool, error) { return seen(ctx), nil }
	if err := wait.PollUntilContextTimeout(ctx, time.Second, witnessTimeout, true, check); err != nil {
		return "", fmt.Errorf("%w: waiting until %s: %w", fault.ErrNoWitness, evidence, err)
	}
	return evidence, nil
}

func standbysOf(now faulttest.State) []target.PodState {
	return slices.DeleteFunc(slices.Clone(now.Pods), func(s target.PodState) bool { return s.Pod.Name == now.Active.Pod.Name })
}

func activeLast(now faulttest.State) []string {
	return target.PodNames(append(standbysOf(now), now.Active))
}
