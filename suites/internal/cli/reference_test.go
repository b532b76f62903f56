package cli

import (
	"flag"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

const referenceFile = "../../docs/commands.md"

const gateAlias = "upgrade gate"

var updateDocs = flag.Bool("update-docs", false, "write "+referenceFile+" instead of comparing it")

func TestReferenceIsUpToDate(t *testing.T) {
	want := reference(newCall(io.Discard, io.Discard).commandTree())
	if *updateDocs {
		if err := os.WriteFile(referenceFile, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if have, err := os.ReadFile(referenceFile); err != nil || string(have) != want {
		t.Errorf("suites/docs/commands.md differs from the commands (%v): run `make docs`", err)
	}
}

// TestExamplesAreValid parses the examples of every command.
func TestExamplesAreValid(t *testing.T) {
	for _, cmd := range allCommands(newCall(io.Discard, io.Discard).commandTree()) {
		if name := commandName(cmd); name == "help" || strings.HasPrefix(name, "completion") { // cobra's own
			continue
		}
		if commandName(cmd) == gateAlias {
			continue
		}
		if cmd.Short == "" || !strings.Contains(cmd.Example, cmd.CommandPath()) {
			t.Errorf("%s lacks a summary or an example", cmd.CommandPath())
		}
		for line := range strings.Lines(cmd.Example) {
			line, _, _ = strings.Cut(line, ">")
			line, _, _ = strings.Cut(line, "|")
			if words := strings.Fields(line); len(words) > 0 && words[0] == "vaultproof" {
				if _, _, err := dispatch(words[1:]); err != nil {
					t.Errorf("%s: %v", line, err)
				}
			}
		}
	}
}

func reference(root *cobra.Command) string {
	var index, details strings.Builder
	section := func(title string, member func(*cobra.Command) bool) {
		fmt.Fprintf(&index, "\n**%s**\n\n| command | purpose |\n| --- | --- |\n", strings.TrimSuffix(title, ":"))
		for _, top := range root.Commands() {
			commands := allCommands(top)
			if top.Name() == "completion" {
				commands = commands[:1]
			}
			for _, cmd := range slices.DeleteFunc(commands, func(*cobra.Command) bool { return !member(top) }) {
				name := commandName(cmd)
				if name == gateAlias {
					fmt.Fprintf(&index, "| `%s` | The same command as [`gate`](#gate) |\n", name)
					continue
				}
				fmt.Fprintf(&index, "| [`%s`](#%s) | %s |\n", name, strings.ReplaceAll(name, " ", "-"), cmd.Short)
				writeCommand(&details, cmd)
			}
		}
	}
	for _, group := range root.Groups() {
		section(group.Title, func(cmd *cobra.Command) bool { return cmd.GroupID == group.ID })
	}
	section("Other commands", func(cmd *cobra.Command) bool { return cmd.GroupID == "" && !cmd.Hidden })
	section("Commands for the kind cluster and for developers, not listed in `--help`", func(cmd *cobra.Command) bool { return cmd.Hidden })
	return "# Command reference\n\n<!-- Generated from suites/internal/cli by `make docs`. Do not edit. -->\n\n" + root.Long +
		"\n\nFlags may precede or follow the command. Every command accepts `--verbose` (`-v`) and `--help`.\n" +
		"On a terminal, verdicts and statuses are colored unless `NO_COLOR` is set.\n" + index.String() + details.String()
}

func writeCommand(w io.Writer, cmd *cobra.Command) {
	text := strings.TrimSpace(cmd.Long)
	if text == "" {
		text = cmd.Short + "."
	}
	fmt.Fprintf(w, "\n## %s\n\n`%s`\n\n%s\n", commandName(cmd), strings.TrimSuffix(cmd.UseLine(), " [flags]"), text)
	if cmd.Example != "" {
		fmt.Fprintf(w, "\n```sh%s\n```\n", strings.ReplaceAll("\n"+cmd.Example, "\n  ", "\n"))
	}
	head := "\n| flag | default | description |\n| --- | --- | --- |\n"
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
		if f.Hidden {
			return
		}
		value, usage := pflag.UnquoteUsage(f)
		name, initial := "`"+strings.TrimSpace("--"+f.Name+" "+value)+"`", ""
		if f.Shorthand != "" {
			name = "`-" + f.Shorthand + "`, " + name
		}
		if !slices.Contains([]string{"", "0", "false"}, f.DefValue) {
			initial = "`" + f.DefValue + "`"
		}
		fmt.Fprintf(w, "%s| %s | %s | %s |\n", head, name, initial, strings.NewReplacer("|", `\|`, "*", `\*`, "$", `\$`, "~", `\~`).Replace(usage))
		head = ""
	})
}
