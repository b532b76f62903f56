//go:build e2e

package shapes

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"k8s.io/client-go/rest"
	"mvdan.cc/sh/v3/syntax"

	"github.com/vaultproof/vaultproof/deploy/access"
	"github.com/vaultproof/vaultproof/fixtures/harness"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/granted"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/shape"
)

// command is one run of vaultproof.
type command struct {
	args      []string
	artifacts string
}

// prepare writes the files that a user of the shape would have, and returns the command.
func (r row) prepare(t *testing.T, config *rest.Config, vault *shape.Vault) command {
	// Credentials stay out of the reports directory, which pipelines publish.
	dir, err := os.MkdirTemp("", vault.Namespace()+"-")
	harness.Must(t, err)
	if !*keep {
		t.Cleanup(func() { harness.Must(t, os.RemoveAll(dir)) })
	}
	write := func(name, content string) string {
		path := filepath.Join(dir, name)
		harness.Must(t, os.WriteFile(path, []byte(content+"\n"), 0o600))
		return path
	}
	absolute := func(path string) string {
		path, err := filepath.Abs(path)
		harness.Must(t, err)
		return path
	}

	c := command{artifacts: harness.Reports(t, r.name)}
	c.args = []string{"certify", "--namespace", vault.Namespace()}
	parts := access.Failover
	if r.full {
		parts, c.args = parts.WithChaosMesh(), append(c.args, "--kind-cluster", harness.Cluster())
	}
	user := granted.Access{Kubeconfig: absolute(harness.Kubeconfig()), TokenFile: write("token", vault.Token)}
	if !r.admin {
		admin, err := target.Find(t.Context(), config, target.Options{Namespace: vault.Namespace(), TokenFile: user.TokenFile})
		harness.Must(t, err)
		if user = granted.Keep(t, admin, parts, dir); !*keep {
			t.Cleanup(func() { user.Revoke(t) })
		}
	}
	c.args = append(c.args, "--kubeconfig", user.Kubeconfig, "--token-file", user.TokenFile)
	if r.unseal {
		write("unseal-keys", strings.Join(vault.Keys, "\n"))
		c.args = append(c.args, "--target", write("target.yaml", "namespace: "+vault.Namespace()+"\nsharesFile: unseal-keys"), "--unseal")
	}
	if r.viaIngress {
		c.args = append(c.args, "--via-ingress")
	}
	c.args = append(c.args, "--profile", "failover", "--trials", "1", "--yes", "--artifacts", c.artifacts)
	c.args = append(c.args, strings.Fields(*more)...)

	if *keep {
		var words []string
		for _, arg := range append([]string{harness.Program(t)}, c.args...) {
			word, err := syntax.Quote(arg, syntax.LangBash)
			harness.Must(t, err)
			words = append(words, word)
		}
		fmt.Printf("Shape %s keeps running. To test it:\n  %s\n", r.name, strings.Join(words, " "))
	}
	return c
}

// execute runs the command, and returns its report and exit code.
func (c command) execute(t *testing.T) (*report.Report, int) {
	run := harness.Command(t, c.args...).Run()
	return run.Report(c.artifacts), run.ExitCode()
}
