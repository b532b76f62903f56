package vaulthcl

import (
	"fmt"
	"strings"

	"github.com/hashicorp/hcl/hcl/scanner"
	hcltoken "github.com/hashicorp/hcl/hcl/token"
	jsonscanner "github.com/hashicorp/hcl/json/scanner"
	jsontoken "github.com/hashicorp/hcl/json/token"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
)

const (
	// largest is the size limit of a text, in bytes. Neither Vault's Raft storage nor a ConfigMap accepts more.
	largest = 1 << 20
	// deepest limits the nesting of blocks and lists. Vault's own formats use at most seven levels. The parser is
	// recursive, so deeper input could crash the process with a stack overflow.
	deepest = 64
)

// CheckSize returns an error if a text is too large or too deeply nested to parse.
func CheckSize(text string) error {
	if len(text) > largest {
		return fmt.Errorf("it has more than %s, the limit of Vault's storage: split it into several parts", bounded.Size(largest))
	}
	if strings.Count(text, "{")+strings.Count(text, "[") <= deepest {
		return nil
	}
	next := hclSteps(text)
	if IsJSON(text) {
		next = jsonSteps(text)
	}
	depth := 0
	for step, more := next(); more; step, more = next() {
		depth += step
		if depth > deepest {
			return fmt.Errorf("more than %d blocks or lists are nested: check for missing closing brackets", deepest)
		}
	}
	return nil
}

// IsJSON reports whether the parser, and therefore Vault, treats a text as JSON.
func IsJSON(text string) bool { return strings.HasPrefix(strings.TrimSpace(text), "{") }

// hclSteps returns an iterator over the change in nesting depth (1, -1 or 0) of each token.
func hclSteps(text string) func() (step int, more bool) {
	tokens := scanner.New([]byte(text))
	tokens.Error = func(hcltoken.Pos, string) {} // the parser reports the same errors
	return func() (int, bool) {
		switch tokens.Scan().Type {
		case hcltoken.LBRACE, hcltoken.LBRACK:
			return 1, true
		case hcltoken.RBRACE, hcltoken.RBRACK:
			return -1, true
		case hcltoken.EOF:
			return 0, false
		}
		return 0, true
	}
}

// jsonSteps is hclSteps for JSON.
func jsonSteps(text string) func() (step int, more bool) {
	tokens := jsonscanner.New([]byte(text))
	tokens.Error = func(jsontoken.Pos, string) {}
	return func() (int, bool) {
		switch tokens.Scan().Type {
		case jsontoken.LBRACE, jsontoken.LBRACK:
			return 1, true
		case jsontoken.RBRACE, jsontoken.RBRACK:
			return -1, true
		case jsontoken.EOF:
			return 0, false
		}
		return 0, true
	}
}
