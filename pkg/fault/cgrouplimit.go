package fault

import (
	"context"
	"strconv"
	"time"
)

// containerGroups defines the shell function groups, which prints the cgroup directories of the pod's containers
// except those that match $4. That includes the successors of container $1. The journals of earlier releases have no
// $4, and it then prints only those of $1.
const containerGroups = `
container=$1 spared=$4
parents=$(find /host-sys/fs/cgroup /sys/fs/cgroup -type d -name "*pod$pod*" 2>/dev/null)
groups() {
  for parent in $parents; do printf '%s\n' "$parent"/*/; done |
    if [ -n "$spared" ]; then grep -vE "$spared|conmon"; else grep -F "$container"; fi
}
`

// keepLimit calls the shell function limit for each cgroup, again and again for $5 seconds.
const keepLimit = `
end=$(($(date +%s) + $5))
while [ "$(date +%s)" -lt "$end" ]; do
  for group in $(groups); do limit "$group"; done
  sleep 0.2
done`

// stopKeeper returns a script that ends the process whose command line has the marker, followed by the pod.
func stopKeeper(marker string) string {
	return `
for file in $(grep -laF "` + marker + `$pod" /proc/[0-9]*/cmdline 2>/dev/null); do
  pid=${file#/proc/}
  pid=${pid%/cmdline}
  grep -qF mates "$file" 2>/dev/null && kill "$pid" && echo "process $pid, which keeps the limit"
done
`
}

// startLimit runs the script keep, which applies a limit to each container that starts in the pod during the fault. The
// kernel drops a limit with its container, but a bad disk or node would remain. change has the two values $2 and $3.
func (p nodeContainer) startLimit(ctx context.Context, change nodeAction, keep string, lifetime time.Duration) (*nodeAction, error) {
	err := p.env.checkContainerRestart(ctx, p.pod)
	if err != nil {
		return nil, err
	}
	change.Args = append(change.Args, p.otherContainers())
	action, _, err := p.startAction(ctx, change, lifetime, func(ctx context.Context) (string, error) {
		seconds := strconv.Itoa(int(lifetime.Seconds()))
		return p.runDetached(ctx, 0, keep, append(change.Args, seconds, change.ref.Kind+"-of-"+p.cgroup())...)
	})
	return action, err
}
