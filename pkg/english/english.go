// Package english makes the words of a message agree with a number.
// Not intended for use outside vaultproof.
package english

import "fmt"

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
