package manual

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	. "github.com/onsi/gomega"
	"mvdan.cc/sh/v3/syntax"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

const root = "../../../.."

// section is the text of a page from a heading to the next one.
type section struct{ page, heading string }

var (
	auditPage       = section{"docs/audit.md", "Audit a production Vault"}
	failoverPage    = section{"FAILOVER.md", "Test failover"}
	unsealingPage   = section{"FAILOVER.md", "Manual unsealing"}
	nightlyPage     = section{"docs/ci.md", "Test your Vault nightly"}
	gatePage        = section{"UPGRADE.md", "Gate an upgrade"}
	pullRequestPage = section{"UPGRADE.md", "Gate a pull request"}
	upgradePage     = section{"docs/upgrade-run.md", "Upgrade under load"}
	rollbackPage    = section{"docs/upgrade-run.md", "Roll back"}
)

// installation is how each page begins.
var installation = []string{"git clone REPOSITORY vaultproof", "make -C vaultproof install"}

var blockOrHeading = regexp.MustCompile("(?ms)^ *```(\\w*)\n(.*?)^ *```|^#+ ([^\n]+)")

// commands returns what the reader types. A YAML block becomes the command that writes the file in its first comment.
func (s section) commands(t *testing.T) (all []string) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root, "suites", s.page))
	testutil.Must(t, err)
	inSection := false
	for _, match := range blockOrHeading.FindAllStringSubmatch(string(text), -1) {
		language, code, heading := match[1], match[2], match[3]
		switch {
		case heading != "":
			inSection = heading == s.heading
		case inSection && language == "yaml":
			all = append(all, "cat > "+strings.Fields(code)[1]+" <<'EOF'\n"+code+"EOF")
		case inSection && language == "sh":
			for _, statement := range parse(t, code).Stmts {
				all = append(all, code[statement.Pos().Offset():statement.End().Offset()])
			}
		}
	}
	NewWithT(t).Expect(all).NotTo(BeEmpty(), "%s has no commands below the heading %q", s.page, s.heading)
	return all
}

// steps returns the commands other than the installation.
func (s section) steps(t *testing.T) []string {
	return slices.DeleteFunc(s.commands(t), func(command string) bool { return slices.Contains(installation, command) })
}

// unsealingSteps replaces the last two commands of the failover page, as its section on manual unsealing says.
func unsealingSteps(t *testing.T) []string {
	steps := failoverPage.steps(t)
	return slices.Concat(steps[:len(steps)-2], unsealingPage.steps(t))
}

func parse(t *testing.T, script string) *syntax.File {
	file, err := syntax.NewParser().Parse(strings.NewReader(script), "")
	testutil.Must(t, err)
	return file
}

// count treats a pipeline as one command, and the parts of a list or a command substitution as separate ones.
func count(t *testing.T, commands ...string) (n int) {
	syntax.Walk(parse(t, strings.Join(commands, "\n")), func(node syntax.Node) bool {
		switch node := node.(type) {
		case *syntax.CallExpr:
			n++
		case *syntax.BinaryCmd:
			if node.Op == syntax.Pipe {
				n--
			}
		}
		return true
	})
	return n
}

func TestJoiningCommandsDoesNotReduceTheirCount(t *testing.T) {
	NewWithT(t).Expect(count(t, "a | b", "c && d; e $(f)")).To(Equal(5))
}

func TestEachJobTakesOnePageAndAtMostEightCommands(t *testing.T) {
	g := NewWithT(t)
	jobs := map[section][]string{
		unsealingPage: unsealingSteps(t), pullRequestPage: pullRequestPage.steps(t), rollbackPage: rollbackPage.steps(t),
	}
	for _, first := range []section{auditPage, failoverPage, nightlyPage, gatePage, upgradePage} {
		g.Expect(first.commands(t)).To(ContainElements(installation), first.page)
		jobs[first] = first.steps(t)
	}
	for job, steps := range jobs {
		n := count(t, slices.Concat(installation, steps)...)
		t.Logf("%s: %d commands", job.heading, n)
		g.Expect(n).To(BeNumerically("<=", 8), "%s in %s", job.heading, job.page)
	}
}
