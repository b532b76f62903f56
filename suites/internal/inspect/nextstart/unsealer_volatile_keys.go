package nextstart

import (
	"context"
	"path"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vault/secretfile"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/storedkeys"
)

// This file finds the unseal keys that exist only as long as a pod or a container does.

var volatileKeys = conformance.Cause{
	ID: "unsealer-keys-lost-on-restart", Risk: conformance.RiskData, Blocks: conformance.BlocksRestarts,
	Problem: "A restart deletes the unseal keys",
	Fix:     "Copy the keys out of the pod now. Then give them to the unsealer from a Secret or a key store, or use auto-unseal.",
}

var (
	statementEnd = regexp.MustCompile(`\n|;|&&|\|\|`)
	submitsKey   = regexp.MustCompile(`operator\s+unseal|sys/unseal`)
	usedVariable = regexp.MustCompile(`\$[{(]?([A-Za-z_]\w*\b|[1-9@*])`)
	// pathVariable matches the assignment of an absolute path, and absolutePath such a path outside of a URL.
	pathVariable = regexp.MustCompile(`(?m)\b(\w+)=(/[\w./-]+)(?:[\s;]|$)`)
	absolutePath = regexp.MustCompile(`(?:^|[\s=<@(])(/[\w.-][\w./*-]*)`)
	// outputFile matches the part of a command that names the file it writes.
	outputFile = regexp.MustCompile(`(?:>>?\s*|\btee\s+(?:-a\s+)?|\s(?:-o|-O|--output)\s+|\b(?:cp|mv|ln)\s+(?:\S+\s+)+)[^\s)|;&]+`)
	// notKeys matches programs, devices, certificates, and what admission or Kubernetes provides again in each pod.
	notKeys    = regexp.MustCompile(`^/(s?bin|usr|proc|v1|(var/)?run/secrets)/|^/dev/(null|std|fd|tcp|u?random)|\.(crt|pem|sh|hcl|log)$`)
	namesKeys  = regexp.MustCompile(`(?i)key|unseal|init|shar[de]`)
	execsInPod = regexp.MustCompile(`\b(kubectl|oc)\b([^|()]*\bexec\b)`)
	copies     = regexp.MustCompile(`\bcp\s`)
	downloads  = regexp.MustCompile(`\b(curl|wget)\s[^\n;|&]*`)
)

// keyOrigin is what a script shows about the source of the keys that it submits.
type keyOrigin struct {
	// volatile describes a place from which it reads keys, and that nothing fills again after a restart.
	volatile string
	// durable means that it may also get keys that outlive the restart.
	durable bool
	// generated means that it initializes Vault, so that the keys were never anywhere else.
	generated bool
}

// checkVolatileKeys reports unsealers without which no key would be left.
func (all *Unsealers) checkVolatileKeys(ctx context.Context, r *Report) {
	var origin keyOrigin
	for _, u := range all.All {
		origin = all.keyOrigin(u)
		if origin.volatile == "" || origin.durable {
			return
		}
	}
	if origin.volatile != "" && (origin.generated || !all.inSandbox(ctx)) {
		r.failFor(volatileKeys, Seal, all.All[len(all.All)-1].Name, "its unseal keys are only in %s", origin.volatile)
	}
}

// inSandbox reports whether an emptyDir may stand in for another volume.
func (all *Unsealers) inSandbox(ctx context.Context) bool {
	namespace, err := all.target.Client.CoreV1().Namespaces().Get(ctx, all.start.Namespace, metav1.GetOptions{})
	return err == nil && namespace.Labels[target.SandboxLabel] != ""
}

func (all *Unsealers) keyOrigin(u *Unsealer) (origin keyOrigin) {
	if u.opaque() {
		return origin
	}
	for _, c := range u.containers {
		script := u.scriptWithPaths(c)
		statements, traced := keyStatements(script, u.pod.Environment(c))
		text := strings.Join(statements, "\n")
		origin.generated = origin.generated || runsInit(script)
		origin.durable = origin.durable || fetches(text) || u.hasKeyVariable(c, text) || secretfile.CountKeys([]byte(text)).Total() > 0
		if traced && runsInit(text) {
			origin.volatile = "the memory of container " + c.Name
		}
		for _, statement := range statements {
			for _, match := range absolutePath.FindAllStringSubmatch(outputFile.ReplaceAllString(statement, ""), -1) {
				file := match[1]
				if notKeys.MatchString(file) {
					continue
				}
				owner, container := u, c
				if mount, _ := podspec.MountOf(c, file); mount == nil && execsInPod.MatchString(statement) {
					owner, container = &Unsealer{pod: all.start.Pod}, all.start.Vault()
				}
				place := volatilePlace(&owner.pod, container, file)
				switch {
				case place == "":
					origin.durable = origin.durable || owner.mayHoldKeys(container, file)
				case !traced && !namesKeys.MatchString(file):
				case refills(script, file), owner.othersRefill(container, file):
					origin.durable = true
				default:
					origin.volatile = file + ", " + place
				}
			}
		}
	}
	return origin
}

// scriptWithPaths returns the script of a container without quotes, and with the variables that are paths replaced.
func (u *Unsealer) scriptWithPaths(c corev1.Container) string {
	script, paths := withoutQuotes.Replace(u.script(c)), map[string]string{}
	for name, v := range u.pod.Environment(c) {
		if path.IsAbs(v.Value) && v.Source.Kind != podspec.Secret {
			paths[name] = v.Value
		}
	}
	for _, match := range pathVariable.FindAllStringSubmatch(script, -1) {
		paths[match[1]] = match[2]
	}
	for name, value := range paths {
		name = regexp.QuoteMeta(name)
		script = regexp.MustCompile(`\$(`+name+`\b|[{(]`+name+`[})])`).ReplaceAllLiteralString(script, value)
	}
	return script
}

// keyStatements returns the statements that submit keys, and those that set their variables. If it cannot trace a
// variable, it returns all statements.
func keyStatements(script string, env map[string]podspec.Variable) (_ []string, traced bool) {
	statements := statementEnd.Split(script, -1)
	found := slices.DeleteFunc(slices.Clone(statements), func(s string) bool { return !submitsKey.MatchString(s) })
	seen := map[string]bool{}
	for i := 0; i < len(found); i++ {
		for _, use := range usedVariable.FindAllStringSubmatch(found[i], -1) {
			name := use[1]
			if seen[name] || strings.HasPrefix(use[0], "$(") && env[name].Name == "" { // the latter runs a command
				continue
			}
			seen[name] = true
			quoted := regexp.QuoteMeta(name)
			assigns := regexp.MustCompile(`(^|[\s(])` + quoted + `=|\bfor\s+` + quoted + `\s+in\b`)
			reads := regexp.MustCompile(`\bread\b.*\b` + quoted + `\b`)
			before := len(found)
			for _, s := range statements {
				if assigns.MatchString(s) || reads.MatchString(script) && (reads.MatchString(s) || strings.Contains(s, "done <")) {
					found = append(found, s)
				}
			}
			if len(found) == before && env[name].Name == "" {
				return statements, false
			}
		}
	}
	if len(found) == 0 {
		return statements, false
	}
	return found, true
}

func runsInit(text string) bool { return firstInit(text) >= 0 }

// firstInit returns the position of the first command that initializes Vault, or -1.
func firstInit(text string) int {
	if calls := podspec.InitCalls(text); len(calls) > 0 {
		return calls[0][0]
	}
	return -1
}

// fetches reports whether commands may get keys from outside the pods, or store them there.
func fetches(text string) bool {
	fromElsewhere := func(call string) bool { return !strings.Contains(call, "/sys/") }
	return fetchesKeys.MatchString(execsInPod.ReplaceAllString(text, "$2")) ||
		slices.ContainsFunc(downloads.FindAllString(text, -1), fromElsewhere)
}

// hasKeyVariable reports whether commands use a variable that has a key, or that could not be read.
func (u *Unsealer) hasKeyVariable(c corev1.Container, text string) bool {
	return slices.ContainsFunc(u.pod.Variables(c), func(v podspec.Variable) bool {
		return strings.Contains(text, v.Name) && (v.Err != nil || secretfile.CountKeys([]byte(v.Value)).Total() > 0)
	})
}

// volatilePlace describes where a file is if a restart deletes it, and otherwise returns "".
func volatilePlace(pod *podspec.Pod, c corev1.Container, file string) string {
	mount, _ := podspec.MountOf(c, file)
	if mount == nil && injectedFile.MatchString(file) && strings.Contains(file, "/secrets/") { // Vault Agent renders it in each pod
		return ""
	}
	if mount == nil && pod.ReadOnly(c, file) != "" { // it is part of the image
		return ""
	}
	if mount == nil {
		return "which is on no volume, so a restart of container " + c.Name + " deletes it"
	}
	if v := podspec.VolumeNamed(pod.Spec, mount.Name); v.EmptyDir != nil || v.Ephemeral != nil {
		return "whose volume " + v.Name + " is deleted with its pod"
	}
	return ""
}

// mayHoldKeys reports whether a file that outlives the pod may have keys. A mounted script has none.
func (u *Unsealer) mayHoldKeys(c corev1.Container, file string) bool {
	mounted, err := u.pod.FileIn(c, file)
	return err != nil || mounted.Data == nil || !mounted.IsScript()
}

// refills reports whether a script writes a file from another source than the initialization of Vault.
func refills(script, file string) bool {
	if runsInit(script) {
		return fetches(script) || copies.MatchString(script)
	}
	dir := path.Dir(file)
	return slices.ContainsFunc(outputFile.FindAllString(script, -1), func(output string) bool {
		output = output[strings.LastIndexAny(output, "> \t")+1:]
		_, inside := podspec.Relative(file, output)
		computed := strings.Contains(output, "$") || strings.Contains(file, "*")
		return inside || computed && (strings.HasPrefix(output, dir) || strings.HasPrefix(output, "$"))
	}) || fetches(script) && !execsInPod.MatchString(script)
}

// othersRefill reports whether another container may write a file on a shared volume at each start.
func (u *Unsealer) othersRefill(reader corev1.Container, file string) bool {
	own, inVolume := podspec.MountOf(reader, file)
	if own == nil {
		return false
	}
	for _, c := range slices.Concat(u.pod.Spec.InitContainers, u.pod.Spec.Containers) {
		for _, m := range c.VolumeMounts {
			if c.Name == reader.Name || m.Name != own.Name || m.ReadOnly {
				continue
			}
			script := u.scriptWithPaths(c)
			known := runsInit(script) || storedkeys.RunsServer(c)
			if !known || refills(script, path.Join(m.MountPath, inVolume)) {
				return true
			}
		}
	}
	return false
}
