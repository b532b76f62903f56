// Package english formats the numbers and lists in messages.
// Not intended for use outside vaultproof.
package english

import (
	"fmt"
	"strings"
)

// Plural returns one if n is 1, and otherwise many.
func Plural(n int, one, many string) string {
	if n == 1 {
		return one
	}
	return many
}

// Count formats a number with a regular noun: "1 check", "3 checks".
func Count(n int, noun string) string { return CountOf(n, noun, noun+"s") }

// CountOf formats a number with any phrase: "1 pod is", "3 pods are".
func CountOf(n int, one, many string) string { return fmt.Sprintf("%d %s", n, Plural(n, one, many)) }

// List joins words as in a sentence: "a", "a and b", "a, b and c".
func List(words []string) string {
	if len(words) < 2 {
		return strings.Join(words, "")
	}
	last := len(words) - 1
	return strings.Join(words[:last], ", ") + " and " + words[last]
}

// ListFirst names at most limit items and counts the rest: "a, b and 3 more".
func ListFirst(items []string, limit int) string {
	if len(items) <= limit {
		return strings.Join(items, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(items[:limit], ", "), len(items)-limit)
}

// JoinFirst is like ListFirst, with a separator that also precedes the count: "a; b; and 3 more".
func JoinFirst(items []string, separator string, limit int) string {
	if len(items) <= limit {
		return strings.Join(items, separator)
	}
	return fmt.Sprintf("%s%sand %d more", strings.Join(items[:limit], separator), separator, len(items)-limit)
}
