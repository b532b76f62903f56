package disaster

import (
	"os"
	"path/filepath"
	"regexp"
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
	tenantPage      = section{"deploy/terraform/README.md", "Add a tenant"}
	restorePage     = section{"bootstrap/README.md", "Restore a snapshot"}
	lostClusterPage = section{"bootstrap/README.md", "Recover from a lost cluster"}
	migrationPage   = section{"bootstrap/README.md", "Migrate an existing Vault"}
	retirePage      = section{"bootstrap/README.md", "Retire the old Vault"}
	copyPage        = section{"bootstrap/README.md", "Restore a copy"}
)

var blockOrHeading = regexp.MustCompile("(?ms)^ *```(\\w*)\n(.*?)^ *```|^#+ ([^\n]+)")

// command is a statement in a page.
type command struct {
	text string
	// setsVariables means that the command only changes the shell, for the commands after it.
	setsVariables bool
}

func (s section) commands(t *testing.T) (all []command) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root, s.page))
	testutil.Must(t, err)
	inSection := false
	for _, match := range blockOrHeading.FindAllStringSubmatch(string(text), -1) {
		language, code, heading := match[1], match[2], match[3]
		if heading != "" {
			inSection = heading == s.heading
		}
		if !inSection || language != "sh" {
			continue
		}
		script, err := syntax.NewParser().Parse(strings.NewReader(code), s.page)
		testutil.Must(t, err)
		for _, statement := range script.Stmts {
			_, exports := statement.Cmd.(*syntax.DeclClause)
			call, isCall := statement.Cmd.(*syntax.CallExpr)
			all = append(all, command{
				text:          code[statement.Pos().Offset():statement.End().Offset()],
				setsVariables: exports || isCall && len(call.Args) == 0,
			})
		}
	}
	NewWithT(t).Expect(all).NotTo(BeEmpty(), "%s has no commands below the heading %q", s.page, s.heading)
	return all
}

func TestTheRunbooksAreShort(t *testing.T) {
	for runbook, limit := range map[section]int{lostClusterPage: 8, migrationPage: 5} {
		g, commands := NewWithT(t), runbook.commands(t)
		g.Expect(len(commands)).To(BeNumerically("<=", limit), runbook.heading)
		for _, c := range commands {
			g.Expect(c.text).NotTo(MatchRegexp(`&&|;|\|\|`), "joined commands count separately")
		}
	}
}

func TestTheOtherSectionsHaveCommands(t *testing.T) {
	for _, s := range []section{tenantPage, restorePage, retirePage, copyPage} {
		s.commands(t)
	}
}
