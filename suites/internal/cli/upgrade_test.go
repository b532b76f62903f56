package cli

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestInvalidUpgradeArguments has no cluster, so each error must be reported before a cluster is contacted.
func TestInvalidUpgradeArguments(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	broken := filepath.Join(t.TempDir(), "kubeconfig")
	if err := os.WriteFile(broken, []byte("clusters: 1\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		args []string
		code int
		want string
	}{
		"no step":                        {nil, 2, "one of: gate, run, watch"},
		"an unknown step":                {[]string{"gaet", "--to", "2.0.4"}, 2, "did you mean gate?"},
		"the removed check":              {[]string{"check", "--to", "2.0.4", "--test-pod=false"}, 2, "did you mean gate --check-only?"},
		"the removed rehearsal":          {[]string{"rehearse", "--from-snapshot", broken, "--keep-sandbox"}, 2, "or drill (for a backup)?"},
		"no version":                     {[]string{"gate"}, 2, "vaultproof upgrade gate --to 2.0.4"},
		"an unknown flag":                {[]string{"gate", "--too", "2.0.4"}, 2, "did you mean --to?"},
		"a flag of another step":         {[]string{"watch", "--to", "2.0.4", "--force"}, 2, `unknown flag --force for "vaultproof upgrade watch"`},
		"an extra argument":              {[]string{"gate", "--to", "2.0.4", "now"}, 2, `unexpected argument "now"`},
		"a backup with an empty version": {[]string{"gate", "--from-snapshot", broken, "--to", ""}, 2, "--to is required"},
		"a seal secret without consent":  {[]string{"gate", "--to", "2.0.4", "--seal-secret", "kms"}, 2, "require --allow-seal-access"},
		"a subnet as the key service":    {[]string{"gate", "--to", "2.0.4", "--allow-seal-access", "--seal-address", "10.0.0.0/8"}, 2, "invalid --seal-address"},
		"an empty snapshot name":         {[]string{"gate", "--to", "2.0.4", "--from-snapshot", ""}, 2, "--from-snapshot is empty"},
		"an empty test command":          {[]string{"gate", "--to", "2.0.4", "--test-command", ""}, 2, "--test-command is empty"},
		"no such snapshot":               {[]string{"gate", "--to", "2.0.4", "--from-snapshot", "/nowhere"}, 2, "invalid --from-snapshot"},
		"invalid timeout":                {[]string{"gate", "--to", "2.0.4", "--timeout", "7d"}, 2, "must be a duration such as 10m, from 3m0s to 12h0m0s"},
		"negative timeout":               {[]string{"run", "--to", "2.0.4", "--pod-timeout", "-5m"}, 2, "must be a positive duration"},
		"no cluster":                     {[]string{"gate", "--to", "2.0.4"}, 2, "requires --context NAME or --kubeconfig FILE"},
		"no such kubeconfig":             {[]string{"run", "--to", "2.0.4", "--kubeconfig", "/nowhere"}, 3, "/nowhere"},
		"a broken kubeconfig":            {[]string{"watch", "--to", "2.0.4", "--kubeconfig", broken}, 3, broken},
		"no evidence directory":          {[]string{"watch", "--to", "2.0.4", "--kubeconfig", "/nowhere", "--evidence", "/nowhere/e"}, 2, "the directory for evidence file /nowhere/e does not exist"},
	} {
		var printedText bytes.Buffer
		err := Run(t.Context(), append([]string{"upgrade"}, c.args...), io.Discard, &printedText)
		if ExitCode(err) != c.code || err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "\n") || printedText.Len() > 0 {
			t.Errorf("%s: exit code %d (%v), want %d with one sentence that has %q; stderr: %q", name, ExitCode(err), err, c.code, c.want, &printedText)
		}
	}
}

// A real run deletes earlier evidence and overwrites the JUnit file, even if it finds no cluster.
func TestUpgradeDryRunKeepsEarlierResults(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	for flag, kept := range map[string]bool{"--dry-run": true, "--dry-run=false": false} {
		dir := t.TempDir()
		evidenceFile, junitFile := filepath.Join(dir, "evidence.json"), filepath.Join(dir, "junit.xml")
		for _, file := range []string{evidenceFile, junitFile} {
			if err := os.WriteFile(file, nil, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		args := []string{"upgrade", "run", flag, "--to", "2.0.4", "--kubeconfig", filepath.Join(dir, "missing"), "--evidence", evidenceFile, "--junit", junitFile}
		if err := Run(t.Context(), args, io.Discard, io.Discard); ExitCode(err) != 3 {
			t.Fatalf("%s: got %v, want exit code 3 for the missing kubeconfig", flag, err)
		}
		for _, file := range []string{evidenceFile, junitFile} {
			if content, err := os.ReadFile(file); (err == nil && len(content) == 0) != kept {
				t.Errorf("%s: %s contains %q (%v), want unchanged: %t", flag, file, content, err, kept)
			}
		}
	}
}

// The help of a step shows only that step's flags.
func TestHelpOnAStep(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	for args, c := range map[string]struct{ has, lacks []string }{
		"upgrade -h":       {[]string{"gate        Test", "watch       Measure", "--to"}, []string{"-disks", "-force", "-digest"}},
		"gate -h":          {[]string{"-check-only", "-rollout", "-accepted", "-namespace", "-test-pod", "-evidence", "-timeout", "-output"}, []string{"-disks", "-force", "-engine"}},
		"upgrade run -h":   {[]string{"-force", "-pod-timeout", "-outage duration", "-test-pod", "-accepted", "default 5m0s"}, []string{"-timeout"}},
		"upgrade watch -h": {[]string{"-timeout", "-outage"}, []string{"-force"}},
		"verify -h":        {[]string{"verify FILE --key PUBLIC.pem", "-profile", "-max-age", "-from", "-to", "-digest"}, []string{"-disks", "-test-pod"}},
		"-h":               {[]string{"Test a Vault:", "certify", "Examples:"}, []string{"-disks"}},
	} {
		var printedText bytes.Buffer
		if err := Run(t.Context(), strings.Fields(args), &printedText, io.Discard); err != nil {
			t.Errorf("%s: %v", args, err)
		}
		for _, want := range c.has {
			if !strings.Contains(printedText.String(), want) {
				t.Errorf("%s does not show %s:\n%s", args, want, &printedText)
			}
		}
		for _, never := range c.lacks {
			if strings.Contains(printedText.String(), " -"+never+" ") || strings.Contains(printedText.String(), " -"+never+"\n") {
				t.Errorf("%s shows %s, which it does not take:\n%s", args, never, &printedText)
			}
		}
	}
}
