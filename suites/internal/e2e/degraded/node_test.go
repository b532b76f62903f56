//go:build e2e

package degraded

import (
	"context"
	"fmt"
	"os/exec"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/fault"
)

// firstProcesses sets $vault and $sidecar to the first processes of the containers $1 and $2, and $shim to their parent.
const firstProcesses = `
first() {
  for file in $(grep -ls "$1" /proc/[0-9]*/cgroup); do
    grep -qs '^NSpid:.*[[:space:]]1$' "${file%/*}/status" && basename "${file%/*}"
  done
  true
}
vault=$(first "$1") sidecar=$(first "$2")
shim=$(sed -n 's/^PPid:[[:space:]]*//p' "/proc/$sidecar/status" 2>/dev/null || true)
network() { nsenter -t "$sidecar" -n "$@"; }
`

// repeat is a script that runs a command at an interval in the background, until stopRepeating or for two minutes.
// The command must not contain single quotes.
func repeat(command string, interval time.Duration) string {
	return `touch /run/repeating; setsid -f timeout 120 sh -c 'while [ -e /run/repeating ]; do ` + command +
		fmt.Sprint("; sleep ", interval.Seconds()) + `; done; touch /run/repeated' >/dev/null 2>&1; `
}

// stopRepeating waits for the last run of the command.
const stopRepeating = `if [ -e /run/repeating ]; then
  rm -f /run/repeated; rm /run/repeating
  timeout 5 sh -c 'until [ -e /run/repeated ]; do sleep 0.05; done' || true
fi
`

// onNode runs a script on the kind node of a Vault pod, and returns its output.
func onNode(ctx context.Context, pod corev1.Pod, script string) (string, error) {
	ids := map[string]string{}
	for _, c := range pod.Status.ContainerStatuses {
		_, ids[c.Name], _ = strings.Cut(c.ContainerID, "://")
	}
	command := exec.CommandContext(ctx, "docker", "exec", pod.Spec.NodeName,
		"sh", "-ec", firstProcesses+script, "sh", ids["vault"], ids["bootstrap"])
	output, err := command.CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("running %q for %s: %w: %s", script, pod.Name, err, output)
	}
	return strings.TrimSpace(string(output)), nil
}

// nodeFault is a fault that the product does not offer. The output of do is its witness.
func nodeFault(name string, do, undo string, pods ...corev1.Pod) fault.Fault {
	each := func(ctx context.Context, script string) (all string, err error) {
		for _, pod := range pods {
			output, err := onNode(ctx, pod, script)
			if err != nil {
				return "", err
			}
			all += output
		}
		return all, nil
	}
	return &fault.Func{
		Name: name, Of: pods[0].Name, Restarts: []string{pods[0].Name}, Obstacle: fault.StaleLabel | fault.NoUnseal,
		Do: func(ctx context.Context) (string, error) { return each(ctx, do) },
		Undo: func(ctx context.Context) error {
			_, err := each(ctx, undo)
			return err
		},
	}
}
