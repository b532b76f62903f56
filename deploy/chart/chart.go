// Package chart holds the hardened values for HashiCorp's Helm chart, so that remediation texts can point to them.
// Not intended for use outside vaultproof.
package chart

import (
	_ "embed"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

var (
	//go:embed values.yaml
	values string
	//go:embed objects.yaml
	objects string
)

// marker matches a comment that starts with the IDs of the checks that require the next setting.
var marker = regexp.MustCompile(`^\s*# ((?:[A-Z]+-\d\d(?:, )?)+):`)

// Hint returns a sentence that names the line with the setting for a check; empty if there is none.
func Hint(checkID string) string {
	for _, file := range []struct{ name, text string }{{"values.yaml", values}, {"objects.yaml", objects}} {
		for i, line := range strings.Split(file.text, "\n") {
			if match := marker.FindStringSubmatch(line); match != nil && slices.Contains(strings.Split(match[1], ", "), checkID) {
				return fmt.Sprintf("For HashiCorp's chart, see deploy/chart/%s:%d in the vaultproof repository.", file.name, i+1)
			}
		}
	}
	return ""
}
