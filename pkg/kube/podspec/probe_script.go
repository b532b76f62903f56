package podspec

import (
	"slices"
	"strconv"
	"strings"

	"mvdan.cc/sh/v3/expand"
	"mvdan.cc/sh/v3/syntax"

	"github.com/vaultproof/vaultproof/pkg/base/shell"
)

// maxGuesses limits the commands with an unknown exit code, because the script is simulated once per combination.
const maxGuesses = 6

// vaultState is the state of the Vault that a simulated probe queries.
type vaultState uint8

const (
	sealedVault vaultState = iota
	standbyVault
	activeVault
)

// outcomes reports whether a command may succeed, and whether it may fail, while Vault is in this state.
func (state vaultState) outcomes(command []string) (succeeds, fails bool) {
	file, strict := shell.Read(command)
	if file == nil {
		return true, true
	}
	pipefail := slices.ContainsFunc(command, func(word string) bool { return strings.Contains(word, "pipefail") })
	for guesses := range 1 << maxGuesses {
		r := probeRun{state: state, strict: strict, guesses: guesses, pipefail: pipefail}
		r.list(file.Stmts, false)
		if r.unsupported || r.guessed > maxGuesses {
			return true, true
		}
		succeeds, fails = succeeds || r.last == 0, fails || r.last != 0
	}
	return succeeds, fails
}

// probeRun simulates a script against a Vault.
type probeRun struct {
	state       vaultState
	strict      bool    // a failed command exits the script (sh -e)
	pipefail    bool    // a pipe fails if any of its commands does
	last        int     // exit code of the last command
	out         *string // output of the last command; nil if unknown
	in          *string // input of the next command
	exited      bool    // the script has exited
	unsupported bool    // the script uses an unsupported construct
	guesses     int     // one bit for each command with an unknown exit code
	guessed     int
	variable    bool // an argument contained a variable
}

func (r *probeRun) guess() int {
	r.guessed++
	bit := r.guesses & 1
	r.guesses >>= 1
	return bit
}

// list runs statements. tested means that a failure does not exit the script.
func (r *probeRun) list(all []*syntax.Stmt, tested bool) {
	for _, s := range all {
		if r.exited || r.unsupported {
			return
		}
		r.statement(s, tested)
	}
}

func (r *probeRun) statement(s *syntax.Stmt, tested bool) {
	tested = tested || s.Negated
	switch c := s.Cmd.(type) {
	case *syntax.CallExpr:
		r.last, r.out = r.call(c)
	case *syntax.Block:
		r.list(c.Stmts, tested)
		r.out = nil
	case *syntax.Subshell:
		r.list(c.Stmts, tested)
		r.exited, r.out = false, nil
	case *syntax.IfClause:
		r.either(c, tested)
		r.out = nil
	case *syntax.BinaryCmd:
		if c.Op != syntax.AndStmt && c.Op != syntax.OrStmt { // a pipe
			r.statement(c.X, true)
			left := r.last
			r.exited = false // each side runs in a subshell
			r.in = r.out
			r.statement(c.Y, true)
			r.in, r.exited = nil, false
			if r.pipefail && r.last == 0 {
				r.last = left
			}
			break
		}
		r.statement(c.X, true)
		if r.exited || (r.last == 0) != (c.Op == syntax.AndStmt) {
			tested = true // only the last command of the chain ends a strict script
			break
		}
		r.statement(c.Y, tested)
	case *syntax.TestClause:
		r.last, r.out = r.guess(), nil
	case *syntax.DeclClause: // export
		r.last, r.out = 0, nil
	default:
		r.unsupported = true
	}
	if r.exited {
		return
	}
	if s.Negated {
		r.last = exitCode(r.last != 0)
	}
	if s.Background {
		r.last = 0
	}
	r.exited = r.strict && !tested && r.last != 0
}

// either runs the matching branch of an if statement.
func (r *probeRun) either(c *syntax.IfClause, tested bool) {
	r.list(c.Cond, true)
	switch {
	case r.exited || r.unsupported:
	case len(c.Cond) == 0 || r.last == 0: // an else branch has no condition
		r.last = 0
		r.list(c.Then, tested)
	case c.Else != nil:
		r.either(c.Else, tested)
	default:
		r.last = 0
	}
}

// exitCode returns exit code 0 for true and 1 for false.
func exitCode(so bool) int {
	if so {
		return 0
	}
	return 1
}

func (r *probeRun) call(c *syntax.CallExpr) (exit int, out *string) {
	r.variable = false
	for node := range syntax.Preorder(c) {
		if p, is := node.(*syntax.ParamExp); is && p.Param.Value != "?" {
			r.variable = true
		}
	}
	config := &expand.Config{Env: expand.FuncEnviron(func(name string) string {
		if name == "?" {
			return strconv.Itoa(r.last)
		}
		return ""
	})}
	for _, a := range c.Assigns {
		if _, err := expand.Literal(config, a.Value); err != nil {
			return r.guess(), nil
		}
	}
	words, err := expand.Fields(config, c.Args...)
	switch {
	case err != nil: // command substitution
		return r.guess(), nil
	case len(words) == 0:
		return 0, nil
	}
	return r.command(words)
}
