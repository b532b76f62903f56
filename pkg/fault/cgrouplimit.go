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

// setLimit calls the shell function limit once for each cgroup, and fails if the kernel rejects the limit.
const setLimit = `
for group in $(groups); do limit "$group" || exit; done`

// keepLimit calls the shell function limit for each cgroup, again and again for $5 seconds.
const keepLimit = `
end=$(($(date +%s) + $5))
while [ "$(date +%s)" -lt "$end" ]; do
  for group in $(groups); do limit "$group"; done
  sleep 0.2
done`

// stopKeeper returns a script that ends the process whose command line has the marker, followed by the pod. That
// command line must also contain "mates" from processesOf, which distinguishes it from the grep that searches for it.
func stopKeeper(marker string) string {
	return `
for file in $(grep -laF "` + marker + `$pod" /proc/[0-9]*/cmdline 2>/dev/null); do
  pid=${file#/proc/}
  pid=${pid%/cmdline}
  grep -qF mates "$file" 2>/dev/null && kill "$pid" && echo "process $pid, which keeps the limit"
done
`
}

// startLimit applies a limit to the pod's containers, and to each one that starts in the pod during the fault. The
// kernel drops a limit with its container, but a bad disk or node would remain. The script defines the shell function
// limit, and change has its two values $2 and $3.
func (p nodeContainer) startLimit(
	ctx context.Context, change nodeAction, script string, lifetime time.Duration,
) (*nodeAction, error) {
	err := p.env.checkContainerRestart(ctx, p.pod)
	if err != nil {
		return nil, err
	}
	change.Args = append(change.Args, p.otherContainers())
	change.keep = func(ctx context.Context) (string, error) {
		seconds, marker := strconv.Itoa(int(lifetime.Seconds())), change.ref.Kind+"-of-"+p.cgroup()
		return p.runDetached(ctx, 0, script+keepLimit, append(change.Args, seconds, marker)...)
	}
	action, _, err := p.startAction(ctx, change, lifetime, func(ctx context.Context) (string, error) {
		_, err := p.run(ctx, script+setLimit, change.Args...) // a detached script cannot report an error
		if err != nil {
			return "", unavailable(err)
		}
		return change.keep(ctx)
	})
	return action, err
}
