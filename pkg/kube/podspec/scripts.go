package podspec

import (
	"path"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"mvdan.cc/sh/v3/syntax"

	"github.com/vaultproof/vaultproof/pkg/base/shell"
)

// StartContainers returns the containers whose commands run before Vault does.
func (p *Pod) StartContainers() []corev1.Container {
	return append(slices.Clone(p.Spec.InitContainers), p.Vault())
}

// Command is a simple command that a container runs every time it starts.
type Command struct {
	// Words are as [shell.Words] returns them.
	Words []string
	// Fatal means that the entire action fails if this command does.
	Fatal, Background bool
	// Input is the here-document, or the text that the command prints.
	Input string
	// Output is the file that it writes Input to, if any.
	Output  string
	appends bool
	// source is the object that has the script. It is the zero value for the pod template.
	source Object
}

// CommandsOf returns the unconditional commands of a container's action, and of the mounted scripts that it names.
func (p *Pod) CommandsOf(c corev1.Container, trigger Trigger) []Command {
	all := Unconditional(trigger.Command(c), Object{})
	files, _ := p.MountedFiles(c)
	for _, f := range files {
		i := slices.IndexFunc(all, func(one Command) bool { return slices.Contains(one.Words, f.Path) })
		if i < 0 || !f.IsScript() {
			continue
		}
		for _, one := range Unconditional([]string{"sh", "-c", string(f.Data)}, f.Source) {
			one.Fatal = one.Fatal && all[i].Fatal && shell.ScriptFile(all[i].Words) == f.Path
			all = append(all, one)
		}
	}
	return all
}

// IsScript reports whether the name or the first line of a file marks it as a script.
func (f File) IsScript() bool {
	return path.Ext(f.Path) == ".sh" || strings.HasPrefix(string(f.Data), "#!")
}

// Unconditional returns the commands that are outside all conditions, loops and functions, up to the first statement
// that may exit.
func Unconditional(line []string, source Object) (all []Command) {
	file, strict := shell.Read(line)
	if file == nil {
		return []Command{{Words: line, Fatal: true}}
	}
	// visit reports whether the commands after the statement in a && list still run every time. The status of
	// the last statement is that of the script.
	var visit func(stmt *syntax.Stmt, last, fatal bool) bool
	visit = func(stmt *syntax.Stmt, last, fatal bool) bool {
		switch cmd := stmt.Cmd.(type) {
		case *syntax.BinaryCmd:
			if cmd.Op == syntax.Pipe {
				before := len(all)
				visit(cmd.X, false, false)
				if visit(cmd.Y, last, fatal); len(all) > before+1 && all[len(all)-1].Input == "" { // a filter such as envsubst or tee
					all[len(all)-1].Input = all[len(all)-2].Input
				}
				return false
			}
			and := cmd.Op == syntax.AndStmt
			decides := and && last || !and && strings.HasPrefix(shell.Source(cmd.Y), "exit 1")
			return visit(cmd.X, decides, decides) && and && visit(cmd.Y, last, fatal)
		case *syntax.CallExpr:
			one := newCommand(cmd, stmt.Redirs)
			one.source, one.Fatal, one.Background = source, fatal && !stmt.Negated, stmt.Background
			if option := errexit.FindStringSubmatch(strings.Join(one.Words, " ")); option != nil {
				strict = option[1] == "-"
			}
			all = append(all, one)
			return len(one.Words) == 0 || !stmt.Negated && !slices.Contains([]string{"[", "test", "grep", "ls"}, one.Words[0])
		}
		return false
	}
	for i, stmt := range file.Stmts {
		last := i == len(file.Stmts)-1 && !stmt.Background
		visit(stmt, last, last || strict && !stmt.Background)
		if exitsEarly(stmt) {
			break
		}
	}
	return all
}

var errexit = regexp.MustCompile(`^set ([-+])(\w*e|o errexit)`)

// exitsEarly reports whether a statement can end the script with success, as a guard does.
func exitsEarly(stmt *syntax.Stmt) (exits bool) {
	syntax.Walk(stmt, func(node syntax.Node) bool {
		if call, ok := node.(*syntax.CallExpr); ok && len(call.Args) > 0 && !exits {
			name, bare := call.Args[0].Lit(), len(call.Args) == 1
			exits = name == "exit" && (bare || call.Args[1].Lit() == "0") || name == "exec" && !bare
		}
		return true
	})
	return exits
}

func newCommand(call *syntax.CallExpr, redirects []*syntax.Redirect) Command {
	c := Command{Words: shell.Words(call)}
	if len(c.Words) > 1 && c.Words[0] == "exec" {
		c.Words = c.Words[1:]
	}
	for _, redirect := range redirects {
		switch toFile := redirect.Op == syntax.RdrOut || redirect.Op == syntax.AppOut; {
		case redirect.Hdoc != nil:
			c.Input = shell.Text(redirect.Hdoc.Parts)
		case toFile && (redirect.N == nil || redirect.N.Value == "1"):
			c.Output, c.appends = shell.Text(redirect.Word.Parts), redirect.Op == syntax.AppOut
		}
	}
	if len(c.Words) < 2 {
		return c
	}
	switch last := c.Words[len(c.Words)-1]; path.Base(c.Words[0]) {
	case "tee":
		c.Output, c.appends = last, slices.Contains(c.Words, "-a")
	case "echo", "printf":
		c.Input = strings.NewReplacer(`\"`, `"`, `\n`, "\n").Replace(last) + "\n"
	}
	return c
}

// Paths returns the files that a command is known to read and to write. Some may be empty or relative.
func (c Command) Paths() (reads, writes []string) {
	reads, writes = []string{shell.ScriptFile(c.Words)}, []string{c.Output}
	last := len(c.Words) - 1
	if last < 1 {
		return reads, writes
	}
	switch program := path.Base(c.Words[0]); {
	case slices.Contains([]string{"cp", "mv", "install"}, program) && !slices.Contains(c.Words, "-t"):
		return c.Words[1:last], append(writes, c.Words[last])
	case program == "sed" && slices.ContainsFunc(c.Words, inPlace.MatchString):
		return nil, append(writes, c.Words[last])
	case slices.Contains([]string{"cat", "sed", ".", "source"}, program):
		return c.Words[last:], writes
	case slices.Contains([]string{"touch", "chown", "chmod"}, program),
		program == "mkdir" && strings.HasPrefix(c.Words[last], "/tmp/"): // another directory may exist
		return nil, append(writes, c.Words[last])
	}
	return reads, writes
}

var inPlace = regexp.MustCompile(`^(-[Ern]*i|--in-place)`)

// PathInVault returns where Vault's container sees a path of another container; empty if it does not.
func (p *Pod) PathInVault(c corev1.Container, name string) string {
	if c.Name == p.Container {
		return path.Clean(name)
	}
	mount, inVolume := MountOf(c, name)
	for _, own := range p.Vault().VolumeMounts {
		if rest, inside := Relative(inVolume, own.SubPath); mount != nil && own.Name == mount.Name && inside {
			return path.Join(own.MountPath, rest)
		}
	}
	return ""
}

// scriptedFiles returns the text that scripts write to the paths that Vault loads, or into the directories.
func (p *Pod) scriptedFiles(loaded []string) (files []File) {
	for _, c := range p.StartContainers() {
		for _, one := range p.CommandsOf(c, Main) {
			at := p.PathInVault(c, one.Output)
			order := slices.IndexFunc(loaded, func(name string) bool {
				return name == at || name == path.Dir(at) && HasConfigExtension(at)
			})
			if !strings.ContainsAny(one.Input, "=:\"") || one.Output == "" || order < 0 {
				continue
			}
			f := File{Path: at, Source: one.source, Data: []byte(one.Input), Order: order, Writer: c.Name}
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
func (p *Pod) writerOf(paths []string) (corev1.Container, bool) {
	for _, c := range slices.Backward(p.Spec.InitContainers) {
		for _, at := range paths {
			mount, _ := MountOf(p.Vault(), at)
			if mount != nil && slices.ContainsFunc(c.VolumeMounts, func(m corev1.VolumeMount) bool { return m.Name == mount.Name && !m.ReadOnly }) {
				return c, true
			}
		}
	}
	return corev1.Container{}, false
}

// Installers returns the init containers that provide a program which Vault's container always runs.
func (p *Pod) Installers() (all []corev1.Container) {
	for _, command := range p.CommandsOf(p.Vault(), Main) {
		if len(command.Words) == 0 || !path.IsAbs(command.Words[0]) {
			continue
		}
		installer, found := p.writerOf(command.Words[:1])
		if found && installer.RestartPolicy == nil {
			all = append(all, installer)
		}
	}
	return all
}

// WithScripts returns a text followed by the files that it names, also indirectly.
func WithScripts(text string, files []File) string {
	i := slices.IndexFunc(files, func(f File) bool { return strings.Contains(text, path.Base(f.Path)) })
	if i < 0 {
		return text
	}
	return WithScripts(text+"\n"+string(files[i].Data), slices.Concat(files[:i], files[i+1:]))
}
