// Package testaccepted edits a file of accepted findings as a user does.
package testaccepted

import (
	"os"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// Review replaces the generated owners and reasons in a file that --write-accepted wrote, and returns its path.
func Review(t testing.TB, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	testutil.Must(t, err)
	edits := strings.NewReplacer(`owner: "unassigned"`, `owner: "platform"`, `reason: "existing finding: `, `reason: "planned: `)
	return testutil.WriteFile(t, path, edits.Replace(string(text)))
}
