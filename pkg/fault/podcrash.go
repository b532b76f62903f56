package fault

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

const (
	// crashStepTimeout bounds each step of a crash: the freeze, the deletion and the kill.
	crashStepTimeout = 20 * time.Second
	// freezeExpiry is when a timer kills the frozen processes, in case the run has died.
	freezeExpiry = 3 * crashStepTimeout
	// shortestGrace is the shortest grace period with which a pod exists until the kubelet has stopped it.
	shortestGrace = time.Second
)

// The scripts start few programs, because they run on all of Vault's nodes during the measured outage.
const (
	// crashFunctions adds the shell function send, which signals the processes in $pids. It fails if it may not signal
	// one that still exists.
	crashFunctions = membersOf + `
send() {
  for pid in $pids; do
    kill "-$1" "$pid" 2>/dev/null || [ ! -e "/proc/$pid" ] || { echo "cannot send SIG$1 to process $pid" >&2; return 3; }
  done
}
`
	// freezeScript freezes a pod from its node, and prints the processes of Vault's container. Its arguments are the ID
	// of that container, the IDs of all containers, and freezeExpiry in seconds.
	freezeScript = crashFunctions + `
vault=$(members "$1")
[ -n "$vault" ] || { echo "no process of the container is on this node" >&2; exit 3; }
pids=$(members "$2")
(sleep "$3" && { pids=$(members "$2"); send KILL; }) </dev/null >/dev/null 2>&1 &
send STOP && echo $vault`

	// killScript kills what freezeScript froze, and prints processesEnded if none of it exists within two seconds. Its
	// third argument is the output of freezeScript, so that a failed search cannot pass for their end.
	killScript = crashFunctions + `
pids=$(members "$2")
send KILL || exit
n=0
for pid in $3 $pids; do
  while [ -e "/proc/$pid" ]; do
    [ $((n += 1)) -le 20 ] || { echo "process $pid still exists"; exit; }
    sleep 0.1
  done
done
echo ` + processesEnded
	processesEnded = "ended"

	// freezeInsideScript freezes processes from inside their container. Its arguments are their IDs, and freezeExpiry in
	// seconds.
	freezeInsideScript = crashFunctions + `
pids=$1
command -v sleep >/dev/null || { echo "the image has no sleep command" >&2; exit 3; }
(sleep "$2" && send KILL) </dev/null >/dev/null 2>&1 &
send STOP`
)

// podCrash crashes and deletes one pod in three steps: SIGSTOP, deletion, SIGKILL. After SIGSTOP, Vault never runs
// again. With the deletion first, Vault would get SIGTERM and shut down cleanly. With SIGKILL first, the kubelet could
// restart it in the old pod.
type podCrash struct {
	env *Env
	pod *corev1.Pod

	frozen    []string       // IDs of the frozen processes in Vault's container
	node      *nodeContainer // set if they were frozen from the node, and not from inside the container
	notFrozen error          // why there are none
	ended     bool           // the node no longer has the processes
}

// freeze sends SIGSTOP from the node, or else from inside the container.
func (c *podCrash) freeze(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, crashStepTimeout)
	defer cancel()
	expiry := strconv.Itoa(int(freezeExpiry.Seconds()))
	onNode := c.freezeOnNode(ctx, expiry)
	if onNode == nil {
		return
	}
	if inside := c.freezeInside(ctx, expiry); inside != nil {
		c.notFrozen = fmt.Errorf("%s; %w", strings.TrimPrefix(onNode.Error(), ErrUnavailable.Error()+": "), inside)
	}
}

// freezeOnNode includes the sidecars, which would otherwise run their preStop hooks and outlive Vault.
func (c *podCrash) freezeOnNode(ctx context.Context, expiry string) error {
	where, err := c.env.findContainerOf(ctx, c.pod)
	if err != nil {
		return err
	}
	output, err := where.run(ctx, freezeScript, runningContainers(c.pod), expiry)
	if err == nil {
		c.node, c.frozen = &where, strings.Fields(output)
	}
	return err
}

func (c *podCrash) freezeInside(ctx context.Context, expiry string) error {
	processes, err := c.env.killableInside(ctx, c.pod)
	if err != nil {
		return err
	}
	_, err = c.env.exec(ctx, c.env.inVault(c.pod.Name, "sh", "-c", freezeInsideScript, "sh", strings.Join(processes, " "), expiry))
	if err == nil {
		c.frozen = processes
	}
	return err
}

// runningContainers returns the IDs of a pod's running containers as a list of patterns for grep. It has no empty
// pattern, which would match every process of the node.
func runningContainers(pod *corev1.Pod) string {
	var ids []string
	for _, status := range slices.Concat(pod.Status.ContainerStatuses, pod.Status.InitContainerStatuses) {
		if _, id, _ := strings.Cut(status.ContainerID, "://"); id != "" && status.State.Running != nil {
			ids = append(ids, id)
		}
	}
	return strings.Join(ids, "\n")
}

// grace returns the grace period of the deletion. A force-deleted pod is replaced soonest, but it accepts no exec, and
// its kubelet does not confirm that it has stopped.
func (c *podCrash) grace() time.Duration {
	frozenFromInside := c.notFrozen == nil && c.node == nil
	if c.env.NoStorageLock || frozenFromInside {
		return shortestGrace
	}
	return 0
}

// mustStopFirst reports whether a deletion would let the running Vault share its storage with its replacement.
func (c *podCrash) mustStopFirst() bool {
	return c.notFrozen != nil && c.env.wouldShareStorage(c.pod, c.grace())
}

// finish deletes the pod and kills the frozen processes. It leaves none frozen if ctx has ended or the deletion fails.
func (c *podCrash) finish(ctx context.Context, permit Permit) error {
	if c.mustStopFirst() {
		return permit.stopThenDelete(ctx, c.pod)
	}
	deleting, cancel := context.WithTimeout(ctx, crashStepTimeout)
	defer cancel()
	err := permit.deletePod(deleting, c.pod, c.grace())

	ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), crashStepTimeout)
	defer cancel()
	switch {
	case c.notFrozen != nil:
	case c.node != nil:
		_ = c.killOnNode(ctx) // the witness retries it and reports the error
	case err == nil && c.env.wouldShareStorage(c.pod, c.grace()):
		// The kubelet kills the entire container. If only Vault were killed, a script there could start it again.
	default:
		c.env.signal(ctx, c.pod.Name, "KILL", c.frozen)
	}
	return err
}

func (c *podCrash) killOnNode(ctx context.Context) error {
	output, err := c.node.run(ctx, killScript, runningContainers(c.pod), strings.Join(c.frozen, " "))
	output = strings.TrimSpace(output)
	if err == nil && output != processesEnded {
		err = errors.New(output)
	}
	if err != nil {
		return fmt.Errorf("killing the processes of pod %s on node %s: %w", c.pod.Name, c.node.node, err)
	}
	c.ended = true
	return nil
}

// observeEnd returns the evidence that the old processes have ended, or an error if there is none yet.
func (c *podCrash) observeEnd(ctx context.Context) (string, error) {
	if c.node != nil {
		if !c.ended {
			if err := c.killOnNode(ctx); err != nil {
				return "", err
			}
		}
		return fmt.Sprintf("the kernel of node %s no longer lists the processes of pod %s (%s)",
			c.node.node, c.pod.Name, strings.Join(c.frozen, ", ")), nil
	}
	if c.grace() == 0 {
		return fmt.Sprintf("the exit of Vault in pod %s was not observed", c.pod.Name), nil
	}
	now, err := c.env.Client.CoreV1().Pods(c.pod.Namespace).Get(ctx, c.pod.Name, metav1.GetOptions{})
	if err != nil && !apierrors.IsNotFound(err) {
		return "", err
	}
	if err == nil && now.UID == c.pod.UID {
		return "", fmt.Errorf("pod %s with UID %s is still terminating", c.pod.Name, c.pod.UID)
	}
	return fmt.Sprintf("the kubelet confirmed that the containers of pod %s have exited", c.pod.Name), nil
}

// fallback describes what happened to a pod that could not be frozen.
func (c *podCrash) fallback() string {
	switch {
	case c.mustStopFirst():
		return c.pod.Name + " was stopped with its full grace period"
	case c.grace() > 0:
		return fmt.Sprintf("%s was deleted with a grace period of %s", c.pod.Name, c.grace())
	}
	return c.pod.Name + " was force-deleted"
}
