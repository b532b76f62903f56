package fault

import (
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
)

// kindCPUQuota is the journal kind of a container whose CPU quota was lowered. Its name is POD/CONTAINER.
const kindCPUQuota = "CPUQuota"

var _ = registerUndo(kindCPUQuota, undoByScript(restoreQuotaScript, endsWithPod))

const (
	// starvedQuota is the smallest quota that the kernel accepts, in microseconds per period. A period is usually 100 ms.
	starvedQuota = "1000"

	// quotaOf defines a shell function that reads the quota of a cgroup (v1 or v2) into $quota, from $file.
	quotaOf = containerGroups + `
read_quota() {
  for file in "${1}cpu.cfs_quota_us" "${1}cpu.max"; do [ -w "$file" ] && read -r quota _ < "$file" && return; done
}
`
	// quotaScript prints the container's quota, and how many periods were throttled.
	quotaScript = quotaOf + `
for group in $(groups); do read_quota "$group" && echo "$quota $(sed -n 's/^nr_throttled //p' "${group}cpu.stat")"; done
true`

	// starveScript defines the limit that replaces the quota $2 with $3.
	starveScript = quotaOf + `
original=$2 starved=$3
limit() { if read_quota "$1" && [ "$quota" = "$original" ]; then echo "$starved" > "$file"; fi; }`
)

// restoreQuotaScript replaces the quota $3 with $2. It keeps any other quota, which an operator has set.
var restoreQuotaScript = quotaOf + stopKeeper(kindCPUQuota+"-of-") + `
for group in $(groups); do read_quota "$group" && [ "$quota" = "$3" ] && echo "$2" > "$file" && echo "$file"; done
true`

// StarvedCPU limits Vault in a pod to about 1% of a CPU, also after its container restarts.
type StarvedCPU struct {
	Env *Env
	Pod string
	// Duration is the time after which the node restores the quota automatically.
	Duration time.Duration
}

// Kind returns "starved-cpu".
func (f *StarvedCPU) Kind() string { return "starved-cpu" }

// Target returns the pod name.
func (f *StarvedCPU) Target() string { return f.Pod }

// Terminates reports whether p is Pod, because its liveness probe can fail.
func (f *StarvedCPU) Terminates(p corev1.Pod) bool { return p.Name == f.Pod }

func (*StarvedCPU) Obstacles() Obstacle { return StaleLabel | NoUnseal }

// Inject lowers the quota through the Chaos Mesh daemon on the pod's node.
func (f *StarvedCPU) Inject(ctx context.Context) (Injected, error) {
	where, err := f.Env.findContainer(ctx, f.Pod)
	if err != nil {
		return nil, err
	}
	quota, throttled, err := where.readQuota(ctx)
	if err != nil {
		return nil, unavailable(err)
	}
	if quota == starvedQuota {
		return nil, fmt.Errorf("%w: pod %s already has the smallest CPU quota", ErrUnavailable, f.Pod)
	}
	starve := nodeAction{ref: Ref{Kind: kindCPUQuota}, release: restoreQuotaScript,
		Args: []string{quota, starvedQuota}}
	action, err := where.startLimit(ctx, starve, starveScript, f.Duration)
	if err != nil {
		return nil, fmt.Errorf("lowering the CPU quota of pod %s: %w", f.Pod, err)
	}
	return &cpuStarved{nodeAction: action, throttled: throttled}, nil
}

// readQuota returns the container's CPU quota, and the number of periods in which the kernel has throttled it.
func (p nodeContainer) readQuota(ctx context.Context) (quota string, throttled int, err error) {
	output, err := p.run(ctx, quotaScript)
	if err == nil {
		_, err = fmt.Sscan(output, &quota, &throttled)
	}
	if err != nil {
		return "", 0, fmt.Errorf("reading the CPU quota of pod %s: %w", p.pod.Name, err)
	}
	return quota, throttled, nil
}

type cpuStarved struct {
	*nodeAction
	throttled int // before the fault
}

// Witness waits until the kernel has throttled the container under the lower quota.
func (s *cpuStarved) Witness(ctx context.Context) (Witness, error) {
	poll := witnessPoll{where: "in pod " + s.pod.Name + " ", unseen: "the CPU quota was not read"}
	return poll.await(ctx, func(ctx context.Context) (string, bool, error) {
		quota, throttled, err := s.readQuota(ctx)
		evidence := fmt.Sprintf("the throttled periods went from %d to %d under a CPU quota of %s µs", s.throttled, throttled, quota)
		return evidence, quota == starvedQuota && throttled > s.throttled, err
	})
}
