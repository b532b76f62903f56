package fault

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
)

// kindDropRule is the journal kind of an iptables rule in the network namespace of a pod. Its name is POD/CONTAINER.
const kindDropRule = "DropRule"

var _ = registerUndo(kindDropRule, undoByScript(deleteRuleScript, endsWithPod))

const (
	// inPodNetwork defines a shell function that runs a command in the pod's network namespace, or returns 9 if the pod
	// has ended. That namespace outlives Vault's container, so any process of the pod will do, except for those of the
	// container runtime, which are in the node's namespace.
	inPodNetwork = `
shift
in_network() {
  node=$(readlink /proc/1/ns/net) || return
  for pid in $(mates "no container" | sort -n); do
    network=$(readlink "/proc/$pid/ns/net") && [ "$network" != "$node" ] && { nsenter -t "$pid" -n "$@"; return; }
  done
  echo "no process of the pod is on this node" >&2
  return 9
}
`
	// The scripts take a rule as their arguments. tryRuleScript adds it to a temporary network namespace.
	tryRuleScript    = `unshare -n iptables -w -I INPUT "$@"`
	insertRuleScript = inPodNetwork + `in_network iptables -w -I INPUT "$@"`
	listRulesScript  = inPodNetwork + `in_network iptables-save -c -t filter`
	// deleteRuleScript ignores the exit code 1 of iptables, which means that the rule does not exist.
	deleteRuleScript = inPodNetwork + `
in_network sh -c 'iptables -w -D INPUT "$@" && echo "the rule" || [ $? = 1 ]' sh "$@" || [ $? = 9 ]`
)

// PacketDrop drops packets that a Vault pod receives from other pods and the kubelet. It does not require netem.
type PacketDrop struct {
	Env *Env
	Pod string
	// Port blocks one TCP port. With the port of Vault's API, Raft keeps working while no client can reach the pod.
	Port int
	// Percent, from 1 to 100, is the random share of all packets that is lost. It applies only without Port.
	Percent int
	// Duration is the time after which the node removes the rule automatically.
	Duration time.Duration
}

// Kind returns "blocked-port" or "packet-loss".
func (f *PacketDrop) Kind() string {
	if f.Port != 0 {
		return "blocked-port"
	}
	return "packet-loss"
}

// Target returns the pod name.
func (f *PacketDrop) Target() string { return f.Pod }

// Terminates reports whether p is Pod, because its liveness probe can fail.
func (f *PacketDrop) Terminates(p corev1.Pod) bool { return p.Name == f.Pod }

func (*PacketDrop) Obstacles() Obstacle { return StaleLabel | NoUnseal }

// Inject adds an iptables rule through the Chaos Mesh daemon on the pod's node.
func (f *PacketDrop) Inject(ctx context.Context) (Injected, error) {
	match := fmt.Sprintf("-p tcp --dport %d", f.Port)
	if f.Port == 0 {
		if f.Percent < 1 || f.Percent > 100 {
			return nil, fmt.Errorf("%w: set Port, or set Percent to a number from 1 to 100", ErrUnavailable)
		}
		match = fmt.Sprintf("-m statistic --mode random --probability %.2f", float64(f.Percent)/100)
	}
	where, err := f.Env.findContainer(ctx, f.Pod)
	if err != nil {
		return nil, err
	}
	hasIPv6 := slices.ContainsFunc(where.pod.Status.PodIPs, func(a corev1.PodIP) bool { return strings.Contains(a.IP, ":") })
	if where.pod.Spec.HostNetwork || hasIPv6 {
		return nil, fmt.Errorf("%w: pod %s must have its own network namespace, and only IPv4 addresses", ErrUnavailable, f.Pod)
	}
	err = f.Env.checkContainerRestart(ctx, where.pod)
	if err != nil {
		return nil, err
	}
	comment := "vaultproof-" + f.Kind() + "-" + f.Env.RunID
	change := nodeAction{ref: Ref{Kind: kindDropRule}, release: deleteRuleScript,
		Args: append(strings.Fields("! -i lo "+match), "-m", "comment", "--comment", comment, "-j", "DROP")}
	_, err = f.Env.onNode(ctx, where.node, tryRuleScript, change.Args...)
	if err != nil {
		return nil, fmt.Errorf("%w: iptables on node %s rejects the rule for %s: %w", ErrUnavailable, where.node, f.Kind(), err)
	}
	action, _, err := where.startAction(ctx, change, f.Duration, func(ctx context.Context) (string, error) {
		return where.run(ctx, insertRuleScript, change.Args...)
	})
	if err != nil {
		return nil, fmt.Errorf("dropping packets in pod %s: %w", f.Pod, err)
	}
	return &packetsDropped{nodeAction: action, comment: comment}, nil
}

type packetsDropped struct {
	*nodeAction
	comment string // identifies the rule
}

// Witness waits until the kernel has counted a packet for the rule.
func (d *packetsDropped) Witness(ctx context.Context) (Witness, error) {
	poll := witnessPoll{where: "in the network namespace of pod " + d.pod.Name + " ", unseen: "the rules were not read"}
	return poll.await(ctx, func(ctx context.Context) (string, bool, error) {
		saved, err := d.run(ctx, listRulesScript)
		for line := range strings.Lines(saved) {
			packets, rule, _ := counters(strings.TrimSpace(line))
			if strings.Contains(rule, d.comment) {
				return fmt.Sprintf("rule %q dropped %d packets", rule, packets), packets > 0, err
			}
		}
		return "the rule is missing", false, err
	})
}
