package storedkeys

import (
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"

	"github.com/vaultproof/vaultproof/pkg/base/shell"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
)

var (
	// initCall matches a command that prints new unseal keys or recovery keys, and a root token.
	initCall = regexp.MustCompile(`\b(vault|bao) operator init\b|^(curl|wget) .*/v1/sys/init\b.*(_shares| -d @| --data\S* @)|^(curl|wget) .*(_shares| -d @| --data\S* @).*/v1/sys/init\b`)
	// harmlessInit matches the flags with which it prints no secret. Encrypted keys are useless without an encrypted token.
	harmlessInit = regexp.MustCompile(` --?(status|h|help|output-curl-string|output-policy)\b|root.token.pgp.key|^(curl|wget) .* (-o|--output|-O) ?[^- ]`)
	// selectsSecret matches a filter of jq, grep or awk that keeps a key or the token.
	selectsSecret = regexp.MustCompile(`(?i)(^| )\.( |$)|keys(_b64|_hex|_base64)?\b|(unseal|recovery) key|root.?token`)
	containerLog  = regexp.MustCompile(`^/dev/(stdout|stderr|fd/[12])$|^/proc/(1|self)/fd/[12]$`)
	traceFlag     = regexp.MustCompile(`^-[a-z]*x[a-z]*$`)
)

// MayInitialize reports whether a text is worth passing to [FollowKeys] as a script.
func MayInitialize(text string) bool {
	return strings.Contains(text, "operator init") || strings.Contains(text, "/sys/init")
}

// FollowKeys follows the result of initializing Vault through the pipes, variables, files and functions of a command,
// whose container mounts scripts. It returns whether the command prints it, and the files in which it remains.
func FollowKeys(command []string, scripts []podspec.File) (printed bool, files []string) {
	f := flow{scripts: scripts, variables: map[string]bool{}, files: map[string]bool{}, functions: map[string]*syntax.Stmt{}, budget: 10_000}
	printed = f.program(command, false) || f.logged
	maps.DeleteFunc(f.files, func(_ string, secret bool) bool { return !secret })
	for _, name := range slices.Sorted(maps.Keys(f.files)) {
		files = append(files, strings.NewReplacer(f.paths...).Replace(name))
	}
	return printed, files
}

// flow tracks where the secrets are. Its methods report whether standard output has them, given whether standard input does.
type flow struct {
	scripts          []podspec.File
	variables, files map[string]bool
	functions        map[string]*syntax.Stmt
	// paths has pairs of a variable and the text that the script assigns to it.
	paths []string
	// tracing means that the shell logs each command, and logged that a secret bypassed standard output.
	tracing, logged bool
	// budget ends the recursion of functions and scripts.
	budget int
}

func (f *flow) list(statements []*syntax.Stmt, in bool) (out bool) {
	for _, s := range statements {
		out = f.statement(s, in) || out
	}
	return out
}

func (f *flow) statement(s *syntax.Stmt, in bool) bool {
	f.budget--
	if f.budget < 0 {
		return false
	}
	for _, r := range s.Redirs {
		in = in || r.Op == syntax.RdrIn && f.files[source(r.Word)] || r.Op == syntax.WordHdoc && f.word(r.Word) || f.word(r.Hdoc)
	}
	out := f.command(s.Cmd, in)
	for _, r := range s.Redirs {
		switch to := shell.Text(r.Word.Parts); {
		case !out || r.N != nil && r.N.Value != "1":
		case r.Op == syntax.DplOut:
			f.logged, out = f.logged || to == "2", to == "1"
		case slices.Contains([]syntax.RedirOperator{syntax.RdrOut, syntax.AppOut, syntax.RdrAll, syntax.AppAll}, r.Op):
			f.logged, f.files[source(r.Word)], out = f.logged || containerLog.MatchString(to), to != "/dev/null", false
		}
	}
	return out
}

func (f *flow) command(command syntax.Command, in bool) (out bool) {
	switch c := command.(type) {
	case *syntax.CallExpr:
		return f.call(c, in)
	case *syntax.DeclClause:
		f.assign(c.Args)
	case *syntax.FuncDecl:
		if c.Name != nil {
			f.functions[c.Name.Value] = c.Body
		}
	case *syntax.BinaryCmd:
		out = f.statement(c.X, in)
		if c.Op == syntax.Pipe || c.Op == syntax.PipeAll {
			return f.statement(c.Y, out)
		}
		return f.statement(c.Y, in) || out
	case nil:
	default: // a compound command may run any of its statements
		syntax.Walk(c, func(node syntax.Node) bool {
			s, isStatement := node.(*syntax.Stmt)
			if isStatement {
				out = f.statement(s, in) || out
			}
			_, isWord := node.(*syntax.Word)
			return !isStatement && !isWord
		})
	}
	return out
}

func (f *flow) assign(all []*syntax.Assign) {
	for _, a := range all {
		if a.Name != nil && a.Value != nil {
			secret := f.word(a.Value)
			f.paths = slices.Insert(f.paths, 0, "$"+a.Name.Value, source(a.Value))
			f.variables[a.Name.Value], f.logged = secret, f.logged || secret && f.tracing
		}
	}
}

// word reports whether a word expands to a secret.
func (f *flow) word(word *syntax.Word) (secret bool) {
	if word == nil {
		return false
	}
	syntax.Walk(word, func(node syntax.Node) bool {
		switch n := node.(type) {
		case *syntax.ParamExp:
			secret = secret || n.Param != nil && f.variables[n.Param.Value] && !n.Length && n.Slice == nil && (n.Exp == nil || n.Exp.Op != syntax.AlternateUnsetOrNull)
		case *syntax.CmdSubst:
			secret = f.list(n.Stmts, false) || secret
		default:
			return true
		}
		return false
	})
	return secret
}

func (f *flow) call(c *syntax.CallExpr, in bool) bool {
	if f.assign(c.Assigns); len(c.Args) == 0 {
		return false
	}
	words, inArguments := shell.Words(c), false
	for _, word := range c.Args[1:] {
		inArguments = f.word(word) || inArguments
	}
	f.logged = f.logged || inArguments && f.tracing
	reads := in || slices.ContainsFunc(c.Args[1:], func(w *syntax.Word) bool { return f.files[source(w)] })
	arguments := strings.Join(words[1:], " ")
	switch name := path.Base(words[0]); name {
	case "set":
		f.tracing = slices.ContainsFunc(words, traceFlag.MatchString) || f.tracing && !slices.Contains(words, "+x")
	case "echo", "printf":
		return inArguments
	case "tee":
		for _, w := range c.Args[1:] {
			f.files[source(w)] = in && !strings.HasPrefix(source(w), "-")
		}
		return in
	case "cp", "mv":
		f.files[source(c.Args[len(c.Args)-1])] = reads
	case "rm", "shred":
		for _, w := range c.Args[1:] {
			delete(f.files, source(w))
		}
	case "cat", "base64", "tr", "cut", "head", "tail":
		return reads
	case "awk", "sed":
		return reads && (selectsSecret.MatchString(arguments) || in && name == "awk")
	case "jq", "yq", "grep":
		quiet := slices.ContainsFunc(words, func(w string) bool {
			return name == "grep" && strings.HasPrefix(w, "-") && strings.ContainsAny(w, "qclv")
		})
		return reads && (arguments == "" || selectsSecret.MatchString(arguments)) && !quiet && !strings.Contains(arguments, "length") && !strings.Contains(arguments, "del(")
	default:
		if body := f.functions[name]; body != nil {
			f.variables["1"], f.variables["@"], f.variables["*"] = len(c.Args) > 1 && f.word(c.Args[1]), inArguments, inArguments
			return f.statement(body, in)
		}
		return f.program(words, in)
	}
	return false
}

// program evaluates a command that is no builtin: a shell, a mounted script, or Vault itself.
func (f *flow) program(words []string, in bool) bool {
	if len(words) > 0 && words[0] == "exec" {
		words = words[1:]
	}
	if i := slices.Index(words, "--"); i >= 0 { // as after kubectl exec
		words = words[i+1:]
	}
	if len(words) == 0 {
		return false
	}
	var file *syntax.File
	if i := slices.IndexFunc(f.scripts, func(s podspec.File) bool { return s.Path == shell.ScriptFile(words) }); i >= 0 {
		file = shell.Parse(string(f.scripts[i].Data))
	} else if shell.IsShell(words[0]) {
		file, _ = shell.Read(words)
	} else {
		text := strings.Join(words, " ")
		return initCall.MatchString(text) && !harmlessInit.MatchString(text)
	}
	f.tracing = f.tracing || shell.IsShell(words[0]) && slices.ContainsFunc(words, traceFlag.MatchString)
	return file != nil && f.list(file.Stmts, in)
}

// source returns a word as it is written, without quotes and braces, to recognize the name of a file.
func source(word *syntax.Word) string {
	return strings.NewReplacer(`"`, "", "'", "", "{", "", "}", "").Replace(shell.Source(word))
}
