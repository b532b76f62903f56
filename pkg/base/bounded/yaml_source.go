package bounded

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// mostWarnings limits the warnings about one file.
const mostWarnings = 100

// Source is a parsed YAML file. It locates fields for messages. A field is addressed by its path, such as
// "tls.caFile", "ingress[1].host" or, in a file that is a list, "[0].owner".
type Source struct {
	name     string
	text     []string
	lines    map[string]int
	blank    map[string]bool // the fields that have a key but no value
	warnings []string
	// secondDocument is the first line of the second document, or 0 if there is only one.
	secondDocument int
}

// Line returns the line of a field, or of its closest parent if the field is not set. It returns 0 if there is none.
func (s *Source) Line(field string) int {
	for s.lines[field] == 0 && field != "" {
		field = field[:max(0, strings.LastIndexAny(field, ".["))]
	}
	return s.lines[field]
}

// Blank reports whether a field has a key but no value, as a template with an unset variable leaves it.
func (s *Source) Blank(field string) bool { return s.blank[field] }

// CheckSelectors rejects an ambiguous use of the fields that select a Vault, which could direct a command at another one.
func (s *Source) CheckSelectors(fields ...string) error {
	for _, field := range fields {
		switch {
		case s.Blank(field):
			return s.Errorf(field, "%s has no value: set it, or remove the line", field)
		case s.secondDocument > 0 && s.lines[field] >= s.secondDocument:
			return s.Errorf(field, "%s is in a second YAML document, which may describe another Vault: "+
				"remove the --- line, or use one file for each Vault", field)
		}
	}
	return nil
}

// Errorf returns an error that starts with the file and the line of a field. The message should name the field.
func (s *Source) Errorf(field, format string, args ...any) error {
	return s.errorAt(s.Line(field), format, args...)
}

// Warnf records a warning in the form of [Source.Errorf].
func (s *Source) Warnf(field, format string, args ...any) { s.warnAt(s.Line(field), format, args...) }

func (s *Source) errorAt(line int, format string, args ...any) error {
	message := s.message(line, format, args...)
	if hint := lookalike(s.line(line)); hint != "" && !strings.Contains(message, hint) {
		message += "; " + hint
	}
	return errors.New(message)
}

func (s *Source) warnAt(line int, format string, args ...any) {
	switch {
	case len(s.warnings) == mostWarnings:
		s.warnings = append(s.warnings, s.message(line, "too many warnings: the rest are not shown"))
	case len(s.warnings) < mostWarnings:
		if warning := s.message(line, format, args...); !slices.Contains(s.warnings, warning) {
			s.warnings = append(s.warnings, warning)
		}
	}
}

func (s *Source) message(line int, format string, args ...any) string {
	text := Sentence(errors.New(Redact(fmt.Sprintf(format, args...))))
	if line == 0 {
		return s.name + ": " + text
	}
	return fmt.Sprintf("%s: line %d: %s", s.name, line, text)
}

// line returns the text of a line; empty if the file has no such line.
func (s *Source) line(number int) string {
	if number < 1 || number > len(s.text) {
		return ""
	}
	return s.text[number-1]
}
