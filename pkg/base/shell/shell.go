// Package shell parses a container's command as a shell would.
// Not intended for use outside vaultproof.
package shell

import (
	"path"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"
)

var shells = []string{"ash", "bash", "dash", "ksh", "sh"}

// Read parses the script that a command passes to a shell with -c, or else the command itself. strict is true for
// sh -e. file is nil if the script cannot be parsed or is in a separate file.
func Read(command []string) (file *syntax.File, strict bool) {
	if len(command) > 1 && path.Base(command[0]) == "busybox" {
		command = command[1:]
	}
	var text string
	if len(command) > 0 && slices.Contains(shells, path.Base(command[0])) {
		var given bool
		text, strict, given = parseShellArgs(command[1:])
		if !given {
			return nil, false
		}
	} else {
		var words []string
		for _, word := range command {
			quoted, err := syntax.Quote(word, syntax.LangBash)
			if err != nil {
				return nil, false
			}
			words = append(words, quoted)
		}
		text = strings.Join(words, " ")
	}
	file, err := syntax.NewParser().Parse(strings.NewReader(text), "")
	if err != nil {
		return nil, false
	}
	return file, strict
}

// parseShellArgs returns the script after -c, and whether -e is set.
func parseShellArgs(args []string) (text string, strict, given bool) {
	for i := 0; i < len(args); i++ {
		options, isOption := strings.CutPrefix(args[i], "-")
		if !isOption {
			return args[i], strict, given
		}
		strict, given = strict || strings.Contains(options, "e"), given || strings.Contains(options, "c")
		if strings.HasSuffix(options, "o") { // its value is the next word
			i++
		}
	}
	return "", strict, false
}
