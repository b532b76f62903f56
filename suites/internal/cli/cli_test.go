package cli

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
)

func TestBadArgumentsAreOneClearSentence(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	for name, c := range map[string]struct {
		args []string
		want string
	}{
		"no command":            {nil, "a command is required"},
		"unknown command":       {[]string{"explode", "-h"}, `unknown command "explode"`},
		"a typo":                {[]string{"certfy"}, "did you mean certify?"},
		"a typo in a flag":      {[]string{"describe", "--namespce=a"}, "did you mean --namespace?"},
		"one dash":              {[]string{"setup", "audit", "-no-secrets", "-n", "vault"}, "as in --no-secrets"},
		"a typo after a flag":   {[]string{"--yes", "--context", "a", "certfy"}, "did you mean certify?"},
		"a removed flag first":  {[]string{"--require-keys", "--to", "2.0.4", "gate"}, "unknown flag --require-keys"},
		"a subcommand's flag":   {[]string{"images", "--kind"}, `unknown flag --kind for "vaultproof images"`},
		"two files":             {[]string{"audit", "--target", "a.yaml", "--target=b.yaml"}, "--target takes one file"},
		"a missing value":       {[]string{"describe", "--context"}, "--context requires a value"},
		"a bare profile":        {[]string{"certify", "smoke"}, "did you mean --profile smoke?"},
		"an unknown topic":      {[]string{"help", "descibe"}, "did you mean describe?"},
		"an unknown shell":      {[]string{"completion", "csh"}, `unknown command "csh"`},
		"an unknown format":     {[]string{"version", "-o", "yaml"}, "must be text or json"},
		"two commands":          {[]string{"up", "clean"}, `unexpected argument "clean"`},
		"unknown mode":          {[]string{"--images", "conjure", "up"}, "use auto, pull or build"},
		"flags after it":        {[]string{"up", "--images", "conjure"}, "use auto, pull or build"},
		"no cluster":            {[]string{"kubeconfig"}, "run `vaultproof up`"},
		"no tenants":            {[]string{"tenant-kubeconfig"}, "tenan"},
		"tenants first":         {[]string{"tenant-up"}, " up`"},
		"no program":            {[]string{"pause-during"}, "requires a program"},
		"no cluster named":      {[]string{"deploy", "--host", "vault.example.com", "--custody-project", "p"}, "requires --context NAME or --kubeconfig FILE"},
		"no such kubeconfig":    {[]string{"deploy", "--kubeconfig", "absent", "--host", "vault.example.com", "--custody-project", "p"}, "absent"},
		"not confirmed":         {[]string{"remove", "--kubeconfig", "f", "--data"}, "add --confirm vault"},
		"confirmed another":     {[]string{"remove", "--kubeconfig", "f", "--namespace", "a", "--data", "--confirm", "b"}, "add --confirm a"},
		"keys without data":     {[]string{"remove", "--kubeconfig", "f", "--keys", "--confirm", "vault"}, "add --data"},
		"objects of a real run": {[]string{"deploy", "--kubeconfig", "f", "--print-objects"}, "--print-objects requires --dry-run"},
		"no flag":               {[]string{"deploy", "stack.yaml"}, `unexpected argument "stack.yaml"`},
		"another cluster":       {[]string{"up", "--kubeconfig", "f"}, `unknown flag --kubeconfig for "vaultproof up"`},
		"another Vault":         {[]string{"--namespace", "a", "clean"}, `unknown flag --namespace for "vaultproof clean"`},
		"an unused target file": {[]string{"deploy", "--kubeconfig", "f", "--target", "t"}, "unknown flag --target"},
		"in any order":          {[]string{"--context", "a", "upgrade", "run", "--to", "2.0.4", "--kubeconfig", "absent"}, "kubeconfig absent cannot be used"},
		"unknown engine":        {[]string{"--engine", "hand", "terraform"}, "use terraform or tofu"},
	} {
		t.Run(name, func(t *testing.T) {
			var out, log bytes.Buffer
			err := Run(t.Context(), c.args, &out, &log)
			if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "\n") {
				t.Errorf("got %v, want one sentence that contains %q", err, c.want)
			}
			if out.Len() > 0 {
				t.Errorf("printed %q on standard output", out.String())
			}
		})
	}
}

func TestBrokenStdoutIsNotReported(t *testing.T) {
	gone := &fs.PathError{Op: "write", Path: "/dev/stdout", Err: syscall.EPIPE}
	for name, c := range map[string]struct {
		err  error
		want bool
	}{
		"a list":      {fmt.Errorf("listing the checks: %w", gone), true},
		"a verdict":   {errors.Join(gone, errors.New("the verdict is not-certified")), false},
		"a file":      {&fs.PathError{Op: "write", Path: "/dev/stdout", Err: syscall.ENOSPC}, false},
		"the network": {&net.OpError{Op: "write", Net: "tcp", Err: os.NewSyscallError("write", syscall.EPIPE)}, false},
	} {
		if got := brokenStdout(c.err); got != c.want {
			t.Errorf("%s: %v is ignored: %v, want %v", name, c.err, got, c.want)
		}
	}
}

func TestHelpShowsOnlyTheCommandsFlags(t *testing.T) {
	for command, flags := range map[string][2]string{
		"deploy":   {"-custody-project -host -namespace -custody-endpoint -dry-run -registry", "-junit -write -confirm -disks"},
		"remove":   {"-confirm -namespace -kubeconfig", "-host -junit"},
		"leakscan": {"-disks", "-break-glass"},
	} {
		var help bytes.Buffer
		if err := Run(t.Context(), []string{command, "-h"}, &help, io.Discard); err != nil {
			t.Errorf("%s -h: %v", command, err)
		}
		shown := strings.Fields(help.String())
		for i, list := range flags {
			for name := range strings.FieldsSeq(list) {
				if slices.Contains(shown, "-"+name) != (i == 0) {
					t.Errorf("%s -h shows %s: %t", command, name, i != 0)
				}
			}
		}
	}
}
