//go:build e2e

package shapes

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/rest"
	"mvdan.cc/sh/v3/syntax"

	"github.com/vaultproof/vaultproof/deploy/access"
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
	must(t, err)
	if !*keep {
		t.Cleanup(func() { must(t, os.RemoveAll(dir)) })
	}
	write := func(name, content string) string {
		path := filepath.Join(dir, name)
		must(t, os.WriteFile(path, []byte(content+"\n"), 0o600))
		return path
	}
	absolute := func(path string) string {
		path, err := filepath.Abs(path)
		must(t, err)
		return path
	}

	c := command{artifacts: absolute(filepath.Join(cmp.Or(*reports, dir), r.name))}
	c.args = []string{cmp.Or(*program, "vaultproof"), "certify"}
	c.args = append(c.args, "--namespace", vault.Namespace())
	parts := access.Failover
	if r.full {
		parts, c.args = parts.WithChaosMesh(), append(c.args, "--kind-cluster", *clusterName)
	}
	user := granted.Access{Kubeconfig: absolute(kubeconfig()), TokenFile: write("token", vault.Token)}
	if !r.admin {
		admin, err := target.Find(t.Context(), config, target.Options{Namespace: vault.Namespace(), TokenFile: user.TokenFile})
		must(t, err)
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
		for _, arg := range c.args {
			word, err := syntax.Quote(arg, syntax.LangBash)
			must(t, err)
			words = append(words, word)
		}
		fmt.Printf("Shape %s keeps running. To test it:\n  %s\n", r.name, strings.Join(words, " "))
	}
	return c
}

// execute runs the command, and returns its report and exit code. The output goes to the test's
// output and to vaultproof.log.
func (c command) execute(t *testing.T) (*report.Report, int) {
	must(t, os.MkdirAll(c.artifacts, 0o755))
	log, err := os.Create(filepath.Join(c.artifacts, "vaultproof.log"))
	must(t, err)
	defer func() { must(t, log.Close()) }()

	cmd := exec.CommandContext(t.Context(), c.args[0], c.args[1:]...)
	cmd.Stdout = io.MultiWriter(log, t.Output())
	cmd.Stderr = cmd.Stdout
	began := time.Now()
	var exit *exec.ExitError
	if err := cmd.Run(); !errors.As(err, &exit) {
		must(t, err)
	}
	code := cmd.ProcessState.ExitCode()
	written, err := report.Load(filepath.Join(c.artifacts, "latest"))
	if err != nil {
		t.Fatalf("vaultproof exited with code %d and wrote no report: %v", code, err)
	}
	if written.Ended.Before(began) {
		t.Fatalf("vaultproof exited with code %d and wrote no report: the latest one is from an earlier run", code)
	}
	return written, code
}
