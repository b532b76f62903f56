package fault

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/base/owned"
	"github.com/vaultproof/vaultproof/pkg/kube"
)

// KindNode is the journal kind of a node that was powered off. Its detail is the latest time at which its kubelet can
// have renewed its Lease before that, by the node's clock.
const KindNode = "Node"

var _ = registerUndo(KindNode, powerOnNode)

// leaseNamespace contains one Lease per node, which its kubelet renews.
const leaseNamespace = "kube-node-lease"

// Timing allowances for the cluster.
const (
	// leaseMargin is how late a healthy kubelet may renew its lease.
	leaseMargin = 3 * time.Second
	// bootTimeout is how long a node may take to restart all its workloads other than Vault.
	bootTimeout = 3 * time.Minute
)

// PowerOff powers off a node immediately, with everything that runs on it.
type PowerOff struct {
	Env   *Env
	Power NodePower
	Node  string
}

// Kind returns "node-power-off".
func (f *PowerOff) Kind() string { return "node-power-off" }

// Target returns the node name.
func (f *PowerOff) Target() string { return f.Node }

func (f *PowerOff) Terminates(p corev1.Pod) bool { return p.Spec.NodeName == f.Node }
func (*PowerOff) Obstacles() Obstacle            { return StaleLabel | NoUnseal }

// Inject records the node in the journal and powers it off.
func (f *PowerOff) Inject(ctx context.Context) (Injected, error) {
	if f.Power == nil {
		return nil, fmt.Errorf("%w: no power control is available for node %s", ErrUnavailable, f.Node)
	}
	running, err := f.Power.State(ctx, f.Node)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	if !running {
		return nil, fmt.Errorf("%w: node %s is already powered off", ErrUnavailable, f.Node)
	}
	lease, err := f.Env.lease(ctx, f.Node)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	if err := f.Env.checkReplacementOn(ctx, f.Node); err != nil { // Kubernetes evicts the pods of a node that stays off
		return nil, err
	}
	off := &poweredOff{fault: f, ref: Ref{Kind: KindNode, Name: f.Node}, every: renewsEvery(lease)}
	if err := f.Env.Journal.Begin(off.ref); err != nil {
		return nil, err
	}
	if f.Env.OnRestart != nil {
		f.Env.OnRestart(f.Terminates, true)
	}
	off.at = time.Now()
	if err := f.Power.Off(ctx, f.Node); err != nil {
		return nil, errors.Join(fmt.Errorf("powering off node %s: %w", f.Node, err), off.rollBack(context.WithoutCancel(ctx)))
	}
	lease, err = f.Env.lease(ctx, f.Node)
	if err == nil { // otherwise, recovery relies on the time of the entry
		err = f.Env.Journal.amend(&off.ref, renewedAt(lease).Add(off.every+leaseMargin).Format(time.RFC3339Nano))
	}
	if err != nil {
		slog.Warn("cannot record when a node was powered off", "node", f.Node, "reason", err.Error())
	}
	return off, nil
}

type poweredOff struct {
	fault *PowerOff
	ref   Ref
	at    time.Time
	every time.Duration // between two renewals of the lease
}

// Witness waits until the machine has stopped and the node's kubelet has missed a lease renewal. The first is reported
// by the injector, and the second independently by the API server.
func (o *poweredOff) Witness(ctx context.Context) (Witness, error) {
	node := o.fault.Node
	watch := leaseWatch{timeout: o.every + leaseMargin}
	return witnessPoll{unseen: "the machine's power state was not read"}.await(ctx, func(ctx context.Context) (string, bool, error) {
		if running, err := o.fault.Power.State(ctx, node); err != nil || running {
			return fmt.Sprintf("the machine of node %s is running (%v)", node, err), false, nil
		}
		lease, err := o.fault.Env.lease(ctx, node)
		if err != nil {
			return "", false, err
		}
		if !watch.missed(renewedAt(lease), time.Now()) {
			return fmt.Sprintf("the machine of node %s is not running, but its lease was renewed at %s",
				node, renewedAt(lease).UTC().Format(time.RFC3339)), false, nil
		}
		return fmt.Sprintf("the machine of node %s is not running, and its kubelet has not renewed its lease for %s (normally every %s)",
			node, watch.timeout, o.every), true, nil
	})
}

// Patience covers a missed renewal and the time that the machine takes to stop.
func (o *poweredOff) Patience() time.Duration { return o.every + leaseMargin + 30*time.Second }

// leaseWatch detects that a lease has not been renewed within timeout. It uses only the local clock.
type leaseWatch struct {
	timeout time.Duration
	renewed time.Time // as last read
	since   time.Time // when that value was first read
}

func (w *leaseWatch) missed(renewed, now time.Time) bool {
	if w.since.IsZero() || !renewed.Equal(w.renewed) {
		w.renewed, w.since = renewed, now
	}
	return now.Sub(w.since) >= w.timeout
}

// Recover powers the node on and waits until its workloads other than Vault run again. The caller evaluates Vault's
// recovery.
func (o *poweredOff) Recover(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, bootTimeout)
	defer cancel()
	if err := o.fault.Power.On(ctx, o.fault.Node); err != nil {
		return fmt.Errorf("powering on node %s: %w", o.fault.Node, err)
	}
	retry := kube.Retry{Interval: pollEvery, Pending: "its state was not read"}
	if err := retry.Do(ctx, o.checkRecovered); err != nil {
		return fmt.Errorf("node %s was powered on, but %s", o.fault.Node, err.Error())
	}
	return o.done()
}

// rollBack undoes a failed power-off, after which the machine may be off or running without its network. If its state
// cannot be determined, the entry stays in the journal.
func (o *poweredOff) rollBack(ctx context.Context) error {
	running, err := o.fault.Power.State(ctx, o.fault.Node)
	if err != nil {
		return err
	}
	if !running {
		return o.Recover(ctx)
	}
	if err := o.fault.Power.On(ctx, o.fault.Node); err != nil {
		return fmt.Errorf("undoing a partial power-off of node %s: %w", o.fault.Node, err)
	}
	return o.done()
}

// done records in the journal that the node is on.
func (o *poweredOff) done() error { return o.fault.Env.Journal.Done(o.ref) }

// checkRecovered returns an error that describes what has not yet recovered on the node. Until the kubelet has reported, the API
// server still shows the state from before the power-off.
func (o *poweredOff) checkRecovered(ctx context.Context) error {
	env, node := o.fault.Env, o.fault.Node
	running, err := o.fault.Power.State(ctx, node)
	if err != nil {
		return err
	}
	if !running {
		return errors.New("its machine is not running")
	}
	object, err := env.Client.CoreV1().Nodes().Get(ctx, node, metav1.GetOptions{})
	if err != nil {
		return fmt.Errorf("its Node object cannot be read: %w", err)
	}
	if !kube.NodeReady(object) {
		return errors.New("it is not Ready")
	}
	pods, err := env.Client.CoreV1().Pods("").List(ctx, metav1.ListOptions{FieldSelector: "spec.nodeName=" + node})
	if err != nil {
		return fmt.Errorf("its pods cannot be listed: %w", err)
	}
	return restarted(pods.Items, env.Namespace, o.at)
}

// restarted checks that all containers outside the namespace except started after the power-off. The kubelet records
// start times in whole seconds.
func restarted(pods []corev1.Pod, except string, off time.Time) error {
	var missing []string
	for _, p := range pods {
		if p.Namespace == except || kube.PodEnded(&p) || p.DeletionTimestamp != nil {
			continue
		}
		for _, c := range p.Status.ContainerStatuses {
			if c.State.Running == nil || c.State.Running.StartedAt.Time.Before(off.Truncate(time.Second)) {
				missing = append(missing, fmt.Sprintf("%s/%s (%s)", p.Namespace, p.Name, c.Name))
			}
		}
	}
	if len(missing) > 0 {
		return fmt.Errorf("these containers have not restarted: %s", strings.Join(missing, ", "))
	}
	return nil
}

func (e *Env) lease(ctx context.Context, node string) (*coordinationv1.Lease, error) {
	lease, err := e.Client.CoordinationV1().Leases(leaseNamespace).Get(ctx, node, metav1.GetOptions{})
	if err != nil {
		return nil, fmt.Errorf("reading the lease of node %s: %w", node, err)
	}
	return lease, nil
}

// renewsEvery returns the kubelet's renewal interval, which is a quarter of the lease duration.
func renewsEvery(lease *coordinationv1.Lease) time.Duration {
	seconds := int32(40) // Kubernetes' default
	if s := lease.Spec.LeaseDurationSeconds; s != nil {
		seconds = *s
	}
	return time.Duration(seconds) * time.Second / 4
}

func renewedAt(lease *coordinationv1.Lease) time.Time {
	if lease.Spec.RenewTime == nil {
		return time.Time{}
	}
	return lease.Spec.RenewTime.Time
}

// powerOnNode powers on a node that an earlier run powered off, unless it has run since. A running node also counts as
// undone, because it may have been only disconnected, or may still be booting.
func powerOnNode(ctx context.Context, r *recovery, ref Ref) (bool, error) {
	off, err := time.Parse(time.RFC3339Nano, ref.Detail)
	if err != nil { // the run was killed during the power-off, or is of an earlier release
		off = r.entry.At.Add(time.Minute)
	}
	lease, err := (&Env{Client: r.client}).lease(ctx, ref.Name)
	if err != nil && !apierrors.IsNotFound(err) {
		return false, err
	}
	hasRun := err == nil && renewedAt(lease).After(off)
	switch {
	case r.means.Power == nil && hasRun:
		return false, nil
	case r.means.Power == nil:
		return false, fmt.Errorf("%s was powered off, and no power control is available: start its machine manually", ref)
	case hasRun:
		running, err := r.means.Power.State(ctx, ref.Name)
		if err != nil {
			return false, err
		}
		if !running {
			return false, &owned.Kept{
				Object: ref.String(), Reason: "it was powered on after the run's fault, and then powered off again",
				Command: manualCommand("docker", "start", ref.Name), // only kind's nodes have a power control
			}
		}
	}
	err = r.means.Power.On(ctx, ref.Name)
	return err == nil, err
}
