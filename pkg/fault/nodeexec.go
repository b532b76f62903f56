package fault

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

// processesOf defines shell functions that find processes by their cgroup name. processes prints the process IDs of
// container $1. mates prints those of all containers in the pod that do not match $1. The script's first argument is
// the pod.
const processesOf = `
pod=$1
shift
ids() {
  while read -r file; do
    pid=${file#/proc/}
    echo "${pid%/cgroup}"
  done
}
processes() { grep -l "$1" /proc/[0-9]*/cgroup 2>/dev/null | ids; }
mates() {
  for file in $(grep -lE "$pod" /proc/[0-9]*/cgroup 2>/dev/null); do
    grep -qE "$1" "$file" 2>/dev/null || echo "$file"
  done | ids
}
`

// membersOf defines the shell function members, which prints the processes of containers. It omits CRI-O's monitor,
// which is outside their namespaces and must survive to record their exit.
const membersOf = `
members() {
  for pid in $(processes "$1"); do
    read -r name <"/proc/$pid/comm" && [ "$name" != conmon ] && echo "$pid"
  done 2>/dev/null
}
`

// mainProcessOf sets $main to the oldest process of container $1, and exits if there is none. The lowest process ID can
// belong to a probe that is about to exit, because IDs are reused.
const mainProcessOf = membersOf + `
main=$(for pid in $(members "$1"); do
  sed -nE 's/^([0-9]+) \(.*\)( [^ ]+){19} ([0-9]+) .*/\3 \1/p' "/proc/$pid/stat" 2>/dev/null
done | sort -n | sed -n '1s/.* //p')
[ -n "$main" ] || { echo "no process of the container is on this node" >&2; exit 3; }
`

// detachScript runs a script after a delay, detached in the daemon's container, so that it survives the caller. Its
// arguments are the delay in seconds, the script and the script's own arguments. It prints the ID of its process
// group, which is used to cancel it. The ID comes from the detached shell itself: until that shell runs, the process
// has no group and at times no command line, so cancelScript would miss it.
const detachScript = `
echo "$(setsid sh -c 'echo "$$"; exec >/dev/null; sleep "$0"; exec sh -c "$@"' "$@" </dev/null 2>/dev/null &)"`

// missingToolsScript prints the arguments that are not installed programs.
const missingToolsScript = `for tool; do command -v "$tool" >/dev/null || echo "$tool"; done`

// cancelScript kills the process that detachScript started, after checking that its ID has not been reused. The
// second kill is for shells that reject the syntax for a group.
const cancelScript = `
grep -qF 'sleep "$0"; exec sh' "/proc/$1/cmdline" 2>/dev/null || exit 0
kill -- "-$1" 2>/dev/null || kill "$1" 2>/dev/null || true`

// errNotRunning means that the container has no process.
var errNotRunning = errors.New("is not running")

// nodeContainer is Vault's container in a pod, as the daemon of Chaos Mesh sees it on the node.
type nodeContainer struct {
	env  *Env
	pod  *corev1.Pod
	id   string // container ID without the runtime prefix
	node string
	// daemon is the ID of the daemon's container.
	daemon string
}

// findContainer finds Vault's container in a pod. It returns ErrUnavailable if the container is not running or its node has no
// usable daemon.
func (e *Env) findContainer(ctx context.Context, name string) (nodeContainer, error) {
	pod, err := e.readPod(ctx, name, "to find its container")
	if err != nil {
		return nodeContainer{}, err
	}
	return e.findContainerOf(ctx, pod)
}

// findContainerOf is findContainer for a pod that has already been read.
func (e *Env) findContainerOf(ctx context.Context, pod *corev1.Pod) (nodeContainer, error) {
	status, ok := kube.ContainerStatus(pod, e.Container)
	_, id, _ := strings.Cut(status.ContainerID, "://")
	if !ok || status.State.Running == nil || id == "" {
		return nodeContainer{}, fmt.Errorf("%w: container %s of pod %s %w", ErrUnavailable, e.Container, pod.Name, errNotRunning)
	}
	daemon, err := e.daemonPod(ctx, pod.Spec.NodeName)
	if err != nil {
		return nodeContainer{}, err
	}
	if !daemon.Spec.HostPID {
		return nodeContainer{}, fmt.Errorf("%w: the Chaos Mesh daemon on node %s cannot see the node's processes; install it with hostPID",
			ErrUnavailable, pod.Spec.NodeName)
	}
	found := nodeContainer{env: e, pod: pod, id: id, node: pod.Spec.NodeName}
	for _, c := range daemon.Status.ContainerStatuses {
		found.daemon += c.ContainerID
	}
	return found, nil
}

// onNode runs a shell script, with its arguments, in the daemon of a node.
func (e *Env) onNode(ctx context.Context, node, script string, args ...string) (string, error) {
	daemon, err := e.daemonPod(ctx, node)
	if err != nil {
		return "", err
	}
	return e.exec(ctx, kube.Command{
		Namespace: daemon.Namespace, Pod: daemon.Name, Container: daemon.Spec.Containers[0].Name,
		Args: append([]string{"sh", "-c", script, "sh"}, args...),
	})
}

// exec runs a command in a container and returns what it printed.
func (e *Env) exec(ctx context.Context, c kube.Command) (string, error) {
	if e.commands != nil {
		return e.commands(ctx, c)
	}
	return c.Output(ctx, e.Config, e.Client)
}

// requireTools checks that the daemon on a node includes the given programs.
func (e *Env) requireTools(ctx context.Context, node string, tools ...string) error {
	lacks, err := e.onNode(ctx, node, missingToolsScript, tools...)
	if err != nil {
		return fmt.Errorf("checking for %s on node %s: %w", strings.Join(tools, ", "), node, err)
	}
	if missing := strings.Fields(lacks); len(missing) > 0 {
		return fmt.Errorf("%w: the Chaos Mesh daemon image on node %s lacks %s, which the official image includes",
			ErrUnavailable, node, strings.Join(missing, ", "))
	}
	return nil
}

// run runs a script on the node with the container's id as its first argument.
func (p nodeContainer) run(ctx context.Context, script string, args ...string) (string, error) {
	return p.env.onNode(ctx, p.node, processesOf+script, p.arguments(args...)...)
}

// runDetached runs a script on the node after a delay, in the background. It returns the process group for cancelScript.
func (p nodeContainer) runDetached(ctx context.Context, after time.Duration, script string, args ...string) (string, error) {
	timerArgs := []string{strconv.Itoa(int(after.Seconds())), processesOf + script, "sh"}
	group, err := p.env.onNode(ctx, p.node, detachScript, append(timerArgs, p.arguments(args...)...)...)
	return strings.TrimSpace(group), err
}

// arguments returns the arguments for processesOf, followed by args.
func (p nodeContainer) arguments(args ...string) []string {
	return append([]string{p.cgroup(), p.id}, args...)
}

// cgroup returns a pattern for the pod's UID in cgroup names, where systemd replaces hyphens with underscores.
func (p nodeContainer) cgroup() string { return strings.ReplaceAll(string(p.pod.UID), "-", "[-_]") }

// execInside runs a program in the container itself.
func (p nodeContainer) execInside(ctx context.Context, args ...string) (string, error) {
	return p.env.exec(ctx, kube.Command{Namespace: p.pod.Namespace, Pod: p.pod.Name, Container: p.env.Container, Args: args})
}
