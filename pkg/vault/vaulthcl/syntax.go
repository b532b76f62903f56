package vaulthcl

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/hashicorp/hcl"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
)

// SyntaxError describes a text that does not parse. Unlike the parser's errors, it never quotes a value, which may be a
// credential.
type SyntaxError struct {
	// Line and Column are 0 if the parser reports no position.
	Line, Column int
	// Problem is the cause, without the position.
	Problem string
	// Duplicate is true if the only problem is a setting that occurs twice in a block.
	Duplicate bool
}

func (e *SyntaxError) Error() string {
	if e.Line == 0 {
		return e.Problem
	}
	return fmt.Sprintf("at %d:%d, %s", e.Line, e.Column, e.Problem)
}

// CheckSyntax parses a text as the newest Vault does, which rejects a duplicate setting. It returns nil if the text is
// valid.
func CheckSyntax(text string) *SyntaxError {
	err := Read(text, ignore)
	if err == nil {
		if _, err := hcl.Parse(text); err != nil { // Read has shown that the parser does not panic
			return syntaxError(err)
		}
		return nil
	}
	if syntax, ok := errors.AsType[*SyntaxError](err); ok {
		return syntax
	}
	return &SyntaxError{Problem: err.Error()}
}

var (
	duplicateMessage = regexp.MustCompile(`^The argument (".*") at (\d+):(\d+) was already set\. Each argument can only be defined once$`)
	positionPrefix   = regexp.MustCompile(`^(?:At |Expected object(?: value)?, got unknown token: )?(\d+):(\d+)`)
	// quotedInput matches the parts of the parser's messages that quote its input.
	quotedInput = regexp.MustCompile(`(?i)(unknown token: \d+:\d+ [A-Z]+ ).+|(key ').*(' expected start of object)|(unquote ).*( err: )`)
)

// problems maps parts of the parser's messages to descriptions. The first match applies.
var problems = []struct{ part, problem string }{
	{"unknown token", "a value is missing, or a string is not in quotes"},
	{"expected closing rbrace", "a closing brace is missing"},
	{"expected start of object", "a name is followed by neither = nor {"},
	{"literal not terminated", "a closing quote is missing"},
	{"comment not terminated", "a comment is not closed"},
	{"heredoc", "a heredoc is invalid or not closed"},
	{"illegal char escape", "a string has an invalid escape sequence"},
	{"illegal char", "a character is not allowed outside quotes"},
	{"parsing list", "a list has an invalid item, or lacks a comma or its closing bracket"},
}

// syntaxError converts an error of the parser.
func syntaxError(err error) *SyntaxError {
	message, e := err.Error(), &SyntaxError{Problem: "the syntax is invalid"}
	at := positionPrefix.FindStringSubmatch(message)
	for _, known := range problems {
		if strings.Contains(strings.ToLower(message), known.part) {
			e.Problem = known.problem
			break
		}
	}
	if m := duplicateMessage.FindStringSubmatch(message); m != nil {
		e.Problem, e.Duplicate, at = bounded.Sentence(errors.New(bounded.Redact(m[1])))+" is set twice", true, m[1:]
	}
	if at != nil {
		e.Line, _ = strconv.Atoi(at[1])
		e.Column, _ = strconv.Atoi(at[2])
	}
	return e
}

// RedactLog removes the configuration's text from the parser errors in a log of Vault, which uses the same parser.
func RedactLog(log string) string { return quotedInput.ReplaceAllString(log, "$1$2$4[redacted]$3$5") }
