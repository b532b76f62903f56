package cli

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	shellBlock = regexp.MustCompile("(?ms)^```sh\n.*?^```")
	// documentedCall matches the arguments of a call, up to a comment, a redirection or a pipe.
	documentedCall = regexp.MustCompile(`(?m)^(?:bin/)?vaultproof ([^#>|\n]+)`)
	// shellWord keeps quoted words together.
	shellWord = regexp.MustCompile(`(?:"[^"]*"|\S)+`)
)

// TestManualHasValidCommands parses the commands in the handwritten pages about testing a Vault.
func TestManualHasValidCommands(t *testing.T) {
	pages, err := filepath.Glob("../../docs/*.md")
	if err != nil {
		t.Fatal(err)
	}
	pages = slices.DeleteFunc(pages, func(page string) bool { return page == referenceFile })
	calls := 0
	for _, page := range append(pages, "../../FAILOVER.md", "../../UPGRADE.md", "../../../README.md") {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, block := range shellBlock.FindAllString(string(text), -1) {
			for _, call := range documentedCall.FindAllStringSubmatch(strings.ReplaceAll(block, "\\\n", " "), -1) {
				calls++
				if _, _, err := dispatch(shellWord.FindAllString(call[1], -1)); err != nil {
					t.Errorf("%s: %s: %v", page, call[0], err)
				}
			}
		}
	}
	if calls == 0 {
		t.Error("the pages contain no command")
	}
}
