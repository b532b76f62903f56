package podspec

import (
	"path"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"mvdan.cc/sh/v3/syntax"

	"github.com/vaultproof/vaultproof/pkg/base/shell"
)

// Call is a simple command that a container may run.
type Call struct {
	// Words are as [shell.Words] returns them. An assignment has none.
	Words []string
	// Text is the command as written, or an entire script in another language.
	Text string
	// Script is the name of the mounted file that has the command, if any.
	Script string
}

// Calls returns what a command of a container may run. It follows shells, functions and mounted scripts, so it omits
// the functions and scripts that nothing calls.
func (p *Pod) Calls(c corev1.Container, command []string) []Call {
	files, _ := p.MountedFiles(c)
	w := callWalker{files: files, functions: map[string]*syntax.Stmt{}, seen: map[string]bool{}}
	w.call(Call{Words: command, Text: strings.Join(command, " ")})
	return w.calls
}

type callWalker struct {
	files     []File
	functions map[string]*syntax.Stmt
	seen      map[string]bool
	calls     []Call
}

func (w *callWalker) walk(root syntax.Node, script string) {
	syntax.Walk(root, func(node syntax.Node) bool {
		stmt, ok := node.(*syntax.Stmt)
		if !ok {
			return true
		}
		switch cmd := stmt.Cmd.(type) {
		case *syntax.FuncDecl:
			if cmd.Name != nil {
				w.functions[cmd.Name.Value] = cmd.Body
			}
			return false
		case *syntax.CallExpr:
			w.call(Call{shell.Words(cmd), shell.Source(stmt), script})
		case *syntax.DeclClause:
			w.call(Call{nil, shell.Source(stmt), script})
		}
		return true
	})
}

// call records a command, or else the script or the function that it runs.
func (w *callWalker) call(c Call) {
	if i := slices.IndexFunc(c.Words, shell.IsShell); i >= 0 {
		if inline, _ := shell.Read(c.Words[i:]); inline != nil {
			w.walk(inline, c.Script)
			return
		}
	}
	followed := false
	for _, word := range c.Words {
		i := slices.IndexFunc(w.files, func(f File) bool { return path.Base(f.Path) == path.Base(word) })
		if c.isUtility() && word != c.Words[0] || i < 0 && w.functions[word] == nil {
			continue
		}
		followed = followed || i < 0 && word == c.Words[0] || i >= 0 && w.files[i].IsScript()
		if w.seen[word] {
			continue
		}
		w.seen[word] = true
		if i < 0 {
			w.walk(w.functions[word], c.Script)
		} else if parsed := shell.Parse(string(w.files[i].Data)); parsed != nil {
			w.walk(parsed, path.Base(word))
		} else {
			w.calls = append(w.calls, Call{[]string{word}, string(w.files[i].Data), path.Base(word)})
		}
	}
	if followed {
		c.Words = nil // only its arguments remain of interest
	}
	w.calls = append(w.calls, c)
}

// utilities are the programs that do only what their arguments show.
var utilities = strings.Fields(`: [ test true false set exit break continue wait sleep tail cat echo printf logger date
	grep jq awk sed chmod mkdir touch curl wget vault bao`)

// Program returns the name of the program, without its directory and a preceding exec.
func (c Call) Program() string {
	if i := slices.IndexFunc(c.Words, func(word string) bool { return word != "exec" }); i >= 0 {
		return path.Base(c.Words[i])
	}
	return ""
}

func (c Call) isUtility() bool { return c.Program() == "" || slices.Contains(utilities, c.Program()) }

func isVault(program string) bool {
	return path.Base(program) == "vault" || path.Base(program) == "bao"
}
