package ops

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess"
)

const (
	// The exit codes after SIGKILL and SIGTERM, and the one that containerd reports after its node restarted.
	exitKilled, exitTerminated, exitUnknown = 137, 143, 255
	// repeatedRestarts is the restart count that node maintenance no longer explains.
	repeatedRestarts = 3
	// recentExit is how long the last exit of a container counts as a current problem.
	recentExit = 30 * assess.Day
	// dependencyWait is how long a new pod may exit at startup while its storage or key service is starting too.
	dependencyWait = 10 * time.Minute
)

var (
	oomKilled = conformance.Cause{ID: "oom-killed", Legacy: true}
	crashLoop = conformance.Cause{ID: "crash-loop", Legacy: true}
)

var ops34 = conformance.Check{
	ID: "OPS-34", Area: area, Level: conformance.Must, Concurrency: conformance.ReadOnly,
	Title:     "no container was OOM-killed or is in a crash loop",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick,
	Assertion: "no container of a Vault pod was recently OOM-killed or is in a crash loop",
	Source:    "bank-vaults/bank-vaults#1085: Vault was OOM-killed repeatedly, and automatic unsealing hid it",
	Observe:   "reads the restart count and the last termination of every container in Vault's pods; restarts after a signal or a node restart are only a warning",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "A container of a Vault pod was OOM-killed or keeps crashing",
		Impact:  "Each restart seals the pod and can cause a failover. The next active pod gets the same load, and can fail in the same way.",
		Fix:     "After an OOM kill, raise the memory limit and check the number of leases. After a crash, read the log of the previous container.",
		Example: "kubectl --context CONTEXT logs --previous -n NAMESPACE POD -c CONTAINER\n",
	},
}

var _ = conformance.Assert(ops34, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	pods := requirePods(ctx, g, r)
	var result assess.Result
	var restarts int32
	for i := range pods {
		for _, status := range slices.Concat(pods[i].Status.InitContainerStatuses, pods[i].Status.ContainerStatuses) {
			restarts += status.RestartCount
			result.Add(containerExits(&pods[i], status, time.Now()))
		}
	}
	r.Measure("container_restarts_total", float64(restarts))
	g.Expect(result).To(haveNoDefects(r))
	return nil
})

var tinyMemoryLimit = conformance.Cause{
	ID: "memory-limit-too-low", Blocks: conformance.BlocksRestarts,
	Problem: "Vault cannot start within its memory limit", Fix: "Set resources.limits.memory to at least 512Mi.",
}

// An empty Vault 1.21 has about 70 MiB of anonymous memory. Older versions and OpenBao have fewer plugins.
const lowMemoryLimit = 128 << 20

var _ = conformance.Lint(ops34, conformance.Static{
	Remaining: "the restarts of the containers", Settings: []string{"limits"},
	Body: func(ctx context.Context, r *conformance.Case) error {
		var result assess.Result
		if limit := memoryLimit(&corev1.Pod{Spec: conformance.Observe(r.Target.Template(ctx)).Spec}, r.Target.Container); limit != nil && limit.Value() < lowMemoryLimit {
			result.FailIf(tinyMemoryLimit, limit.Value() <= podspec.FatalMemoryLimit, "the memory limit is %s, but an empty Vault uses about 70 MiB and is OOM-killed at the limit: raise resources.limits.memory", limit)
		}
		return result.Record(r)
	},
})

// containerExits evaluates one container. Kubernetes keeps only the count of its restarts and its last exit.
func containerExits(pod *corev1.Pod, status corev1.ContainerStatus, now time.Time) (result assess.Result) {
	exit, completed := status.LastTerminationState.Terminated, false
	if current := status.State.Terminated; current != nil {
		completed = current.ExitCode == 0
		if !completed {
			exit = current
		}
	}
	if exit == nil {
		return result
	}
	ended := cmp.Or(exit.FinishedAt.Time, now)
	recent := now.Sub(ended) < recentExit
	subject := fmt.Sprintf("container %s of pod %s", status.Name, pod.Name)
	history := fmt.Sprintf("on %s; its restart count is %d", assess.When(ended, now), status.RestartCount)
	limit := "it has no memory limit, so its node ran out of memory"
	if quantity := memoryLimit(pod, status.Name); quantity != nil {
		limit = "its memory limit is " + quantity.String()
	}
	// Liveness probes, node restarts and injected faults all stop a healthy Vault with these exit codes.
	stopped := slices.Contains([]int32{0, exitKilled, exitTerminated, exitUnknown}, exit.ExitCode)
	down := status.State.Running == nil && !completed
	atStartup := ended.Sub(exit.StartedAt.Time) < time.Minute
	switch {
	case kube.OOMKilled(exit) && exit.ExitCode == exitKilled:
		result.FailIf(oomKilled.Of(status.Name), recent, "%s was OOM-killed (OOMKilled) %s, and %s", subject, history, limit)
	case !recent:
	case !stopped && down && status.RestartCount >= repeatedRestarts:
		result.Fail(crashLoop.Of(status.Name), "%s is in a crash loop: it exited with code %d %s; see kubectl --context CONTEXT logs --previous -n %s %s -c %s", subject, exit.ExitCode, history, pod.Namespace, pod.Name, status.Name)
	case kube.OOMKilled(exit): // containerd reports this if any process was killed, such as one from kubectl exec
		result.WarnOf(conformance.Cause{Fix: "Raise the memory limit, or run commands outside Vault's pods."},
			"a child process in %s was OOM-killed, and %s; the container exited later with code %d %s", subject, limit, exit.ExitCode, history)
	case stopped && status.RestartCount >= repeatedRestarts && !completed:
		result.Warn("%s was last stopped with exit code %d %s: unless node restarts or injected faults explain that, check its liveness probe and the pod's events", subject, exit.ExitCode, history)
	case stopped, atStartup && ended.Sub(pod.CreationTimestamp.Time) < dependencyWait:
	case !atStartup || status.RestartCount >= repeatedRestarts:
		result.Warn("%s crashed with exit code %d %s: see kubectl --context CONTEXT logs --previous -n %s %s -c %s", subject, exit.ExitCode, history, pod.Namespace, pod.Name, status.Name)
	}
	return result
}

// memoryLimit returns the limit of a container, or else that of its pod. It is nil if neither has a limit.
func memoryLimit(pod *corev1.Pod, container string) *resource.Quantity {
	for _, c := range slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers) {
		if limit := c.Resources.Limits.Memory(); c.Name == container && !limit.IsZero() {
			return limit
		}
	}
	if shared := pod.Spec.Resources; shared != nil && !shared.Limits.Memory().IsZero() {
		return shared.Limits.Memory()
	}
	return nil
}
