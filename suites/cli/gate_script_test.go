package cli

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	. "github.com/onsi/gomega"
)

// gateProgram records its calls. For lint it prints the output of the real command, which the script parses.
const gateProgram = `#!/bin/sh
case "$*" in
"lint -o json"*) cat "$LINT_JSON" ;;
"lint -o text"*) echo "lint, base $(grep -o 'hashicorp/vault:.*' "${4#--base=}")" >>"$CALLS" ;;
upgrade*) echo "$*" | sed 's| --junit=[^ ]*||' >>"$CALLS" ;;
esac
case "$*" in "$FAILING"*) exit 1 ;; esac
`

func TestGateScript(t *testing.T) {
	const lint, check, rehearse = "lint, base hashicorp/vault:2.0.4\n",
		"upgrade check --to=2.0.5 --context staging\n", "upgrade rehearse --to=2.0.5 --context staging\n"
	script, err := filepath.Abs("../../deploy/pull-request/run.sh")
	NewWithT(t).Expect(err).NotTo(HaveOccurred())
	deployed, err := os.ReadFile("../internal/lint/testdata/vault.yaml")
	NewWithT(t).Expect(err).NotTo(HaveOccurred())

	for name, c := range map[string]struct {
		tag, setting  string
		code          int
		calls, output string
	}{
		"same version":      {tag: "2.0.4", calls: lint, output: "Vault stays at version 2.0.4"},
		"new version":       {tag: "2.0.5", calls: lint + check + rehearse},
		"lint fails":        {tag: "2.0.5", setting: "FAILING=lint", code: 1, calls: lint},
		"check fails":       {tag: "2.0.5", setting: "FAILING=upgrade check", code: 1, calls: lint + check},
		"rehearsal fails":   {tag: "2.0.5", setting: "FAILING=upgrade rehearse", code: 1, calls: lint + check + rehearse},
		"unknown version":   {tag: "latest", code: 2, calls: lint, output: "set VP_TO"},
		"specified version": {tag: "latest", setting: "VP_TO=2.0.5", calls: lint + check + rehearse},
		"no base":           {tag: "2.0.5", setting: "VP_MANIFESTS=new.yaml", code: 2, output: "new.yaml does not exist in HEAD"},
		"accepted findings": {
			tag: "2.0.5", setting: "VP_UPGRADE_ACCEPTED=a.yaml",
			calls: lint + "upgrade check --to=2.0.5 --accepted=a.yaml --context staging\n" + rehearse,
		},
	} {
		t.Run(name, func(t *testing.T) {
			g := NewWithT(t)
			repository, files := t.TempDir(), t.TempDir()
			env := []string{"PATH=" + os.Getenv("PATH"), "HOME=" + files, "GIT_CONFIG_NOSYSTEM=1"}
			run := func(args ...string) (output string, code int) {
				cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
				cmd.Dir, cmd.Env = repository, env
				out, err := cmd.CombinedOutput()
				g.Expect(cmd.ProcessState).NotTo(BeNil(), "%v", err)
				return string(out), cmd.ProcessState.ExitCode()
			}
			writeFile(t, repository, "vault/manifests.yaml", string(deployed))
			output, code := run("sh", "-c", "git init && git add . && git -c user.name=a -c user.email=a@example.com commit -m deployed")
			g.Expect(code).To(BeZero(), output)

			changed := writeFile(t, repository, "vault/manifests.yaml", strings.ReplaceAll(string(deployed), "vault:2.0.4", "vault:"+c.tag))
			result, _, _ := execute(t, "lint", "-o", "json", "--base", "../internal/lint/testdata/vault.yaml", changed)
			calls := writeFile(t, files, "calls", "")
			env = append(env, "VP_MANIFESTS=vault/manifests.yaml", "VP_BASE_REF=HEAD", "FAILING=nothing", "CALLS="+calls,
				"VP_PROGRAM="+writeFile(t, files, "vaultproof", gateProgram), "LINT_JSON="+writeFile(t, files, "lint.json", result))
			if c.setting != "" {
				env = append(env, c.setting)
			}
			output, code = run("bash", script, "gate", "--context", "staging")
			g.Expect(code).To(Equal(c.code), output)
			g.Expect(output).To(ContainSubstring(c.output))
			g.Expect(os.ReadFile(calls)).To(BeEquivalentTo(c.calls))
		})
	}
}

func TestPullRequestScriptCanRequirePromises(t *testing.T) {
	g := NewWithT(t)
	echo, err := exec.LookPath("echo")
	g.Expect(err).NotTo(HaveOccurred())
	for setting, want := range map[string]bool{"VP_REQUIRE_PROMISES=": false, "VP_REQUIRE_PROMISES=true": true} {
		cmd := exec.CommandContext(t.Context(), "bash", "../../deploy/pull-request/run.sh", "certify")
		cmd.Env = append(os.Environ(), "VP_MANIFESTS=.", "VP_ARTIFACTS="+t.TempDir(), "VP_PROGRAM="+echo, setting)
		out, err := cmd.CombinedOutput()
		g.Expect(err).NotTo(HaveOccurred(), "%s", out)
		g.Expect(strings.Contains(string(out), "--require-promises=true")).To(Equal(want), "%s: %s", setting, out)
	}
}
