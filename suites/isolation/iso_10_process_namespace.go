package isolation

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
)

// processScript prints the PID and name of each process visible in Vault's container.
const processScript = `
for dir in /proc/[0-9]*; do
  read -r name < "$dir/comm" && echo "${dir#/proc/} $name"
done 2>/dev/null
exit 0`

// nameLength is the kernel's limit on a process name, in bytes.
const nameLength = 15

var iso10 = conformance.Check{
	ID: "ISO-10", Area: area, Level: conformance.Should, Concurrency: conformance.ReadOnly, Needs: conformance.NeedBootstrap,
	Title:     "Vault's and the sidecar's processes are isolated",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick,
	NotIn:     conformance.ProfileAny,
	Assertion: "the sidecar and Vault cannot see each other's processes, and the sidecar cannot trace processes",
	Source:    "Kubernetes documentation, shareProcessNamespace",
	Observe: "reads the process namespace settings, sidecar capabilities and ephemeral containers in the pod specs, " +
		"and lists the processes visible in the Vault container, which must include neither the sidecar nor the pod's pause process",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskSafeguard,
		Problem: "The sidecar can inspect the Vault process",
		Impact:  "A vulnerability in one container exposes the memory of the other.",
		Fix: "A sidecar can then no longer send signals to Vault, such as SIGHUP for a renewed certificate. Do not " +
			"share the process namespace, and drop all capabilities from the sidecar.",
		Example: "shareProcessNamespace: false\n",
	},
}

var (
	sharedProcesses = conformance.Cause{ID: "shared-process-namespace", Legacy: true}
	sidecarCanTrace = conformance.Cause{ID: "sidecar-can-trace", Legacy: true}
)

var _ = conformance.Assert(iso10, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	sidecar := r.Target.SidecarContainer
	if sidecar == "" {
		return r.Skip("the pods of StatefulSet %s have no unseal sidecar", r.Target.StatefulSet)
	}
	r.By("reading the pod specs")
	pods, err := r.Pods(ctx)
	if err != nil {
		return err
	}
	for _, p := range pods {
		g.Expect(p).To(isolateProcesses(sidecar))
	}

	r.By("listing the processes in each Vault container")
	conformance.Prepare(mayExec(ctx, r, "the processes that are visible to Vault"))
	for _, p := range pods {
		processes, err := parseProcesses(conformance.Observe(run(ctx, r.Target, p.Name, processScript)))
		if err != nil {
			return r.Inconclusive("listing the processes in Vault's container of pod %s: %w", p.Name, err)
		}
		g.Expect(processes).To(belongToVaultContainer(p, sidecar))
	}
	return nil
})

var _ = conformance.Lint(iso10, conformance.Static{
	Remaining: "the processes that Vault's container sees", Settings: []string{"shareProcessNamespace", "hostPID"},
})

// isolateProcesses succeeds if a pod's spec isolates the processes of its containers.
func isolateProcesses(sidecar string) OmegaMatcher {
	return conformance.Matcher(func(p corev1.Pod) error {
		var wrong []error
		if p.Spec.ShareProcessNamespace != nil && *p.Spec.ShareProcessNamespace {
			wrong = append(wrong, sharedProcesses.Errorf("", "shareProcessNamespace is true, want false"))
		}
		if p.Spec.HostPID {
			wrong = append(wrong, hostAccessed.Of("hostPID").Errorf("", "hostPID is true, want false"))
		}
		for _, e := range p.Spec.EphemeralContainers {
			if e.TargetContainerName != "" {
				wrong = append(wrong, sharedProcesses.Of("ephemeral").Errorf("", "ephemeral container %s shares the process namespace of container %s, want no such container", e.Name, e.TargetContainerName))
			}
		}
		containers := slices.Concat(p.Spec.InitContainers, p.Spec.Containers) // the sidecar may be a native one
		at := slices.IndexFunc(containers, func(c corev1.Container) bool { return c.Name == sidecar })
		if at < 0 {
			wrong = append(wrong, errors.New("it has no container "+sidecar))
		} else if why := mayTrace(containers[at].SecurityContext); why != "" {
			wrong = append(wrong, sidecarCanTrace.Errorf("", "container %s could trace other processes: %s", sidecar, why))
		}
		if len(wrong) == 0 {
			return nil
		}
		return fmt.Errorf("pod %s (created %s): %w", p.Name, p.CreationTimestamp.UTC().Format("2006-01-02T15:04:05Z"), conformance.Join("; ", wrong...))
	})
}

// tracing are the capabilities that let one process read another's memory.
var tracing = []corev1.Capability{"ALL", "SYS_PTRACE", "SYS_ADMIN", "PERFMON", "BPF"}

// mayTrace returns why a container could trace other processes, or "" if it cannot.
func mayTrace(s *corev1.SecurityContext) string {
	switch {
	case s == nil:
		return "it has no securityContext, want privilege escalation disabled and all capabilities dropped"
	case s.Privileged != nil && *s.Privileged:
		return "it is privileged"
	case s.AllowPrivilegeEscalation == nil || *s.AllowPrivilegeEscalation:
		return "allowPrivilegeEscalation is not false"
	case s.Capabilities == nil || !slices.Contains(s.Capabilities.Drop, "ALL"):
		return "it does not drop all capabilities"
	}
	for _, c := range s.Capabilities.Add {
		if slices.Contains(tracing, corev1.Capability(strings.TrimPrefix(string(c), "CAP_"))) {
			return "it has the capability " + string(c)
		}
	}
	return ""
}

// process is a process visible in a container.
type process struct{ id, name string }

func parseProcesses(text string) ([]process, error) {
	var all []process
	vault := false
	for line := range strings.Lines(text) {
		id, name, parted := strings.Cut(strings.TrimSpace(line), " ")
		if !parted {
			return nil, fmt.Errorf("%q is not a process ID and name", strings.TrimSpace(line))
		}
		vault = vault || name == "vault" || name == "bao"
		all = append(all, process{id, name})
	}
	if !vault {
		return nil, fmt.Errorf("no process is named vault in %v", all)
	}
	return all, nil
}

// belongToVaultContainer succeeds if Vault's container sees no outside process. PID 1 is the pause process in a shared pod
// namespace, and the host's init in the host's namespace.
func belongToVaultContainer(p corev1.Pod, sidecar string) OmegaMatcher {
	return conformance.Matcher(func(processes []process) error {
		foreignProcesses := []string{"pause", "systemd", "kubelet", short(sidecar)}
		for _, c := range podspec.Containers(&p.Spec) {
			if c.Name == sidecar && len(c.Command) > 0 {
				foreignProcesses = append(foreignProcesses, short(path.Base(c.Command[0])))
			}
		}
		for _, seen := range processes {
			if slices.Contains(foreignProcesses, seen.name) {
				return sharedProcesses.Errorf("", "the Vault container in pod %s sees process %s (%s), want only its own processes: a shared process namespace can expose Vault's memory", p.Name, seen.id, seen.name)
			}
		}
		return nil
	})
}

func short(name string) string { return name[:min(len(name), nameLength)] }
