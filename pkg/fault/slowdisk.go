package fault

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
)

// kindThrottledDisk is the journal kind of a container whose disk writes are throttled. Its name is
// POD/CONTAINER.
const kindThrottledDisk = "ThrottledDisk"

var _ = registerUndo(kindThrottledDisk, undoByScript(unthrottleScript, endsWithPod))

// groupOf defines a shell function that prints the two files in the container's cgroup (v1 or v2) that hold its write
// limits and its write counters. The Chaos Mesh daemon sees the node's /sys as /host-sys.
const groupOf = mainProcessOf + `
group() {
  for dir in $(find /host-sys/fs/cgroup /sys/fs/cgroup -type d -name "*$1*" 2>/dev/null); do
    grep -qx "$main" "$dir/cgroup.procs" 2>/dev/null || continue
    for pair in blkio.throttle.write_iops_device:blkio.throttle.io_serviced io.max:io.stat; do
      [ -w "$dir/${pair%:*}" ] && echo "$dir/${pair%:*} $dir/${pair#*:}" && return
    done
  done
}
`

const (
	// diskScript prints the device numbers of the disk that holds the container's directory $2, the name of the file
	// with its limits, and any existing limits. A partition is limited through its disk. It fails for a directory that
	// is not on a disk.
	diskScript = groupOf + `
set -- $(group "$1") "$2"
[ $# = 3 ] || { echo "its cgroup does not support disk write limits" >&2; exit 3; }
device=$(while read -r _ _ device _ mount _; do [ "$mount" = "$3" ] && echo "$device"; done < "/proc/$main/mountinfo" | tail -n 1)
[ -e "/sys/dev/block/$device/partition" ] && device=$(cat "/sys/dev/block/$device/../dev")
[ -n "$device" ] && [ -e "/sys/dev/block/$device" ] || { echo "$3 is not on a disk of the node (device '$device')" >&2; exit 4; }
echo "$device ${1##*/}"
grep -v 'wiops=max' "$1" || true`

	// throttleScript defines the limit of $3 writes per second to device $2. It keeps an existing limit.
	throttleScript = containerGroups + `
disk=$2 writes=$3
limit() {
  v1=${1}blkio.throttle.write_iops_device v2=${1}io.max
  if [ -w "$v1" ]; then grep -q "^$disk " "$v1" || echo "$disk $writes" > "$v1"
  elif [ -w "$v2" ]; then grep -q "^$disk .*wiops=[0-9]" "$v2" || echo "$disk wiops=$writes" > "$v2"
  fi
}`

	// countScript prints the limit of the device $2 and how many writes were served.
	countScript = groupOf + `
set -- $(group "$1") "$2"
case $1 in
*/io.max) sed -n "s/^$3 .*wiops=\([0-9]*\).*/\1/p" "$1"; sed -n "s/^$3 .*wios=\([0-9]*\).*/\1/p" "$2" ;;
*) sed -n "s/^$3 //p" "$1"; sed -n "s/^$3 Write //p" "$2" ;;
esac`
)

// unthrottleScript removes the limit of $3 writes from device $2, and prints the device. It keeps any other limit,
// which an operator has set. The journals of earlier releases name no limit, and then it removes all.
var unthrottleScript = containerGroups + stopKeeper(kindThrottledDisk+"-of-") + `
disk=$2 writes=$3
for group in $(groups); do
  for file in "${group}blkio.throttle.write_iops_device" "${group}io.max"; do
    [ -w "$file" ] && echo "$(cat "$file")" | while read -r device limits; do
      if [ -n "$disk" ]; then
        case "$device ${limits##*wiops=}" in "$disk $writes") ;; *) continue ;; esac
      fi
      case $file:$limits in
      *:) continue ;;
      */io.max:*wiops=max*) continue ;;
      */io.max:*) echo "$device wiops=max" > "$file" ;;
      *) echo "$device 0" > "$file" ;;
      esac && echo "device $device"
    done
  done
done
true`

// slowFor is the interval over which the write rate is measured.
const slowFor = 3 * time.Second

// lowestLimitV2 is the lowest limit that every kernel accepts with cgroup v2. Linux 5.10 to 6.12 reject 1.
const lowestLimitV2 = 2

// SlowDisk uses the container's cgroup to limit the writes per second from a Vault pod to the disk that
// holds Folder. Every sync by Vault is throttled, also after its container restarts.
type SlowDisk struct {
	Env *Env
	Pod string
	// Folder is the volume's mount path, such as /vault/data.
	Folder string
	// Writes is the limit, in writes per second. The lowest limit, 1, stalls the disk. With cgroup v2, it
	// becomes 2.
	Writes int
	// Duration is the time after which the node removes the limit automatically.
	Duration time.Duration
}

// Kind returns "slow-disk" or "stalled-disk".
func (f *SlowDisk) Kind() string {
	if f.Writes == 1 {
		return "stalled-disk"
	}
	return "slow-disk"
}

// Target returns the pod name and the mount path.
func (f *SlowDisk) Target() string { return fmt.Sprintf("%s (%s)", f.Pod, f.Folder) }

func (*SlowDisk) Terminates(corev1.Pod) bool { return false }
func (*SlowDisk) Obstacles() Obstacle        { return StaleLabel | NoUnseal }

// Inject finds the disk and sets the limit through the Chaos Mesh daemon on the pod's node.
func (f *SlowDisk) Inject(ctx context.Context) (Injected, error) {
	where, err := f.Env.findContainer(ctx, f.Pod)
	if err != nil {
		return nil, err
	}
	output, err := where.run(ctx, diskScript, f.Folder)
	if err != nil {
		return nil, fmt.Errorf("%w: cannot throttle the disk of %s in pod %s: %w", ErrUnavailable, f.Folder, f.Pod, err)
	}
	disk, limits, _ := strings.Cut(strings.TrimSpace(output), "\n")
	if limits != "" {
		return nil, fmt.Errorf("%w: the writes of pod %s are already limited: %s", ErrUnavailable, f.Pod, limits)
	}
	device, limitFile, _ := strings.Cut(disk, " ")
	limit := f.Writes
	if limitFile == "io.max" {
		limit = max(limit, lowestLimitV2)
	}
	throttle := nodeAction{ref: Ref{Kind: kindThrottledDisk}, release: unthrottleScript,
		Args: []string{device, strconv.Itoa(limit)}}
	action, err := where.startLimit(ctx, throttle, throttleScript, f.Duration)
	if err != nil {
		return nil, fmt.Errorf("throttling the disk of pod %s: %w", f.Pod, err)
	}
	return &diskSlowed{nodeAction: action, device: device, limit: limit}, nil
}

type diskSlowed struct {
	*nodeAction
	device string // major:minor
	limit  int    // writes per second
}

// Patience allows for several measurements of the write rate.
func (d *diskSlowed) Patience() time.Duration { return 10 * slowFor }

// Witness waits until the kernel has served Vault's writes at the limited rate for one interval. There is no witness if
// Vault writes less than that. The hardened stack restarts Vault on a slow disk, so each reading finds its container.
func (d *diskSlowed) Witness(ctx context.Context) (Witness, error) {
	var first writes
	poll := witnessPoll{
		where: fmt.Sprintf("on device %s of pod %s ", d.device, d.pod.Name), unseen: "the writes were not counted", every: slowFor,
	}
	return poll.await(ctx, func(ctx context.Context) (string, bool, error) {
		current, err := d.env.findContainer(ctx, d.pod.Name)
		if err != nil {
			return "", false, err
		}
		output, err := current.run(ctx, countScript, d.device)
		now := writes{at: time.Now()}
		err = cmp.Or(err, now.read(output))
		if err != nil {
			return "", false, err
		}
		evidence, slow := atTheLimit(first, now, d.limit)
		first = now
		return evidence, slow, nil
	})
}

// writes is one reading of the kernel's counters.
type writes struct {
	at            time.Time
	limit, served int
}

// read parses the output of countScript, which has no count before the first write.
func (w *writes) read(output string) error {
	limit, served, _ := strings.Cut(strings.TrimSpace(output), "\n")
	var err error
	w.limit, err = strconv.Atoi(limit)
	if err != nil {
		return fmt.Errorf("the kernel reports no limit (%q)", output)
	}
	w.served, err = strconv.Atoi(strings.TrimSpace(served))
	if err != nil && served != "" {
		return fmt.Errorf("the kernel reports no write count (%q)", output)
	}
	return nil
}

// atTheLimit reports whether the limit is set and writes were served at about that rate between two readings.
func atTheLimit(first, now writes, limit int) (evidence string, slow bool) {
	if first.at.IsZero() {
		return "the writes were counted only once", false
	}
	rate := float64(now.served-first.served) / now.at.Sub(first.at).Seconds()
	evidence = fmt.Sprintf("the kernel served %.1f writes per second under a limit of %d", rate, now.limit)
	// Before Linux 6.10, the kernel serves far fewer writes than a very low limit allows.
	return evidence, now.limit == limit && rate >= 0.25*float64(limit) && rate <= 1.5*float64(limit)
}
