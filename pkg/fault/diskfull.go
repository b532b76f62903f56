package fault

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
)

// kindFileLimit is the journal kind of a container whose processes may not write to files. Its name is
// POD/CONTAINER.
const kindFileLimit = "FileLimit"

var _ = registerUndo(kindFileLimit, undoByScript(emptyScript, endsWithProcess))

// limitOf defines a shell function that sets a process's maximum file size, in bytes. It runs as the process's own
// user, which requires no privileges.
const limitOf = `
limit() {
  user=$(sed -n 's/^Uid:[[:space:]]*\([0-9]*\).*/\1/p' "/proc/$1/status")
  group=$(sed -n 's/^Gid:[[:space:]]*\([0-9]*\).*/\1/p' "/proc/$1/status")
  setpriv --reuid "$user" --regid "$group" --keep-groups prlimit --pid "$1" --fsize="$2:"
}
`

// fillMarker, followed by the pod, identifies the command line of the process that keeps the limit in place.
const fillMarker = "disk-full-of-"

const (
	// readLimitsScript prints the file size limit of each process in the pod.
	readLimitsScript = `
for pid in $(mates "no container"); do
  sed -n "s/^Max file size/$pid &/p" "/proc/$pid/limits" 2>/dev/null
done
true`

	// fillScript sets the limit to 0 for the pod's processes, except those of the containers $2. It repeats that for $3
	// seconds, so that a Vault that crashes and restarts still cannot write.
	fillScript = limitOf + `
end=$(($(date +%s) + $3))
while [ "$(date +%s)" -lt "$end" ]; do
  for pid in $(mates "$2"); do
    grep -q '^Max file size  *0 ' "/proc/$pid/limits" 2>/dev/null || limit "$pid" 0
  done 2>/dev/null
  sleep 0.3
done`
)

// emptyScript stops fillScript, removes the limits, and prints the affected processes.
var emptyScript = limitOf + stopKeeper(fillMarker) + `
for pid in $(mates "no container"); do
  grep -q '^Max file size  *0 ' "/proc/$pid/limits" 2>/dev/null && limit "$pid" unlimited && echo "process $pid"
done
true`

// DiskFull makes every file write of Vault in a pod fail, on both the data and the audit volume. It sets
// RLIMIT_FSIZE to 0, so the error is "file too large" instead of "no space left on device". It does not
// fill a disk: where volumes are directories on the node, that would fill the node, and the kubelet would
// evict the pod first. Vault's standard output and the pod's other containers are not affected.
type DiskFull struct {
	Env *Env
	Pod string
	// Duration is the time after which the node removes the limit automatically.
	Duration time.Duration
}

// Kind returns "disk-full".
func (f *DiskFull) Kind() string { return "disk-full" }

// Target returns the pod name.
func (f *DiskFull) Target() string { return f.Pod }

// Terminates reports whether p is Pod, because Vault can crash when a write to its storage fails.
func (f *DiskFull) Terminates(p corev1.Pod) bool { return p.Name == f.Pod }

func (*DiskFull) Obstacles() Obstacle { return NoUnseal }

// Inject sets the limit through the Chaos Mesh daemon on the pod's node.
func (f *DiskFull) Inject(ctx context.Context) (Injected, error) {
	where, err := f.Env.findContainer(ctx, f.Pod)
	if err != nil {
		return nil, err
	}
	if err := f.Env.checkContainerRestart(ctx, where.pod); err != nil {
		return nil, err
	}
	if err := f.Env.requireTools(ctx, where.node, "prlimit", "setpriv"); err != nil {
		return nil, err
	}
	limits, err := where.run(ctx, readLimitsScript)
	if err != nil {
		return nil, fmt.Errorf("reading the limits of pod %s: %w", f.Pod, err)
	}
	if err := unlimited(limits); err != nil {
		return nil, fmt.Errorf("%w: in pod %s %w", ErrUnavailable, f.Pod, err)
	}
	last, err := f.Env.lastLogged(ctx, f.Pod)
	if err != nil {
		return nil, err
	}
	seconds := strconv.Itoa(int(f.Duration.Seconds()))
	action, _, err := where.startAction(ctx, nodeAction{ref: Ref{Kind: kindFileLimit}, release: emptyScript}, f.Duration,
		func(ctx context.Context) (string, error) {
			return where.runDetached(ctx, 0, fillScript, where.otherContainers(), seconds, fillMarker+where.cgroup())
		})
	if err != nil {
		return nil, fmt.Errorf("blocking file writes in pod %s: %w", f.Pod, err)
	}
	return &diskFilled{nodeAction: action, last: last}, nil
}

// otherContainers returns a pattern that matches the IDs of the pod's other containers.
func (p nodeContainer) otherContainers() string {
	ids := []string{"no container"} // a placeholder that matches nothing
	for _, c := range p.pod.Status.ContainerStatuses {
		if _, id, _ := strings.Cut(c.ContainerID, "://"); c.Name != p.env.Container && id != "" {
			ids = append(ids, id)
		}
	}
	return strings.Join(ids, "|")
}

// unlimited checks that no process has a limit yet, because an existing limit could not be restored.
func unlimited(limits string) error {
	if limits == "" {
		return errors.New("no process limits are readable")
	}
	for line := range strings.Lines(limits) {
		if soft := fileSize(line); soft != "unlimited" {
			return fmt.Errorf("the file size limit is already %s: %s", soft, strings.Join(strings.Fields(line), " "))
		}
	}
	return nil
}

// fileSize is the soft limit in a line of /proc/PID/limits.
func fileSize(line string) string {
	_, rest, _ := strings.Cut(line, "Max file size")
	if fields := strings.Fields(rest); len(fields) > 0 {
		return fields[0]
	}
	return "unknown"
}

type diskFilled struct {
	*nodeAction
	last time.Time // time of the last log line before the fault, by the node's clock
}

// tooLarge is how the failed write appears in Vault's log.
const tooLarge = "file too large"

// Witness reads the file size limit of process 1 from inside the container, through the kubelet. If that process has
// crashed, a write error in its log is also a witness.
func (d *diskFilled) Witness(ctx context.Context) (Witness, error) {
	poll := witnessPoll{where: "in pod " + d.pod.Name + " ", unseen: "the limits were not read"}
	return poll.await(ctx, func(ctx context.Context) (string, bool, error) {
		limits, err := d.nodeContainer.execInside(ctx, "grep", "Max file size", "/proc/1/limits")
		if err == nil && fileSize(limits) == "0" {
			return "the file size limit of process 1 is 0 bytes", true, nil
		}
		if line, found := d.lastMessage(ctx); found {
			return "the log of the previous container contains: " + line, true, nil
		}
		return fmt.Sprintf("the file size limit of process 1 is %s bytes (%v), and no log contains %q",
			fileSize(limits), err, tooLarge), false, ctx.Err()
	})
}

// lastMessage searches the previous container's log, from the start of the fault, for a failed write.
func (d *diskFilled) lastMessage(ctx context.Context) (line string, found bool) {
	log, err := d.env.loggedAfter(ctx, d.pod.Name, true, d.last)
	if err != nil {
		return "", false // no container has exited yet
	}
	return firstWriteError(log)
}

// firstWriteError returns the first log line that reports a write beyond the limit.
func firstWriteError(log io.Reader) (line string, found bool) {
	for line, err := range bounded.Lines(log, bounded.LongestLine) {
		if text := string(line.Text); err == nil && strings.Contains(text, tooLarge) {
			return strings.TrimSpace(text), true
		}
	}
	return "", false
}
