package suites

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/run"
)

// inManual returns the first group of every match of an expression in a page of the manual.
func inManual(t *testing.T, page, expression string) (found []string) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("docs", page))
	if err != nil {
		t.Fatal(err)
	}
	for _, match := range regexp.MustCompile(expression).FindAllStringSubmatch(string(text), -1) {
		found = append(found, match[1])
	}
	if len(found) == 0 {
		t.Fatalf("nothing in suites/docs/%s matches %s", page, expression)
	}
	return found
}

func TestManualHasValidExampleFiles(t *testing.T) {
	example := func(page, name string) string {
		path := filepath.Join(t.TempDir(), name)
		content := inManual(t, page, "(?s)```yaml\n(# "+regexp.QuoteMeta(name)+"\n.*?)```")[0]
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	if _, err := target.LoadFile(example("configuration.md", "target.yaml")); err != nil {
		t.Error(err)
	}
	if _, err := run.LoadBudgets(example("configuration.md", "budgets.yaml")); err != nil {
		t.Error(err)
	}
	if _, err := run.Selected(conformance.Options{Profiles: example("profiles.md", "profiles.yaml"), Profile: "mine"}); err != nil {
		t.Error(err)
	}
	var ids []string
	for _, c := range conformance.Checks() {
		ids = append(ids, c.ID)
	}
	if _, err := report.LoadAccepted(example("findings.md", "accepted.yaml"), ids, "see suites/CHECKS.md"); err != nil {
		t.Error(err)
	}
}
