package bounded

import (
	"errors"
	"fmt"
	"regexp"
	"sort"
	"strings"

	"go.yaml.in/yaml/v4"
)

var (
	// parserPrefix starts the parser's messages. Its line is often that of the enclosing block.
	parserPrefix = regexp.MustCompile(`^yaml: (line \d+: )?`)
	// reservedStart matches a value that starts with a character that YAML reserves.
	reservedStart = regexp.MustCompile("(?:^\\s*(?:- +)?|: +|[\\[,] *)([@`%*!&])")
	// colonInValue matches an unquoted value that contains a colon and a space.
	colonInValue = regexp.MustCompile(`^[^:#]+: +[^"'\[{#][^#]*:( |$)`)
	// colonWithoutSpace matches a key that is not separated from its value.
	colonWithoutSpace = regexp.MustCompile(`^\s*(- +)?[\w-]+:[^\s/]`)
	// assignment matches the syntax of HCL, TOML and shells.
	assignment = regexp.MustCompile(`^\s*(- +)?[\w-]+ *=`)
)

// quotesValue matches the messages of the YAML libraries that quote their input. An unknown anchor may be an unquoted
// password that starts with *.
var quotesValue = regexp.MustCompile(`(?s)(unknown anchor|cannot decode|cannot construct|cannot use|invalid map key|unsupported map key).*`)

// WithoutYAMLValues removes the quoted input from an error of a YAML library.
func WithoutYAMLValues(err error) error {
	if !quotesValue.MatchString(err.Error()) {
		return err
	}
	return errors.New(quotesValue.ReplaceAllString(err.Error(), "$1 [redacted]"))
}

// syntaxError explains an error of the parser, whose messages rarely name the cause.
func (s *Source) syntaxError(err error) error {
	problem := parserPrefix.ReplaceAllString(err.Error(), "")
	failsWith := func(lines int) bool {
		decoder := yaml.NewDecoder(strings.NewReader(strings.Join(s.text[:lines], "\n") + "\n"))
		for {
			if err := decoder.Decode(&yaml.Node{}); err != nil {
				return parserPrefix.ReplaceAllString(err.Error(), "") == problem
			}
		}
	}
	// The error is in the last line of the shortest prefix that has it. The cause may be one line earlier.
	line := 1 + sort.Search(len(s.text)-1, func(i int) bool { return failsWith(i + 1) })
	for _, at := range []int{line, line - 1} {
		if cause := syntaxCause(s.line(at), at == line); cause != "" {
			return s.errorAt(at, "invalid YAML: %s", cause)
		}
	}
	return s.errorAt(line, "invalid YAML (%s): check the indentation, quotes and brackets of this line and the one before it", WithoutYAMLValues(errors.New(problem)))
}

// syntaxCause names a common mistake in a line; empty if it finds none. Values are only inspected in the line
// that failed, because the patterns for them also match valid YAML.
func syntaxCause(line string, failed bool) string {
	content := strings.TrimLeft(line, " \t")
	reserved := reservedStart.FindStringSubmatch(line)
	switch {
	case strings.Contains(line[:len(line)-len(content)], "\t"), strings.HasPrefix(content, "-\t"):
		return "the line is indented with a tab: use spaces"
	case strings.HasPrefix(content, "#"):
		return ""
	case strings.HasPrefix(content, "```"), strings.HasPrefix(content, "~~~"):
		return "the line is a Markdown code fence: remove it"
	case lookalike(line) != "":
		return lookalike(line)
	case colonWithoutSpace.MatchString(line):
		return "the colon must be followed by a space"
	case assignment.MatchString(line):
		return `write "name: value", not "name = value"`
	case !failed:
		return ""
	case colonInValue.MatchString(line):
		return "the value contains a colon: put it in quotes"
	case reserved != nil:
		return fmt.Sprintf("a value starts with %s: put it in quotes", reserved[1])
	case strings.Contains(line, `\`) && strings.Contains(line, `"`):
		return "a backslash in double quotes starts an escape sequence: use single quotes"
	}
	return ""
}

// lookalike names a character that is easily mistaken for YAML syntax, or that an editor does not show.
func lookalike(line string) string {
	line, _, _ = strings.Cut(line, " #")
	for i, r := range line {
		startsValue := i == 0 || strings.ContainsAny(line[i-1:i], " [")
		switch {
		case r == '\u00a0':
			return "the line contains a no-break space (U+00A0): replace it with a regular space"
		case invisible(r), r < ' ' && r != '\t':
			return fmt.Sprintf("the line contains the invisible character %U: remove it", r)
		case strings.ContainsRune("“‘„", r) && startsValue:
			return fmt.Sprintf("the line contains the typographic quote %c: use straight quotes", r)
		case strings.ContainsRune("–—•", r) && strings.TrimSpace(line[:i]) == "":
			return fmt.Sprintf("the line starts with %c: start a list item with a hyphen (-)", r)
		}
	}
	return ""
}
