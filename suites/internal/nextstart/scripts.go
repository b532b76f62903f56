package nextstart

import (
	"path"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/podspec"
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
	initCall  = regexp.MustCompile(`operator\s+init\b[^\n;|&]*|\b(curl|wget)\s[^\n;|&]*/sys/init\b[^\n;|&]*`)
	// initializes and onlyReads classify a match of initCall.
	initializes = regexp.MustCompile(`^operator|(PUT|POST)\b|\s(-d|--data|--post-)`)
	onlyReads   = regexp.MustCompile(`\s--?(status|help)\b`)
	// coordinated matches a lock, and a default address that makes all pods initialize the same one.
	coordinated = regexp.MustCompile(`(?i)\b(f?lock|leases?)\b|(VAULT|BAO)_ADDR=\S*-0\b`)
	firstPod    = regexp.MustCompile(`[a-z]-0\b`)
	urlInText   = regexp.MustCompile(`https?://\S+`)
	podVariable = regexp.MustCompile(`(?i)(\w+)=\S*(` + podIdentity + `)`)
)

// initializesEveryPod reports whether a container's command, hook or probe initializes Vault, without a condition on
// the pod's name.
func (s *Start) initializesEveryPod(c corev1.Container) bool {
	script := podspec.CommandLines(c)
	files, _ := s.MountedFiles(c)
	for _, f := range slices.Concat(files, files) { // a script may run one that comes before it
		if f.IsScript() && strings.Contains(script, path.Base(f.Path)) {
			script += "\n" + string(f.Data)
		}
	}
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
	return slices.ContainsFunc(initCall.FindAllString(script, -1), func(call string) bool {
		return initializes.MatchString(call) && !onlyReads.MatchString(call) && !firstPod.MatchString(call)
	})
}
