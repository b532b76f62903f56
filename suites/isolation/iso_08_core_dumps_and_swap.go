package isolation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
)

// mlockVariable overrides disable_mlock in the configuration.
const mlockVariable = "VAULT_DISABLE_MLOCK"

// memoryScript prints the kernel's data on Vault's process, which is not always PID 1, and on the container's memory.
const memoryScript = `
for dir in /proc/[0-9]*; do
  read -r name < "$dir/comm" || continue
  if [ "$name" = vault ] || [ "$name" = bao ]; then
    # A probe's "vault status" has the same name.
    case "$(tr '\0' ' ' < "$dir/cmdline")" in *" server "*) ;; *) continue ;; esac
    for file in limits status; do echo "== $file"; cat "$dir/$file"; done
    echo "== meminfo"; cat /proc/meminfo
    echo "== swap.max"; cat /sys/fs/cgroup/memory.swap.max || true
    echo "== core_pattern"; cat /proc/sys/kernel/core_pattern || true
    exit 0
  fi
done 2>/dev/null
echo "no process runs vault server or bao server" >&2
exit 3`

var iso08 = conformance.Check{
	ID: "ISO-08", Area: area, Level: conformance.Must, Concurrency: conformance.ReadOnly,
	Title:     "Vault's memory is not swapped or dumped to disk",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick,
	Assertion: "Vault's memory is never written to disk: core dumps are disabled, swap is off or unavailable to the container, and disable_mlock is set explicitly with Raft storage",
	Source:    "HashiCorp production hardening, core dumps and swap; Vault documentation, disable_mlock",
	Observe: "reads, in the Vault container, /proc/PID/limits, the node's kernel.core_pattern, VmSwap and VmLck in /proc/PID/status, SwapTotal in /proc/meminfo and the cgroup's memory.swap.max; " +
		"also reads Vault's configuration files and sys/config/state/sanitized",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskSafeguard,
		Problem: "Vault's memory can be written to disk",
		Impact:  "Keys and secrets would be stored there in plaintext.",
		Fix: "Without CAP_IPC_LOCK, Vault does not start with disable_mlock = false. Disable swap for the node or the " +
			"container, and set disable_mlock = true with Raft storage. Disable core dumps by adding ulimit -c 0 to " +
			"Vault's existing start command, or on its nodes (kernel.core_pattern=|/bin/false).",
		Example: "command: [\"/bin/sh\", \"-c\", \"ulimit -c 0 && exec vault server -config=/vault/config\"]\n",
	},
}

var mlockNotSet = conformance.Cause{ID: "mlock-not-set", Legacy: true, Problem: "disable_mlock is not set"}

var _ = conformance.Assert(iso08, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	r.By("reading disable_mlock")
	choice := conformance.Observe(mlockChoice(ctx, r)).of(conformance.Observe(r.Target.Traits(ctx)))
	if choice.known {
		g.Expect(choice).To(conformance.Matcher(setExplicitly))
	}

	r.By("reading the limits and swap usage of each Vault process")
	conformance.Prepare(mayExec(ctx, r, "the limits and swap usage of the Vault process"))
	pods, err := r.Pods(ctx)
	if err != nil {
		return err
	}
	var failures []error
	for _, p := range pods {
		seen, err := parseMemory(conformance.Observe(run(ctx, r.Target, p.Name, memoryScript)))
		if err != nil {
			return r.Inconclusive("parsing the memory settings of Vault in pod %s: %w", p.Name, err)
		}
		if strings.HasPrefix(seen.corePattern, "|") && !seen.discarded() {
			r.Omit("whether the node's core dump handler (%s) honors the size limit", seen.corePattern)
		}
		failures = append(failures, r.Proven(r.Intercept(ctx, func(g Gomega) { g.Expect(seen).To(stayOffDisk(p.Name, choice)) })))
	}
	if err := errors.Join(failures...); err != nil || choice.known {
		return err
	}
	return r.Skip("cannot determine whether disable_mlock is set: Vault's configuration is not in a readable ConfigMap or Secret, or in VAULT_LOCAL_CONFIG")
})

var _ = conformance.Lint(iso08, conformance.Static{
	Body: staticMlock, Remaining: "core dumps and swap", Settings: []string{"storage"},
})

func staticMlock(ctx context.Context, r *conformance.Case) error {
	start := conformance.Observe(nextstart.ReadManifests(ctx, r.Target))
	files, hidden := map[string]string{}, start.Config().Incomplete
	for _, f := range start.Config().Files {
		files[f.Name()+".hcl"] = string(f.Data)
	}
	vault := corev1.Container{Name: r.Target.Container}
	for _, v := range start.Variables(start.Vault()) {
		vault.Env = append(vault.Env, v.EnvVar)
		if v.Name == "" {
			hidden = v.Err
		}
	}
	err := setExplicitly(writtenChoice(files, corev1.PodSpec{Containers: []corev1.Container{vault}}, vault.Name).of(r.Traits))
	if err != nil && hidden != nil {
		return r.Skip("%v", hidden)
	}
	return err
}

// mlock describes the disable_mlock setting.
type mlock struct {
	known    bool   // the configuration could be read
	explicit string // where it is set; empty if it is not
	disabled *bool  // the effective value; nil if Vault could not be queried
}

// of adjusts the setting for a Vault with these traits. With storage other than Raft, the documentation recommends the
// default, which locks memory. OpenBao never locks memory.
func (m mlock) of(t target.Traits) mlock {
	switch {
	case t.Product == target.ProductOpenBao:
		return mlock{known: true, explicit: "the product", disabled: new(true)}
	case !t.Raft() && m.explicit == "":
		m.known, m.explicit = true, "Vault's default"
	}
	return m
}

func mlockChoice(ctx context.Context, r *conformance.Case) (mlock, error) {
	t := r.Target
	template, err := t.Template(ctx)
	if err != nil {
		return mlock{}, err
	}
	files, err := t.ConfigFiles(ctx)
	if err != nil {
		return mlock{}, err
	}
	m := writtenChoice(files, template.Spec, t.Container)
	if !t.HasToken() {
		return m, nil // the configuration is the only evidence
	}
	answer, err := t.ReadPrivileged(ctx, "sys/config/state/sanitized")
	if r.Unchecked("the effective value of disable_mlock", err); err != nil {
		return m, nil
	}
	if disabled, observed := answer.Data["disable_mlock"].(bool); observed {
		m.disabled = &disabled
	}
	return m, nil
}

// writtenChoice looks for disable_mlock in the configuration files and the container's environment.
func writtenChoice(files map[string]string, spec corev1.PodSpec, container string) mlock {
	m := mlock{}
	for name, text := range files {
		if !podspec.HasConfigExtension(name) {
			continue
		}
		m.known = true
		if len(vaulthcl.TopSettings(text, "disable_mlock")) > 0 {
			m.explicit = target.SourceOf(name)
		}
	}
	if slices.ContainsFunc(kube.Container(spec, container).Env, func(e corev1.EnvVar) bool { return e.Name == mlockVariable }) {
		m.known, m.explicit = true, "variable "+mlockVariable
	}
	return m
}

// setExplicitly verifies that disable_mlock is set explicitly.
func setExplicitly(m mlock) error {
	if m.explicit != "" {
		return nil
	}
	inForce := "its effective value could not be read"
	if m.disabled != nil {
		inForce = fmt.Sprintf("it defaults to %t", *m.disabled)
	}
	return mlockNotSet.Errorf("", "disable_mlock is not set in any of Vault's configuration files, and %s: set it, to true for Raft storage on nodes without swap; Vault 1.20 and later do not start without it", inForce)
}

// memory is the kernel's data on one Vault process.
type memory struct {
	coreSoft, coreHard string // bytes or "unlimited"
	swapped, locked    string // VmSwap, VmLck
	swapTotal          string // the node's total
	swapMax            string // the container's limit; empty if the cgroup does not report it
	corePattern        string
}

// parseMemory parses the output of memoryScript.
func parseMemory(text string) (memory, error) {
	var m memory
	section := ""
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if title, begins := strings.CutPrefix(line, "== "); begins {
			section = title
			continue
		}
		key, value, _ := strings.Cut(line, ":")
		value = strings.Join(strings.Fields(value), " ")
		switch {
		case section == "limits" && strings.HasPrefix(line, "Max core file size"):
			if f := strings.Fields(strings.TrimPrefix(line, "Max core file size")); len(f) >= 2 {
				m.coreSoft, m.coreHard = f[0], f[1]
			}
		case section == "status" && key == "VmSwap":
			m.swapped = value
		case section == "status" && key == "VmLck":
			m.locked = value
		case section == "meminfo" && key == "SwapTotal":
			m.swapTotal = value
		case section == "swap.max":
			m.swapMax = line
		case section == "core_pattern":
			m.corePattern = line
		}
	}
	for name, value := range map[string]string{
		"Max core file size": m.coreSoft, "VmSwap": m.swapped, "VmLck": m.locked, "SwapTotal": m.swapTotal,
	} {
		if value == "" {
			return m, fmt.Errorf("line %q is missing", name)
		}
	}
	return m, nil
}

// nothing is the kernel's notation for zero bytes.
const nothing = "0 kB"

// discarded reports whether the node discards core dumps regardless of their size limit.
func (m memory) discarded() bool {
	program, piped := strings.CutPrefix(m.corePattern, "|")
	if !piped {
		return m.corePattern == "/dev/null"
	}
	words := strings.Fields(program)
	return len(words) > 0 && slices.Contains([]string{"true", "false"}, path.Base(words[0]))
}

// stayOffDisk evaluates the core dump, swap and mlock settings of one Vault.
func stayOffDisk(pod string, choice mlock) OmegaMatcher {
	return conformance.Matcher(func(m memory) error {
		var wrong []string
		if (m.coreSoft != "0" || m.coreHard != "0") && !m.discarded() {
			wrong = append(wrong, fmt.Sprintf("the size limit in bytes for core dumps is %s (hard limit %s), want 0: a crash would write keys to disk; run \"ulimit -c 0\" before Vault starts or, if a chart controls the command, set kernel.core_pattern=|/bin/false on its nodes", m.coreSoft, m.coreHard))
		}
		if m.swapTotal != nothing && m.swapMax != "0" {
			wrong = append(wrong, fmt.Sprintf("its node has %s of swap and the container's memory.swap.max is %s, want no swap or 0", m.swapTotal, cmp.Or(m.swapMax, "unknown")))
		}
		if m.swapped != nothing {
			wrong = append(wrong, fmt.Sprintf("%s of Vault's memory is swapped out (VmSwap), want %s", m.swapped, nothing))
		}
		if choice.disabled != nil && !*choice.disabled && m.locked == nothing {
			wrong = append(wrong, "disable_mlock is false, but no memory is locked (VmLck: "+nothing+")")
		}
		if len(wrong) == 0 {
			return nil
		}
		return fmt.Errorf("Vault in pod %s: %s", pod, strings.Join(wrong, "; "))
	})
}
