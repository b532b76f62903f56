package shutdown

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"

	"github.com/vaultproof/vaultproof/pkg/base/shell"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
)

// maxScriptDepth ends the search in scripts that run each other.
const maxScriptDepth = 4

// processTree follows a container's command to the places where it starts Vault. In its methods, blocked is what keeps
// SIGTERM from a process at that place, and is empty if the process replaces the container's first one.
type processTree struct {
	open func(path string) (podspec.File, error)
	// reached means that one Vault process gets SIGTERM, and blocker is why another does not.
	reached bool
	blocker string
	// hidden is the error for a script that could not be read.
	hidden error
}

// startsServer matches vault server, also behind the image's entrypoint or a program such as su-exec or env.
func startsServer(words []string) bool {
	i := slices.Index(words, "server")
	return i > 0 && !slices.Contains([]string{"echo", "printf", "log", "pgrep", "pkill"}, words[0]) &&
		slices.Contains([]string{"vault", "bao", "docker-entrypoint.sh"}, path.Base(words[i-1]))
}

func (p *processTree) command(words []string, blocked string, depth int) {
	if len(words) > 1 && path.Base(words[0]) == "busybox" {
		words = words[1:]
	}
	if len(words) == 0 || depth > maxScriptDepth {
		return
	}
	name := shell.ScriptFile(words)
	script, err := p.open(name)
	var file *syntax.File
	switch {
	case err == nil:
		file = shell.Parse(string(script.Data))
	case startsServer(words):
		p.reached, p.blocker = p.reached || blocked == "", cmp.Or(p.blocker, blocked)
	case name == "":
		file, _ = shell.Read(words)
	default:
		p.hidden = cmp.Or(p.hidden, nextstart.RequestFailure(err))
	}
	if file == nil {
		return
	}
	s := shellScript{processTree: p, blocked: blocked, depth: depth, arguments: words[slices.Index(words, name)+1:], functions: map[string]*syntax.Stmt{}}
	s.readTraps(file)
	// A shell replaces itself with the last command of -c, unless it has a trap. It never does so for a script file.
	s.list(file.Stmts, position{last: name == "" && !s.traps})
}

// shellScript is one shell's script.
type shellScript struct {
	*processTree
	blocked   string
	depth     int
	arguments []string
	functions map[string]*syntax.Stmt
	// traps means that it sets a trap, and forwards that one for SIGTERM may signal a process.
	traps, forwards bool
}

// position is the place of a statement in its script.
type position struct {
	last, background bool
	// subshell describes the child shell that runs the statement, in which exec does not help.
	subshell string
}

func (s *shellScript) readTraps(file *syntax.File) {
	var onTerm, kills bool
	syntax.Walk(file, func(node syntax.Node) bool {
		if call, ok := node.(*syntax.CallExpr); ok && len(call.Args) > 0 {
			words := shell.Words(call)
			kills = kills || killCall.MatchString(strings.Join(words, " "))
			if words[0] == "trap" && len(words) > 2 && words[1] != "" && words[1] != "-" {
				s.traps = true
				onTerm = onTerm || slices.ContainsFunc(words[2:], func(signal string) bool {
					return slices.Contains([]string{"TERM", "SIGTERM", "15"}, strings.ToUpper(signal))
				})
			}
		}
		return true
	})
	s.forwards = onTerm && kills
}

func (s *shellScript) list(statements []*syntax.Stmt, at position) {
	for i, statement := range statements {
		s.statement(statement, position{at.last && i == len(statements)-1, at.background, at.subshell})
	}
}

func (s *shellScript) statement(statement *syntax.Stmt, at position) {
	at.background = at.background || statement.Background
	inner := position{false, at.background, at.subshell}
	switch c := statement.Cmd.(type) {
	case *syntax.CallExpr:
		s.call(shell.Words(c), at)
	case *syntax.FuncDecl:
		if c.Name != nil {
			s.functions[c.Name.Value] = c.Body
		}
	case *syntax.BinaryCmd:
		if c.Op == syntax.Pipe || c.Op == syntax.PipeAll {
			inner.subshell = "runs Vault in a pipeline"
			at = inner
		}
		s.statement(c.X, inner)
		s.statement(c.Y, at)
	case *syntax.Block:
		s.list(c.Stmts, at)
	case *syntax.Subshell:
		if !at.last {
			at.subshell = "runs Vault in a subshell"
		}
		s.list(c.Stmts, at)
	case *syntax.IfClause:
		for ; c != nil; c = c.Else {
			s.list(c.Cond, inner)
			s.list(c.Then, at)
		}
	case *syntax.CaseClause:
		for _, item := range c.Items {
			s.list(item.Stmts, at)
		}
	case *syntax.WhileClause:
		s.list(slices.Concat(c.Cond, c.Do), inner)
	case *syntax.ForClause:
		s.list(c.Do, inner)
	}
}

func (s *shellScript) call(words []string, at position) {
	if len(words) == 0 {
		return
	}
	if body := s.functions[words[0]]; body != nil {
		delete(s.functions, words[0]) // ends recursion
		s.statement(body, at)
		return
	}
	replaces := at.last || words[0] == "exec"
	if words[0] == "exec" {
		words = words[1:]
	}
	if slices.Equal(words, []string{"$"}) && len(s.arguments) > 0 && !shell.IsShell(s.arguments[0]) { // "$@"
		words = s.arguments
	}
	var blocked string
	switch {
	case at.background && s.forwards:
	case at.background:
		blocked = "runs Vault in the background without a trap that forwards the signal"
	case at.subshell != "":
		blocked = at.subshell
	case !replaces:
		blocked = "waits for Vault as its child process"
	}
	s.command(words, cmp.Or(s.blocked, blocked), s.depth+1)
}
