package cli

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	. "github.com/onsi/gomega"
)

// gateProgram records the arguments of the gate, the base manifests and the unseal keys that it gets.
const gateProgram = `#!/bin/sh
[ "$1" = upgrade ] || { echo "annotations as $3"; exit 1; }
echo "$*" >"$CALL"
for argument; do
  case $argument in
  --base=*) cat "${argument#*=}" ;;
  --target=*) cat "${argument#*=}" "$(dirname "${argument#*=}")/keys"; echo "variable:$VP_UNSEAL_KEYS." ;;
  --artifacts=*) mkdir "${argument#*=}/latest-upgrade"; echo report >"${argument#*=}/latest-upgrade/report.md" ;;
  esac
done >>"$CALL"
exit "${EXIT_CODE:-0}"
`

func TestGateScript(t *testing.T) {
	script, err := filepath.Abs("../../../deploy/pull-request/run.sh")
	NewWithT(t).Expect(err).NotTo(HaveOccurred())
	for name, c := range map[string]struct {
		settings     []string
		code         int
		call, output string
	}{
		"defaults":            {call: `^upgrade gate --manifests=vault/manifests.yaml --base=\S+ --artifacts=\S+ --junit=\S+ --context staging\ndeployed\n$`},
		"the gate fails":      {settings: []string{"EXIT_CODE=1"}, code: 1, call: "^upgrade gate "},
		"specified version":   {settings: []string{"VP_TO=2.0.5"}, call: " --to=2.0.5 --context staging"},
		"accepted findings":   {settings: []string{"VP_ACCEPTED=a.yaml", "VP_UPGRADE_ACCEPTED=b.yaml"}, call: ` --accepted=\S+/a.yaml --accepted=b.yaml `},
		"unseal keys":         {settings: []string{"VP_UNSEAL_KEYS=one, two"}, call: "\nsharesFile: keys\none\ntwo\nvariable:\\.\n$"},
		"lint only annotates": {settings: []string{"VP_FORMAT=github"}, call: "^upgrade gate ", output: "annotations as github"},
		"no base":             {settings: []string{"VP_MANIFESTS=new.yaml"}, code: 2, call: "^$", output: "new.yaml does not exist in HEAD"},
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
			writeFile(t, repository, "vault/manifests.yaml", "deployed\n")
			output, code := run("sh", "-c", "git init && git add . && git -c user.name=a -c user.email=a@example.com commit -m deployed")
			g.Expect(code).To(BeZero(), output)

			writeFile(t, repository, "vault/manifests.yaml", "changed\n")
			call := writeFile(t, files, "call", "")
			env = append(env, "VP_MANIFESTS=vault/manifests.yaml", "VP_BASE_REF=HEAD", "CALL="+call, "VP_PROGRAM="+writeFile(t, files, "vaultproof", gateProgram))
			env = append(env, c.settings...)
			output, code = run("bash", script, "gate", "--context", "staging")
			g.Expect(code).To(Equal(c.code), output)
			g.Expect(output).To(ContainSubstring(c.output))
			g.Expect(os.ReadFile(call)).To(MatchRegexp(c.call))
			if c.code != exitUsage {
				g.Expect(os.ReadFile(filepath.Join(repository, "vaultproof-report", "summary.md"))).To(BeEquivalentTo("report\n"))
			}
		})
	}
}

func TestPullRequestScriptPassesItsSettings(t *testing.T) {
	g := NewWithT(t)
	echo, err := exec.LookPath("echo")
	g.Expect(err).NotTo(HaveOccurred())
	for setting, want := range map[string]string{
		"VP_REQUIRE_PROMISES=":     "--require-promises=false\n",
		"VP_REQUIRE_PROMISES=true": "--require-promises=true\n",
		"VP_UNSEAL=false":          "--require-promises=false\n",
		"VP_UNSEAL=true":           " --unseal=true\n",
	} {
		cmd := exec.CommandContext(t.Context(), "bash", "../../../deploy/pull-request/run.sh", "certify")
		cmd.Env = append(os.Environ(), "VP_MANIFESTS=.", "VP_ARTIFACTS="+t.TempDir(), "VP_PROGRAM="+echo, setting)
		g.Expect(cmd.CombinedOutput()).To(HaveSuffix(want), setting)
	}
}
