package conformance

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/deploy"
)

// chartMarker matches a comment that starts with the IDs of the checks that require the next setting.
var chartMarker = regexp.MustCompile(`^\s*# ((?:[A-Z]+-\d\d(?:, )?)+):`)

// chartHint returns a sentence that names the line of the hardened chart values that a check requires. It is empty
// for a check without such a setting.
func chartHint(checkID string) string {
	for _, name := range []string{"chart/values.yaml", "chart/objects.yaml"} {
		text, _ := deploy.FS.ReadFile(name) // the build fails if an embedded file is missing
		for i, line := range strings.Split(string(text), "\n") {
			if match := chartMarker.FindStringSubmatch(line); match != nil && slices.Contains(strings.Split(match[1], ", "), checkID) {
				return fmt.Sprintf("For HashiCorp's chart, see deploy/%s:%d in the vaultproof repository.", name, i+1)
			}
		}
	}
	return ""
}
