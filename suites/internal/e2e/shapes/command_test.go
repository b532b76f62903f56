//go:build e2e

package shapes

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"k8s.io/client-go/rest"
	"mvdan.cc/sh/v3/syntax"

	"github.com/vaultproof/vaultproof/deploy/access"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/expect"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/granted"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/shape"
)

// command has the arguments of the runs on one shape.
type command struct {
	name string
	// admin has cluster-admin and the root token, and user only the permissions in deploy/access. Neither has a profile.
	admin, user []string
	// faults is the row's run, as user.
	faults []string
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
	kubeconfig, err := filepath.Abs(harness.Kubeconfig())
	harness.Must(t, err)
	tokenFile := write("token", vault.Token)
	admin, err := target.Find(t.Context(), config, target.Options{Namespace: vault.Namespace(), TokenFile: tokenFile})
	harness.Must(t, err)

	shared := slices.Concat([]string{"certify", "--namespace", vault.Namespace(), "--trials", "1", "--yes"}, strings.Fields(*more))
	if r.shape.Replicas == 1 {
		shared = append(shared, "--restart-only-pod")
	}
	parts, onKind := access.Failover, []string{"--kind-cluster", harness.Cluster()}
	c := command{name: r.name, admin: slices.Concat(shared, onKind, []string{"--kubeconfig", kubeconfig, "--token-file", tokenFile})}
	if r.full {
		parts, shared = parts.WithChaosMesh(), slices.Concat(shared, onKind)
	}
	user := granted.Keep(t, admin, parts, dir)
	if !*keep {
		t.Cleanup(func() { user.Revoke(t) })
	}
	c.user = slices.Concat(shared, []string{"--kubeconfig", user.Kubeconfig, "--token-file", user.TokenFile})

	c.faults = slices.Concat(c.user, []string{"--profile", "failover"})
	if r.checks != "" {
		ids := append(expect.Checks(r.results()), strings.Fields(r.unevaluated)...)
		c.faults = append(c.faults, "--run-checks", strings.Join(ids, ","))
	}
	if r.manual() {
		write("unseal-keys", strings.Join(vault.Keys, "\n"))
		c.faults = append(c.faults, "--target", write("target.yaml", "namespace: "+vault.Namespace()+"\nsharesFile: unseal-keys"), "--unseal")
	}
	if r.viaIngress {
		c.faults = append(c.faults, "--via-ingress")
	}

	if *keep {
		var words []string
		for _, arg := range append([]string{harness.Program(t)}, c.faults...) {
			word, err := syntax.Quote(arg, syntax.LangBash)
			harness.Must(t, err)
			words = append(words, word)
		}
		fmt.Printf("Shape %s keeps running. To test it:\n  %s\n", r.name, strings.Join(words, " "))
	}
	return c
}

// execute runs vaultproof, and returns its report and exit code. step names the directory of the report.
func (c command) execute(t *testing.T, step string, args []string) (*report.Report, int) {
	artifacts := harness.Reports(t, c.name, step)
	run := harness.Command(t, slices.Concat(args, []string{"--artifacts", artifacts})...).Run()
	return run.Report(artifacts), run.ExitCode()
}
