package cli

import (
	"io"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

// dispatch runs a command line up to the action of its command, and returns that command and its arguments.
func dispatch(args []string) (reached *cobra.Command, arguments []string, err error) {
	root := newCall(io.Discard, io.Discard).commandTree()
	for _, cmd := range allCommands(root) {
		cmd.PreRunE, cmd.RunE = nil, func(cmd *cobra.Command, args []string) error {
			reached, arguments = cmd, args
			return nil
		}
	}
	if args, err = commandFirst(root, args); err == nil {
		root.SetArgs(args)
		err = root.Execute()
	}
	return reached, arguments, err
}

func TestArgumentsThatLookLikeFlags(t *testing.T) {
	for line, want := range map[string]struct{ command, namespace, arguments string }{
		"describe --namespace --kubeconfig":        {"describe", "--kubeconfig", ""},
		"--namespace up describe":                  {"describe", "up", ""},
		"--namespace -- describe":                  {"describe", "--", ""},
		"describe -n a":                            {"describe", "a", ""},
		"-n=a describe -v -ojson":                  {"describe", "a", ""},
		"--yes -n a certify":                       {"certify", "a", ""},
		"--force upgrade --dry-run run":            {"run", "", ""},
		"rejudge -- -run":                          {"rejudge", "", "-run"},
		"pause-during go test -v -h -- -cluster x": {"pause-during", "", "go test -v -h -- -cluster x"},
		"pause-during -v -- -x --namespace a":      {"pause-during", "", "-x --namespace a"},
	} {
		cmd, arguments, err := dispatch(strings.Fields(line))
		if err != nil || cmd == nil {
			t.Fatalf("%s: %v", line, err)
		}
		namespace := ""
		if f := cmd.Flag("namespace"); f != nil {
			namespace = f.Value.String()
		}
		if cmd.Name() != want.command || namespace != want.namespace || strings.Join(arguments, " ") != want.arguments {
			t.Errorf("%s: command %s, namespace %q, arguments %q; want %+v", line, cmd.Name(), namespace, arguments, want)
		}
	}
}

// The Makefile passes the same flags to every command.
func TestEveryCommandAcceptsTheFlagsOfTheEnvironment(t *testing.T) {
	for _, cmd := range allCommands(newCall(io.Discard, io.Discard).commandTree())[1:] {
		for _, name := range []string{"artifacts", "cluster", "images", "registry", "verbose"} {
			if cmd.Flag(name) == nil {
				t.Errorf("%s does not accept --%s", commandName(cmd), name)
			}
		}
	}
}
