package fault

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/base/owned"
)

// kindStoppedProcess is the journal kind of a container whose processes were stopped. Its name is
// POD/CONTAINER.
const kindStoppedProcess = "StoppedProcess"

var _ = registerUndo(kindStoppedProcess, undoByScript(continueScript, endsWithProcess))

const (
	// stopScript sends SIGSTOP to all processes of the container, and prints their IDs as seen inside it. Some of them
	// may exit meanwhile.
	stopScript = `
pids=$(processes "$1")
[ -n "$pids" ] || { echo "no process of the container is on this node" >&2; exit 3; }
kill -STOP $pids 2>/dev/null
for pid in $pids; do
  sed -n 's/^NSpid:.*[[:space:]]//p' "/proc/$pid/status" 2>/dev/null
done
true`

	// continueScript sends SIGCONT to the stopped processes and prints them.
	continueScript = `
for pid in $(processes "$1"); do
  grep -q '^State:.*(stopped)' "/proc/$pid/status" 2>/dev/null && kill -CONT "$pid" && echo "process $pid"
done
true`

	// listStoppedScript prints the same, and sends no signal.
	listStoppedScript = "kill() { :; }" + continueScript
)

// ProcessStop sends SIGSTOP to Vault in a pod. Of all faults, this one looks the most like a healthy
// Vault: the pod exists, its connections stay open, and the kernel accepts new ones and acknowledges data,
// but Vault never responds.
//
// The kubelet restarts a container whose liveness probe fails for long enough (three minutes in the
// hardened stack). A longer Duration measures the probe's timeout instead of Vault.
type ProcessStop struct {
	Env *Env
	Pod string
	// Duration is the time after which the node resumes the process automatically.
	Duration time.Duration
}

// Kind returns "process-stop".
func (f *ProcessStop) Kind() string { return "process-stop" }

// Target returns the pod name.
func (f *ProcessStop) Target() string { return f.Pod }

func (*ProcessStop) Terminates(corev1.Pod) bool { return false }
func (*ProcessStop) Obstacles() Obstacle        { return StaleLabel | NoUnseal }

// Inject stops the container's processes through the Chaos Mesh daemon on its node.
func (f *ProcessStop) Inject(ctx context.Context) (Injected, error) {
	where, err := f.Env.findContainer(ctx, f.Pod)
	if err != nil {
		return nil, err
	}
	action, output, err := where.startAction(ctx, nodeAction{ref: Ref{Kind: kindStoppedProcess}, release: continueScript}, f.Duration,
		func(ctx context.Context) (string, error) { return where.run(ctx, stopScript) })
	if err != nil {
		return nil, fmt.Errorf("stopping the processes of pod %s: %w", f.Pod, err)
	}
	return &processStopped{nodeAction: action, inside: strings.Fields(output)}, nil
}

// keepStopped reports the processes that are stopped although the node's timer has resumed those that the run stopped.
// An operator may have stopped them to inspect them.
func (a *nodeAction) keepStopped(ctx context.Context) error {
	output, err := a.run(ctx, listStoppedScript)
	stopped := strings.Fields(strings.ReplaceAll(output, "process", ""))
	if err != nil || len(stopped) == 0 {
		return err
	}
	return &owned.Kept{
		Object: a.ref.String(), Reason: "its processes on node " + a.node + " were stopped again after the run's fault had expired",
		Command: manualCommand(append([]string{"ssh", a.node, "sudo", "kill", "-CONT"}, stopped...)...),
	}
}

type processStopped struct {
	*nodeAction
	inside []string // process IDs as seen inside the container
}

// Witness reads the state of the processes from inside the container, through the kubelet.
func (s *processStopped) Witness(ctx context.Context) (Witness, error) {
	command := []string{"cat"}
	for _, id := range s.inside {
		command = append(command, "/proc/"+id+"/stat")
	}
	poll := witnessPoll{where: "in pod " + s.pod.Name + " ", unseen: "its processes were not read"}
	return poll.await(ctx, func(ctx context.Context) (string, bool, error) {
		stats, err := s.nodeContainer.execInside(ctx, command...) // cat fails for a process that has exited, but still prints the others
		evidence, stopped := allStopped(stats)
		if stats == "" {
			return "", false, errors.Join(errors.New(evidence), err)
		}
		return evidence, stopped, nil
	})
}

// allStopped reports whether, according to /proc/PID/stat, at least one process is stopped and all others are stopped
// or dead.
func allStopped(stats string) (evidence string, ok bool) {
	var stopped []string
	for line := range strings.Lines(stats) {
		name, rest, found := strings.CutLast(line, ")") // a program name may contain any character
		fields := strings.Fields(rest)
		if !found || len(fields) == 0 {
			continue
		}
		switch process := strings.Replace(name, " (", " ", 1); fields[0] {
		case "T":
			stopped = append(stopped, process)
		case "Z", "X":
		default:
			return fmt.Sprintf("process %s is in state %s, not T (stopped)", process, fields[0]), false
		}
	}
	if len(stopped) == 0 {
		return "no stopped process was found", false
	}
	return fmt.Sprintf("the kernel reports process %s in state T (stopped)", strings.Join(stopped, ", ")), true
}
