package failedrequests

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/target"
)

// A finding composes its advice at run time, so the tests in this file read the source of the checks.

// vaultCommand matches as much of a command as decides its effect: the subcommand, and its first flag or its path.
var vaultCommand = regexp.MustCompile(`\bvault ((operator raft|operator|token|audit|lease|auth|secrets|policy|kv|plugin|pki) ` +
	`[a-z-]+( -(mode=\w+|[a-z]+))?|(read|write|list|delete|patch)( -\S+)? [\w-]+/[\w/-]*)`)

// notRun has the commands that a check prints and that no row runs, with the reason.
var notRun = map[string]string{
	"vault operator init":            "it is the source of disclosed keys, not advice",
	"vault operator generate-root":   "with -cancel, it ends an attempt that the check has started",
	"vault operator rekey":           "it prompts for a key; the row of ISO-11 sends the keys through the API",
	"vault operator raft autopilot":  "it only reads",
	"vault operator raft snapshot":   "it only reads",
	"vault operator raft join":       "it is what an operator must do without the fix",
	"vault operator unseal -migrate": "it needs a key service; the advice starts with a backup",
}

// runnable returns the commands in a text that a row must run.
func runnable(text string) []string {
	return slices.DeleteFunc(vaultCommand.FindAllString(text, -1), func(command string) bool { return notRun[command] != "" })
}

func testEveryCommandRan(t *testing.T, ran []string) {
	for position, text := range printedTexts(t) {
		for _, command := range runnable(text) {
			if !slices.Contains(ran, command) {
				t.Errorf("%s: no row of allAdvice runs %q", position, command)
			}
		}
	}
}

func testKubectlNamesItsContext(t *testing.T) {
	command := regexp.MustCompile(`\bkubectl [a-z-]`)
	allowed := strings.NewReplacer("kubectl --context CONTEXT ", "", "One kubectl command", "", "it uses kubectl exec", "")
	for position, text := range printedTexts(t) {
		if command.MatchString(allowed.Replace(text)) {
			t.Errorf("%s: start the command with kubectl --context CONTEXT: %s", position, text)
		}
	}
	inBubble(t, func(t *testing.T) {
		vault := healthy(t)
		vault.pods[2].edit = func(p *corev1.Pod) {
			p.Status.ContainerStatuses[0].RestartCount = 1
			p.Status.ContainerStatuses[0].LastTerminationState.Terminated = &corev1.ContainerStateTerminated{ExitCode: 1, FinishedAt: metav1.Now()}
		}
		r := vault.start().mustSetUp(true)
		r.target.Cluster = target.ClusterSelection{Context: "my cluster"}
		NewWithT(t).Expect(r.evaluate("OPS-34", injection{}).Warnings).To(ConsistOf(ContainSubstring("kubectl --context 'my cluster' logs")))
	})
}

// printedTexts returns the strings in the source of the checks, by position. It omits regular expressions, and the
// fields that describe a check.
func printedTexts(t *testing.T) map[token.Position]string {
	texts, files := map[token.Position]string{}, token.NewFileSet()
	collect := func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.CallExpr:
			function, ok := n.Fun.(*ast.SelectorExpr)
			return !ok || function.Sel.Name != "MustCompile"
		case *ast.KeyValueExpr:
			key, ok := n.Key.(*ast.Ident)
			return !ok || key.Name != "Source" && key.Name != "Observe"
		case *ast.BasicLit:
			if n.Kind == token.STRING {
				texts[files.Position(n.Pos())] = must(strconv.Unquote(n.Value))
			}
		}
		return true
	}
	for directory := range strings.FieldsSeq("bootstrap isolation ops rehearsal resilience routing tenancy tls internal/inspect ../pkg/promisecheck") {
		err := filepath.WalkDir(filepath.Join("../../..", directory), func(name string, _ fs.DirEntry, err error) error {
			if strings.HasSuffix(name, ".go") && !strings.HasSuffix(name, "_test.go") {
				ast.Inspect(must(parser.ParseFile(files, name, nil, parser.SkipObjectResolution)), collect)
			}
			return err
		})
		NewWithT(t).Expect(err).NotTo(HaveOccurred())
	}
	return texts
}
