package nextstart

import (
	"path"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"mvdan.cc/sh/v3/syntax"

	"github.com/vaultproof/vaultproof/suites/internal/shell"
)

// scriptsMention reports whether the command of Vault's container or of an init container contains a text.
func (s *Start) scriptsMention(text string) bool {
	return slices.ContainsFunc(s.startContainers(), func(c corev1.Container) bool { return strings.Contains(s.script(c), text) })
}

// startContainers returns the containers whose commands run before Vault does.
func (s *Start) startContainers() []corev1.Container {
	return append(slices.Clone(s.Spec.InitContainers), s.Vault())
}

var (
	// substitution matches the pattern of a command such as sed's s/pattern/replacement/.
	substitution = regexp.MustCompile(`[\s"';]s[/|#,@~]([^/|#,@~\n]+)[/|#,@~]`)
	// variableLoader matches the commands that add variables which the pod template does not show.
	variableLoader = regexp.MustCompile(`[\s;&](source|\.|eval)\s|export\s+["$` + "`" + `]|vault-env|envconsul`)
)

// substitutes reports whether a script may replace a value that does not look like a placeholder.
func (s *Start) substitutes(value string) bool {
	for _, c := range s.startContainers() {
		for _, m := range substitution.FindAllStringSubmatch(s.script(c), -1) {
			if pattern, err := regexp.Compile(m[1]); strings.Contains(m[1], value) || err == nil && pattern.MatchString(value) {
				return true
			}
		}
	}
	return false
}

func (s *Start) loadsVariables() bool { return variableLoader.MatchString(" " + s.script(s.Vault())) }

// command is a simple command that a container runs every time it starts.
type command struct {
	// words are as [shell.Words] returns them.
	words []string
	// input is the here-document, or the text that the command prints.
	input string
	// output is the file that it writes input to, if any.
	output  string
	appends bool
	// source is the object that has the script. It is the zero value for the pod template.
	source Object
}

// commandsOf returns the unconditional commands of a container, and of the mounted scripts that it names.
func (s *Start) commandsOf(c corev1.Container) []command {
	line := slices.Concat(c.Command, c.Args)
	all := unconditional(line, Object{})
	files, _ := s.mountedFiles(c)
	for _, f := range files {
		if f.isScript() && (slices.Contains(line, f.Path) || slices.ContainsFunc(all, func(one command) bool { return slices.Contains(one.words, f.Path) })) {
			all = append(all, unconditional([]string{"sh", "-c", string(f.Data)}, f.Source)...)
		}
	}
	return all
}

func (f File) isScript() bool {
	return path.Ext(f.Path) == ".sh" || strings.HasPrefix(string(f.Data), "#!")
}

// unconditional returns the commands that are outside all conditions, loops and functions, up to the first statement
// that may exit.
func unconditional(line []string, source Object) (all []command) {
	file, _ := shell.Read(line)
	if file == nil {
		return nil
	}
	// visit reports whether the commands after the statement in a && list still run every time.
	var visit func(*syntax.Stmt) bool
	visit = func(stmt *syntax.Stmt) bool {
		switch cmd := stmt.Cmd.(type) {
		case *syntax.BinaryCmd:
			if cmd.Op == syntax.Pipe {
				before := len(all)
				visit(cmd.X)
				if visit(cmd.Y); len(all) > before+1 && all[len(all)-1].input == "" { // a filter such as envsubst or tee
					all[len(all)-1].input = all[len(all)-2].input
				}
				return false
			}
			return visit(cmd.X) && cmd.Op == syntax.AndStmt && visit(cmd.Y)
		case *syntax.CallExpr:
			one := newCommand(cmd, stmt.Redirs)
			one.source = source
			all = append(all, one)
			return len(one.words) == 0 || !stmt.Negated && !slices.Contains([]string{"[", "test", "grep", "ls"}, one.words[0])
		}
		return false
	}
	for _, stmt := range file.Stmts {
		if visit(stmt); exitsEarly(stmt) {
			break
		}
	}
	return all
}

// exitsEarly reports whether a statement can end the script with success, as a guard does.
func exitsEarly(stmt *syntax.Stmt) (exits bool) {
	syntax.Walk(stmt, func(node syntax.Node) bool {
		if call, ok := node.(*syntax.CallExpr); ok && len(call.Args) > 0 && call.Args[0].Lit() == "exit" {
			exits = exits || len(call.Args) == 1 || call.Args[1].Lit() == "0"
		}
		return true
	})
	return exits
}

func newCommand(call *syntax.CallExpr, redirects []*syntax.Redirect) command {
	c := command{words: shell.Words(call)}
	for _, redirect := range redirects {
		switch toFile := redirect.Op == syntax.RdrOut || redirect.Op == syntax.AppOut; {
		case redirect.Hdoc != nil:
			c.input = shell.Text(redirect.Hdoc.Parts)
		case toFile && (redirect.N == nil || redirect.N.Value == "1"):
			c.output, c.appends = shell.Text(redirect.Word.Parts), redirect.Op == syntax.AppOut
		}
	}
	if len(c.words) < 2 {
		return c
	}
	switch last := c.words[len(c.words)-1]; path.Base(c.words[0]) {
	case "tee":
		c.output, c.appends = last, slices.Contains(c.words, "-a")
	case "echo", "printf":
		c.input = strings.NewReplacer(`\"`, `"`, `\n`, "\n").Replace(last) + "\n"
	}
	return c
}

// pathInVault returns where Vault's container sees a path of another container; empty if it does not.
func (s *Start) pathInVault(c corev1.Container, name string) string {
	if c.Name == s.Container {
		return path.Clean(name)
	}
	mount, inVolume := MountOf(c, name)
	for _, own := range s.Vault().VolumeMounts {
		if rest, inside := relative(inVolume, own.SubPath); mount != nil && own.Name == mount.Name && inside {
			return path.Join(own.MountPath, rest)
		}
	}
	return ""
}

// scriptedFiles returns the text that scripts write to the paths that Vault loads, or into the directories.
func (s *Start) scriptedFiles(loaded []string) (files []File) {
	for _, c := range s.startContainers() {
		for _, one := range s.commandsOf(c) {
			at := s.pathInVault(c, one.output)
			order := slices.IndexFunc(loaded, func(name string) bool {
				return name == at || name == path.Dir(at) && slices.Contains([]string{".hcl", ".json"}, path.Ext(at))
			})
			if !strings.ContainsAny(one.input, "=:\"") || one.output == "" || order < 0 {
				continue
			}
			f := File{Path: at, Source: one.source, Data: []byte(one.input), order: order, writer: c.Name}
			switch i := slices.IndexFunc(files, func(other File) bool { return other.Path == at }); {
			case i < 0:
				files = append(files, f)
			case one.appends:
				files[i].Data = append(files[i].Data, f.Data...)
			default:
				files[i] = f
			}
		}
	}
	return files
}

// writerOf returns the last init container that mounts the volume of one of Vault's paths.
func (s *Start) writerOf(paths []string) (corev1.Container, bool) {
	for _, c := range slices.Backward(s.Spec.InitContainers) {
		for _, at := range paths {
			mount, _ := MountOf(s.Vault(), at)
			if mount != nil && slices.ContainsFunc(c.VolumeMounts, func(m corev1.VolumeMount) bool { return m.Name == mount.Name && !m.ReadOnly }) {
				return c, true
			}
		}
	}
	return corev1.Container{}, false
}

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
	script := strings.Join(slices.Concat(c.Command, c.Args), " ") + "\n" + s.postStart(c)
	for _, probe := range []*corev1.Probe{c.StartupProbe, c.ReadinessProbe, c.LivenessProbe} {
		if probe != nil && probe.Exec != nil {
			script += "\n" + strings.Join(probe.Exec.Command, " ")
		}
	}
	files, _ := s.mountedFiles(c)
	for _, f := range slices.Concat(files, files) { // a script may run one that comes before it
		if f.isScript() && strings.Contains(script, path.Base(f.Path)) {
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
