package cli

import (
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"

	. "github.com/onsi/gomega"
)

// Without these flags, a suggested command would delete from the default namespace or the current context.
func TestSuggestedDeletionsSelectTheirTarget(t *testing.T) {
	g, tree, found := NewWithT(t), os.DirFS("../../.."), 0
	suggestion := regexp.MustCompile("(?m)^[^/\n]*\".*?`(vaultproof remove|kubectl[^`\n]* delete)[^`\n]*`")
	for _, dir := range []string{"bootstrap", "deploy", "fixtures", "pkg", "suites"} {
		g.Expect(fs.WalkDir(tree, dir, func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			source, err := fs.ReadFile(tree, path)
			for _, line := range suggestion.FindAllString(string(source), -1) {
				found++
				g.Expect(line).To(MatchRegexp(" --(context|kubeconfig) "), path)
				g.Expect(line).To(MatchRegexp(" -n | delete namespace "), path)
			}
			return err
		})).To(Succeed())
	}
	g.Expect(found).To(BeNumerically(">=", 4))
}
