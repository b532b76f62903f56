package shell

import (
	"path"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"
)

// Words returns the words of a command without quotes. An expansion becomes "$".
func Words(call *syntax.CallExpr) []string {
	var words []string
	for _, word := range call.Args {
		words = append(words, Text(word.Parts))
	}
	return words
}

// Text returns the parts of a word without quotes. An expansion becomes "$".
func Text(parts []syntax.WordPart) string {
	var text strings.Builder
	for _, part := range parts {
		switch part := part.(type) {
		case *syntax.Lit:
			text.WriteString(part.Value)
		case *syntax.SglQuoted:
			text.WriteString(part.Value)
		case *syntax.DblQuoted:
			text.WriteString(Text(part.Parts))
		default:
			text.WriteString("$")
		}
	}
	return text.String()
}

// IsShell reports whether a program is a shell.
func IsShell(program string) bool { return slices.Contains(shells, path.Base(program)) }

// ScriptFile returns the file that a command may run as a script: the argument of a shell without -c, or else the
// program itself.
func ScriptFile(command []string) string {
	if len(command) == 0 {
		return ""
	}
	if !IsShell(command[0]) {
		return command[0]
	}
	if name, _, inline := parseShellArgs(command[1:]); !inline {
		return name
	}
	return ""
}

// Parse parses a script. It returns nil if that fails, or if the first line names another interpreter.
func Parse(script string) *syntax.File {
	first, _, _ := strings.Cut(script, "\n")
	if interpreter, named := strings.CutPrefix(first, "#!"); named && !slices.ContainsFunc(strings.Fields(interpreter), IsShell) {
		return nil
	}
	file, err := syntax.NewParser().Parse(strings.NewReader(script), "")
	if err != nil {
		return nil
	}
	return file
}

// Source returns a part of a script as it is written, without comments.
func Source(node syntax.Node) string {
	var text strings.Builder
	_ = syntax.NewPrinter().Print(&text, node) // a Builder does not fail
	return text.String()
}

// Quote quotes text as a single shell word.
func Quote(text string) string {
	if text != "" && strings.Trim(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_./:@=,") == "" {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}
