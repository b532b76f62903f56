package fault

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/chaos-mesh/chaos-mesh/api/v1alpha1"
	corev1 "k8s.io/api/core/v1"
)

// The kernel's packet schedulers that make a network slow.
const (
	schedulerRate  = "tbf"
	schedulerDelay = "netem" // only a user's NetworkChaos needs it
	// schedulerFilter lets the others apply to only some addresses.
	schedulerFilter = "prio"
)

// trialOptions has the options with which each scheduler is tried.
var trialOptions = map[string][]string{
	schedulerRate: {"rate", "1mbit", "burst", "32768", "limit", "65536"}, schedulerDelay: {"delay", "1ms"},
}

const (
	// tryScript adds the packet scheduler in its arguments to the loopback device of a temporary network namespace.
	tryScript = `unshare -n tc qdisc add dev lo root "$@"`

	// schedulersScript prints the packet schedulers of the pod's devices and their counters, as JSON.
	schedulersScript = mainProcessOf + `exec nsenter -t "$main" -n tc -s -j qdisc show`
)

// Bounds of a bandwidth limit.
const (
	// burst is how many bytes may pass at once, several of the largest packets.
	burst = 128 << 10
	// queueFor is how long a packet may be queued before it is dropped.
	queueFor = time.Second
)

// SlowNetwork limits the rate of the outbound traffic of one Vault pod.
type SlowNetwork struct {
	Env *Env
	Pod string
	// Rate is the limit, in bytes per second.
	Rate uint32
	// Duration is the time after which the fault ends automatically, in whole seconds.
	Duration time.Duration
}

// Kind returns "bandwidth-limit".
func (f *SlowNetwork) Kind() string { return "bandwidth-limit" }

// Target returns the pod name and the rate.
func (f *SlowNetwork) Target() string { return fmt.Sprintf("%s (%d bytes/s)", f.Pod, f.Rate) }

func (*SlowNetwork) Terminates(corev1.Pod) bool { return false }

// requireSchedulers checks that a node's kernel has packet schedulers, because without one Chaos Mesh fails partway and
// does not clean up.
func (e *Env) requireSchedulers(ctx context.Context, node string, kinds ...string) error {
	if err := e.requireTools(ctx, node, "unshare", "tc", "nsenter"); err != nil {
		return err
	}
	for _, kind := range kinds {
		_, err := e.onNode(ctx, node, tryScript, append([]string{kind}, trialOptions[kind]...)...)
		if err != nil {
			return fmt.Errorf("%w: the kernel of node %s does not support the packet scheduler %s: %w",
				ErrUnavailable, node, kind, err)
		}
	}
	return nil
}

// Inject creates a NetworkChaos.
func (f *SlowNetwork) Inject(ctx context.Context) (Injected, error) {
	if f.Rate == 0 {
		return nil, fmt.Errorf("%w: set Rate to at least 1 byte per second", ErrUnavailable)
	}
	where, err := f.Env.findContainer(ctx, f.Pod)
	if err != nil {
		return nil, err
	}
	if err := f.Env.requireSchedulers(ctx, where.node, schedulerRate); err != nil {
		return nil, err
	}
	if before, err := where.readScheduler(ctx, schedulerRate); err != nil {
		return nil, err
	} else if before.exists() {
		return nil, fmt.Errorf("%w: pod %s already has a packet scheduler %s that vaultproof did not create",
			ErrUnavailable, f.Pod, schedulerRate)
	}
	created, err := f.Env.create(ctx, f.object())
	if err != nil {
		return nil, err
	}
	slow := &slowed{chaosObject: created, pod: where.pod}
	if err := created.awaitApplied(ctx); err != nil {
		return nil, errors.Join(err, slow.Recover(context.WithoutCancel(ctx)))
	}
	return slow, nil
}

func (f *SlowNetwork) object() *v1alpha1.NetworkChaos {
	duration := f.Duration.Truncate(time.Second).String()
	queue := max(uint32(float64(f.Rate)*queueFor.Seconds()), burst)
	return &v1alpha1.NetworkChaos{
		ObjectMeta: f.Env.objectMeta("slow", f.Pod),
		Spec: v1alpha1.NetworkChaosSpec{
			PodSelector: podSelector(f.Env.Namespace, []string{f.Pod}),
			Action:      v1alpha1.BandwidthAction,
			Bandwidth:   &v1alpha1.BandwidthSpec{Rate: fmt.Sprintf("%dbps", f.Rate), Buffer: burst, Limit: queue},
			Direction:   v1alpha1.To,
			Duration:    &duration,
		},
	}
}

type slowed struct {
	*chaosObject
	pod *corev1.Pod
}

// scheduler is one of the kernel's packet schedulers with its counters; the zero value is
// none.
type scheduler struct {
	Kind       string                                  `json:"kind"`
	Packets    uint64                                  `json:"packets"`
	Overlimits uint64                                  `json:"overlimits"` // throttled packets
	Options    struct{ Delay struct{ Delay float64 } } // of netem, in seconds
}

func (s scheduler) exists() bool { return s.Kind != "" }

// readScheduler reads the pod's scheduler of a kind.
func (p nodeContainer) readScheduler(ctx context.Context, kind string) (scheduler, error) {
	output, err := p.run(ctx, schedulersScript)
	if err != nil {
		return scheduler{}, fmt.Errorf("reading the packet schedulers of pod %s: %w", p.pod.Name, err)
	}
	return schedulerOf(output, kind)
}

func schedulerOf(output, kind string) (scheduler, error) {
	var all []scheduler
	if err := json.Unmarshal([]byte(strings.TrimSpace(output)), &all); err != nil {
		return scheduler{}, fmt.Errorf("parsing the packet schedulers that tc lists: %w", err)
	}
	for _, s := range all {
		if s.Kind == kind {
			return s, nil
		}
	}
	return scheduler{}, nil
}

// Witness waits until the kernel has counted that the scheduler in the pod's network
// namespace held packets back.
func (s *slowed) Witness(ctx context.Context) (Witness, error) {
	poll := witnessPoll{unseen: "the packet schedulers were not read", diagnostics: s.diagnostics}
	return poll.await(ctx, s.env.scheduledPackets([]*corev1.Pod{s.pod}, schedulerRate, 0))
}

// scheduledPackets observes whether the scheduler of one of the pods has held packets back since the first reading.
func (e *Env) scheduledPackets(pods []*corev1.Pod, kind string, delay time.Duration) observer {
	first := map[*corev1.Pod]scheduler{}
	return func(ctx context.Context) (seen string, _ bool, failed error) {
		for _, pod := range pods {
			var now scheduler
			where, err := e.forPod(pod, "").findContainer(ctx, pod.Name)
			if err == nil {
				now, err = where.readScheduler(ctx, kind)
			}
			if err != nil {
				failed = err // another pod can be the witness
				continue
			}
			first[pod] = cmp.Or(first[pod], now)
			evidence, slow := delayedPackets(first[pod], now, kind, delay)
			if seen == "" || now.exists() {
				seen = "in the network namespace of pod " + pod.Name + " " + evidence
			}
			if slow {
				return seen, true, nil
			}
		}
		return seen, false, failed
	}
}

// delayedPackets reports whether a scheduler delayed packets between two readings. tbf counts the packets that it throttled,
// and netem delays every packet. A netem without the delay is no evidence, because it may only drop packets.
func delayedPackets(first, now scheduler, kind string, delay time.Duration) (evidence string, slow bool) {
	if !first.exists() || !now.exists() {
		return "there is no packet scheduler " + kind, false
	}
	applied := time.Duration(now.Options.Delay.Delay * float64(time.Second))
	if delay > 0 && (applied-delay).Abs() > delay/100+time.Microsecond { // the kernel and tc round the value
		return fmt.Sprintf("the packet scheduler %s delays by %s instead of %s", kind, applied, delay), false
	}
	before, after, unit := first.Overlimits, now.Overlimits, "throttled packets"
	if kind == schedulerDelay {
		before, after, unit = first.Packets, now.Packets, "packets"
	}
	return fmt.Sprintf("the packet scheduler %s went from %d to %d %s", kind, before, after, unit), after > before
}
