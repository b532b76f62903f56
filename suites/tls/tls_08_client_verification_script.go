package tls

import (
	"errors"
	"maps"
	"slices"

	"mvdan.cc/sh/v3/expand"
	"mvdan.cc/sh/v3/syntax"

	"github.com/vaultproof/vaultproof/pkg/base/shell"
)

// script is a container command, parsed as a shell script.
type script struct {
	file *syntax.File
	// strict means that the script exits when a command fails (sh -e).
	strict bool
	env    environment
}

// readScript parses a command. It returns nil if that is not possible, for example if the script is in a file.
func readScript(command []string, env environment) *script {
	s := &script{env: env}
	s.file, s.strict = shell.Read(command)
	if s.file == nil {
		return nil
	}
	set := s.assigned()
	s.env = s.env.with(set)
	return s
}

// assigned returns the variables that the script sets for all of its commands.
func (s *script) assigned() map[string]string {
	set := map[string]string{}
	for node := range syntax.Preorder(s.file) {
		switch n := node.(type) {
		case *syntax.CallExpr:
			if len(n.Args) == 0 {
				maps.Copy(set, s.values(n.Assigns))
			}
		case *syntax.DeclClause:
			maps.Copy(set, s.values(n.Args))
		}
	}
	return set
}

// values evaluates assignments. It omits unknown values, and records those of connection variables as hidden.
func (s *script) values(all []*syntax.Assign) map[string]string {
	set := map[string]string{}
	for _, a := range all {
		if a.Name == nil || a.Naked {
			continue
		}
		value, err := expand.Literal(s.config(), a.Value)
		if err != nil && isConnectionVariable(a.Name.Value) {
			s.env.hidden = append(slices.Clone(s.env.hidden), a.Name.Value+" is computed by a script")
		}
		if err == nil {
			set[a.Name.Value] = value
		}
	}
	return set
}

// config expands words with the known variables, and fails on anything else.
func (s *script) config() *expand.Config {
	return &expand.Config{
		Env: expand.FuncEnviron(func(name string) string { return s.env.values[name] }), NoUnset: true,
		ProcSubst: func(*syntax.ProcSubst) (string, error) { return "", errors.New("the value is only known at run time") },
	}
}

// call evaluates a simple command.
func (s *script) call(n *syntax.CallExpr) call {
	set := s.values(n.Assigns)
	c := call{env: s.env.with(set)}
	for _, word := range n.Args {
		fields, err := expand.Fields(s.config(), word)
		if err != nil {
			// Keep the literal prefix, which still identifies an address.
			fields = []string{beginningOf(word.Parts)}
			if fields[0] == "" || fields[0][0] == '-' {
				c.open = true
				continue
			}
		}
		c.words = append(c.words, fields...)
	}
	return c
}

// beginningOf returns the leading literal part of a word.
func beginningOf(parts []syntax.WordPart) string {
	if len(parts) == 0 {
		return ""
	}
	switch p := parts[0].(type) {
	case *syntax.Lit:
		return p.Value
	case *syntax.SglQuoted:
		return p.Value
	case *syntax.DblQuoted:
		return beginningOf(p.Parts)
	}
	return ""
}

// calls returns all simple commands in the script, at any depth.
func (s *script) calls() (all []call) {
	for node := range syntax.Preorder(s.file) {
		if n, ok := node.(*syntax.CallExpr); ok && len(n.Args) > 0 {
			all = append(all, s.call(n))
		}
	}
	return all
}

// trust returns verifies if an invalid certificate must make the script fail, and skips if a client in the script
// accepts any certificate or uses plain HTTP.
func (s *script) trust() trust {
	if s.fails(s.file.Stmts) {
		return verifies
	}
	if slices.ContainsFunc(s.calls(), func(c call) bool { return c.trust() == skips || c.trust() == plain }) {
		return skips
	}
	return unclear
}

// fails reports whether a sequence of statements must fail when a client rejects the certificate. That requires the
// last statement to fail or, under sh -e, any simple command.
func (s *script) fails(statements []*syntax.Stmt) bool {
	for i, statement := range statements {
		_, simple := statement.Cmd.(*syntax.CallExpr)
		if (i == len(statements)-1 || s.strict && simple) && s.failsBy(statement) {
			return true
		}
	}
	return false
}

func (s *script) failsBy(statement *syntax.Stmt) bool {
	if statement.Negated || statement.Background {
		return false
	}
	switch c := statement.Cmd.(type) {
	case *syntax.CallExpr:
		return s.call(c).trust() == verifies
	case *syntax.Block:
		return s.fails(c.Stmts)
	case *syntax.Subshell:
		return s.fails(c.Stmts)
	case *syntax.BinaryCmd:
		x, y := s.failsBy(c.X), s.failsBy(c.Y)
		switch c.Op {
		case syntax.AndStmt:
			return x || y
		case syntax.OrStmt:
			return x && (y || s.isFailure(c.Y))
		case syntax.Pipe:
			return y || x && s.isFilter(c.Y)
		}
	}
	return false
}

// isFailure reports whether a statement does nothing but fail.
func (s *script) isFailure(statement *syntax.Stmt) bool {
	words := s.words(statement)
	return slices.Equal(words, []string{"false"}) || len(words) == 2 && words[0] == "exit" && words[1] != "0"
}

// isFilter reports whether a statement searches its input and fails if there is no match.
func (s *script) isFilter(statement *syntax.Stmt) bool {
	words := s.words(statement)
	return len(words) > 1 && slices.Contains([]string{"egrep", "fgrep", "grep"}, words[0])
}

// words returns the words of a simple command that is not negated, and nil for any other statement.
func (s *script) words(statement *syntax.Stmt) []string {
	if c, ok := statement.Cmd.(*syntax.CallExpr); ok && !statement.Negated {
		return s.call(c).words
	}
	return nil
}
