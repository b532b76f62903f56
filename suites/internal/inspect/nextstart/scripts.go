package nextstart

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
)

// scriptsMention reports whether the command of Vault's container or of an init container contains a text.
func (s *Start) scriptsMention(text string) bool {
	return slices.ContainsFunc(s.StartContainers(), func(c corev1.Container) bool { return strings.Contains(s.Script(c), text) })
}

var (
	// substitution matches the pattern of a command such as sed's s/pattern/replacement/.
	substitution = regexp.MustCompile(`[\s"';]s[/|#,@~]([^/|#,@~\n]+)[/|#,@~]`)
	// variableLoader matches the commands that add variables which the pod template does not show.
	variableLoader = regexp.MustCompile(`[\s;&](source|\.|eval)\s|export\s+["$` + "`" + `]|vault-env|envconsul`)
)

// substitutes reports whether a script may replace a value that does not look like a placeholder.
func (s *Start) substitutes(value string) bool {
	for _, c := range s.StartContainers() {
		for _, m := range substitution.FindAllStringSubmatch(s.Script(c), -1) {
			if pattern, err := regexp.Compile(m[1]); strings.Contains(m[1], value) || err == nil && pattern.MatchString(value) {
				return true
			}
		}
	}
	return false
}

func (s *Start) loadsVariables() bool { return variableLoader.MatchString(" " + s.Script(s.Vault())) }

const podIdentity = `hostname|pod_?(name|index)|ordinal|-0\b`

var (
	// inertText matches comments and messages.
	inertText = regexp.MustCompile(`(?m)(^|\s)#.*|\b(echo|printf|log\w*) +("[^"$]*"|'[^']*')`)
	// coordinated matches a lock, and a default address that makes all pods initialize the same one.
	coordinated = regexp.MustCompile(`(?i)\b(f?lock|leases?)\b|(VAULT|BAO)_ADDR=\S*-0\b`)
	firstPod    = regexp.MustCompile(`[a-z]-0\b`)
	urlInText   = regexp.MustCompile(`https?://\S+`)
	podVariable = regexp.MustCompile(`(?i)(\w+)=\S*(` + podIdentity + `)`)
)

// initializesEveryPod reports whether a container's command, hook or probe initializes Vault, without a condition on
// the pod's name.
func (s *Start) initializesEveryPod(c corev1.Container) bool {
	files, _ := s.MountedFiles(c)
	script := podspec.WithScripts(podspec.CommandLines(c), slices.DeleteFunc(files, func(f podspec.File) bool { return !f.IsScript() }))
	script = inertText.ReplaceAllString(strings.ReplaceAll(script, "\\\n", " "), " ")
	identity := podIdentity
	for _, e := range c.Env {
		script += "\n" + e.Name + "=" + urlInText.FindString(e.Value)
		if e.ValueFrom != nil && e.ValueFrom.FieldRef != nil {
			identity += `|\$\{?` + regexp.QuoteMeta(e.Name) + `\b`
		}
	}
	// An address that contains the pod's name does not select a pod.
	logic := urlInText.ReplaceAllString(script, "")
	for _, m := range podVariable.FindAllStringSubmatch(logic, -1) {
		identity += `|\$\{?` + m[1] + `\b`
	}
	selectsPod := regexp.MustCompile(`(?i)(\[|\btest|\bcase|\(\(|\bgrep)\s[^\n;&]*(` + identity + `)|(` + identity + `)[^\n;&]*\| *grep`)
	if coordinated.MatchString(script) || selectsPod.MatchString(logic) {
		return false
	}
	return slices.ContainsFunc(podspec.InitCalls(script), func(at []int) bool { return !firstPod.MatchString(script[at[0]:at[1]]) })
}

// checkActions verifies that Vault, and the commands, hooks and probes of its pod, can read and write their files.
func (s *Start) checkActions(r *Report, next stanzas, current running) {
	write := func(c corev1.Container, actor, name string, fatal bool) {
		// A running pod shows what admission webhooks and the runtime add to the template.
		now := podspec.Pod{Spec: current.pod.Spec}
		disproved := current.err == nil && (s.upToDate(current.pod) || now.ReadOnly(kube.Container(now.Spec, c.Name), name) != "")
		switch why := s.ReadOnly(c, name); {
		case why == "":
		case fatal && !disproved:
			r.failFor(cannotWrite.Of(c.Name).With(name), Settings, s.workloadName(), "%s writes %s, but that is %s, so no pod becomes Ready", actor, name, why)
		default:
			r.Warn("%s writes %s, but that is %s", actor, name, why)
		}
	}
	vault, loaded := s.Vault(), s.Config().Paths
	storage, _ := next.OnlyStorage()
	if why := s.ReadOnly(vault, s.dataPath(storage)); why != "" {
		r.failFor(readOnlyData, Storage, storage.File.Name, "the storage path %s is %s, so Vault could not store its data", s.dataPath(storage), why)
	}
	for _, setting := range []string{"pid_file", "log_file"} {
		name, _ := next.Setting(setting)
		write(vault, "with "+setting+", Vault", name, true)
	}
	for _, socket := range next.Listeners.OfType("unix") {
		write(vault, "the unix listener", socket.Attributes["address"], true)
	}
	if s.Variable("VAULT_LOCAL_CONFIG").Value != "" && (len(vault.Command) == 0 || s.scriptsMention("docker-entrypoint")) {
		write(vault, "with VAULT_LOCAL_CONFIG, the entrypoint", "/vault/config/local.json", podspec.OfficialImage.MatchString(vault.Image))
	}
	for _, c := range slices.Concat(s.Spec.InitContainers, s.Spec.Containers) {
		for _, trigger := range podspec.Triggers {
			actor := fmt.Sprintf("the %s of container %s", trigger, c.Name)
			for _, one := range s.CommandsOf(c, trigger) {
				one.Fatal = one.Fatal && trigger != podspec.PreStop
				s.checkInputs(r, c, actor, one)
				_, writes := one.Paths()
				for _, name := range writes {
					mount, _ := podspec.MountOf(c, name)
					write(c, actor, name, one.Fatal || mount == nil && slices.Contains(loaded, name))
				}
			}
		}
	}
}

// minimalImage matches the releases of HashiCorp's image whose only other programs are those of BusyBox.
var minimalImage = regexp.MustCompile(`hashicorp/vault:(1\.(1[89]|2\d)|2\.0)\.\d+(@|$)`)

// checkInputs verifies that a command has its program and the files that it reads.
func (s *Start) checkInputs(r *Report, c corev1.Container, actor string, one podspec.Command) {
	program := podspec.Call{Words: one.Words}.Program()
	if slices.Contains([]string{"bash", "curl", "jq", "kubectl", "envsubst"}, program) && minimalImage.MatchString(c.Image) {
		r.Warn("%s runs %s, which is not part of image %s", actor, program, c.Image)
	}
	reads, _ := one.Paths()
	for _, name := range reads {
		f, err := s.FileIn(c, name)
		content := s.Contents[f.Source]
		switch {
		case !plainFile.MatchString(name), content.Missing(), len(content.Data)+len(content.Keys) == 0 && !s.UsedByVault()[f.Source]: // it was not read
		case errors.Is(err, podspec.ErrNoFile) && (one.Fatal || podspec.HasConfigExtension(name) && !s.scriptsMention("||")):
			r.failMissingFile(ConfigFiles, f.Source, name, actor)
		case err == nil && one.Fatal && name == one.Words[0] && (f.Mode == nil || *f.Mode&0o111 == 0) &&
			(len(c.Command) > 0 || podspec.OfficialImage.MatchString(c.Image)): // another entrypoint may be a shell
			r.failFor(notExecutable.Of(name), Settings, s.workloadName(), "%s runs %s, whose mode is not executable, so no pod becomes Ready", actor, name)
		}
	}
}

// plainFile matches an absolute path that is neither a pattern nor likely to be a directory.
var plainFile = regexp.MustCompile(`^/[\w./-]+\.\w{2,}$`)
