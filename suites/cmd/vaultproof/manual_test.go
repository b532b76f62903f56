package main

import (
	"encoding/csv"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/suites/vaulttest"
)

const root = "../../.."

// As in ./suites and ./suites/story; see checkGo.
func init() { vaulttest.RegisterFlags() }

// TestReleasedManual requires that the programs and command lines in the manual of each release in testdata keep
// working. It uses only what that manual shows, so that it needs no change when a package moves.
func TestReleasedManual(t *testing.T) {
	releases, err := filepath.Glob("testdata/*")
	NewWithT(t).Expect(err).NotTo(HaveOccurred())
	NewWithT(t).Expect(releases).NotTo(BeEmpty())
	for _, dir := range releases {
		t.Run(filepath.Base(dir), func(t *testing.T) {
			t.Run("programs", func(t *testing.T) { typeCheck(t, filepath.Join(dir, "programs.txtar")) })
			t.Run("flags", func(t *testing.T) { checkFlags(t, filepath.Join(dir, "flags.txt")) })
			t.Run("command lines", func(t *testing.T) { checkCommandLines(t, filepath.Join(dir, "command-lines.txt")) })
		})
	}
}

// checkFlags passes each command's flags after the command, and then before it with separate values.
func checkFlags(t *testing.T, file string) {
	for _, line := range readLines(t, file) {
		name, flags, _ := strings.Cut(line, ": ")
		command := strings.Fields(name)
		var separate []string
		for word := range strings.FieldsSeq(flags) {
			separate = append(separate, strings.SplitN(word, "=", 2)...)
		}
		for _, args := range [][]string{slices.Concat(command, strings.Fields(flags)), slices.Concat(separate, command)} {
			if help, ok := parse(t, args); ok && !strings.Contains(help, "Usage:\n  vaultproof "+name) {
				t.Errorf("%q does not select the command %s", args, name)
			}
		}
	}
}

func checkCommandLines(t *testing.T, file string) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	for _, line := range readLines(t, file) {
		words := splitWords(t, line)
		switch args := words[1:]; words[0] {
		case "vaultproof":
			parse(t, args)
		case "make":
			checkMake(t, args)
		case "go":
			checkGo(t, args[1], args[2:])
		case "profile":
			succeed(t, []string{"certify", "--list", "--artifacts", t.TempDir(), "--profile", args[0]})
		default:
			t.Errorf("%s: unknown kind of line: %s", file, line)
		}
	}
}

// splitWords splits a line at the spaces outside double quotes.
func splitWords(t *testing.T, line string) []string {
	reader := csv.NewReader(strings.NewReader(line))
	reader.Comma = ' '
	words, err := reader.Read()
	NewWithT(t).Expect(err).NotTo(HaveOccurred(), line)
	return words
}

// parse returns the help of the command that args select. --help comes first, so that no flag can take it as its value
// and let the command run.
func parse(t *testing.T, args []string) (help string, ok bool) {
	t.Helper()
	return succeed(t, append([]string{"--help"}, args...))
}

func succeed(t *testing.T, args []string) (output string, ok bool) {
	t.Helper()
	var out, log strings.Builder
	code := run(args, &out, &log)
	if code != 0 {
		t.Errorf("vaultproof %s: exit code %d: %s", strings.Join(args, " "), code, &log)
	}
	return out.String(), code == 0
}

// checkMake looks for the targets, the variables and the end-to-end test of a call of make.
func checkMake(t *testing.T, args []string) {
	makefile, tests := read(t, root+"/Makefile"), read(t, root+"/.ci/e2e.yaml")
	for _, arg := range args {
		name, value, isVariable := strings.Cut(arg, "=")
		text, pattern := makefile, name+":"
		switch {
		case name == "NAME" && value != "all":
			text, pattern = tests, "- name: "+value+"$"
		case isVariable:
			pattern = name + ` *\?=`
		}
		if !regexp.MustCompile("(?m)^" + pattern).MatchString(text) {
			t.Errorf("make %s: there is no %s", strings.Join(args, " "), arg)
		}
	}
}

// checkGo looks for a package, and passes the flags of its tests to this test binary, which imports the library too.
func checkGo(t *testing.T, pkg string, args []string) {
	if files, _ := filepath.Glob(filepath.Join(root, pkg, "*.go")); len(files) == 0 {
		t.Errorf("there is no package %s", pkg)
	}
	_, flags, isTest := strings.Cut(strings.Join(args, " "), "-args ")
	if !isTest {
		return
	}
	out, err := exec.CommandContext(t.Context(), os.Args[0], strings.Fields("-test.run=^$ "+flags)...).CombinedOutput()
	if err != nil {
		problem, _, _ := strings.Cut(string(out), "\n")
		t.Errorf("go test %s -args %s: %v: %s", pkg, flags, err, problem)
	}
}

func read(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(file)
	NewWithT(t).Expect(err).NotTo(HaveOccurred())
	return string(text)
}

// readLines omits empty lines and comments.
func readLines(t *testing.T, file string) []string {
	t.Helper()
	lines := slices.DeleteFunc(strings.Split(read(t, file), "\n"), func(line string) bool {
		return line == "" || line[0] == '#'
	})
	NewWithT(t).Expect(lines).NotTo(BeEmpty())
	return lines
}
