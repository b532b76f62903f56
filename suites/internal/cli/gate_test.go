package cli

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade/rollout"
)

const deployedManifests = "../lint/testdata/vault.yaml"

func changedManifests(t *testing.T, old, replacement string) string {
	t.Helper()
	deployed, err := os.ReadFile(deployedManifests)
	NewWithT(t).Expect(err).NotTo(HaveOccurred())
	return writeFile(t, t.TempDir(), "new.yaml", strings.Replace(string(deployed), old, replacement, 1))
}

func TestGateWritesOneReportForEveryExitCode(t *testing.T) {
	isolate(t)
	newTag, immutable := changedManifests(t, "vault:2.0.4", "vault:2.0.5"), changedManifests(t, "Parallel", "OrderedReady")
	accepted := writeFile(t, t.TempDir(), "a.yaml", "- {check: immutable-fields, reason: planned, owner: me, until: 2099-01-01}")
	ofLint := writeFile(t, t.TempDir(), "b.yaml", "- {check: OPS-18, reason: planned, owner: me, until: 2099-01-01}")
	missing := filepath.Join(t.TempDir(), "kubeconfig")
	for name, c := range map[string]struct {
		args   []string
		code   int
		answer string
	}{
		"no change":      {[]string{deployedManifests, "--kubeconfig", missing}, 0, "GO"},
		"a new error":    {[]string{immutable}, 1, "NO"},
		"accepted":       {[]string{immutable, "--accepted", accepted, "--accepted", ofLint}, 0, "GO with 1 accepted finding"},
		"no cluster":     {[]string{newTag, "--test-command", "true"}, 2, "CANNOT TELL"},
		"bad kubeconfig": {[]string{newTag, "--kubeconfig", missing}, 3, "CANNOT TELL"},
	} {
		t.Run(name, func(t *testing.T) {
			g, artifacts := NewWithT(t), t.TempDir()
			junit := filepath.Join(artifacts, "gate.xml")
			args := []string{"upgrade", "gate", "--artifacts", artifacts, "--junit", junit, "--base", deployedManifests, "--manifests"}
			out, _, err := execute(t, append(args, c.args...)...)
			g.Expect(ExitCode(err)).To(Equal(c.code), "%v\n%s", err, out)
			g.Expect(out).To(ContainSubstring(": " + c.answer + "\n"))
			g.Expect(os.ReadFile(filepath.Join(artifacts, report.LatestUpgrade, report.MarkdownFile))).To(ContainSubstring(": " + c.answer + "\n"))
			g.Expect(os.ReadFile(junit)).To(ContainSubstring(`name="answer" value="` + c.answer + `"`))
		})
	}
}

func TestAKubernetesVersionThatKindLacksCannotTell(t *testing.T) {
	isolate(t)
	g := NewWithT(t)
	out, _, err := execute(t, "upgrade", "gate", "--artifacts", t.TempDir(), "--manifests", deployedManifests,
		"--kubernetes-version", "1.99.2-gke.100")
	g.Expect(ExitCode(err)).To(Equal(exitInconclusive), "%v\n%s", err, out)
	g.Expect(out).To(ContainSubstring("Upgrade of Kubernetes to 1.99: CANNOT TELL\n"))
	g.Expect(out).To(ContainSubstring("unsupported Kubernetes version"))
}

func TestGateDoesNotPassWithoutItsEvidence(t *testing.T) {
	isolate(t)
	for flags, want := range map[string]struct {
		message string
		code    int
	}{"": {"do not change Vault's version", exitUsage}, "--to 2.0.4": {"no image digest is known", exitInfrastructure}} {
		g, file := NewWithT(t), filepath.Join(t.TempDir(), "evidence.json")
		_, _, err := execute(t, append(strings.Fields("gate "+flags), "--artifacts", t.TempDir(), "--evidence", file,
			"--base", deployedManifests, "--manifests", deployedManifests)...)
		g.Expect(err).To(MatchError(ContainSubstring(want.message)))
		g.Expect(ExitCode(err)).To(Equal(want.code))
		g.Expect(file).NotTo(BeAnExistingFile())
	}
}

func TestGatePrintsItsReportAsJSON(t *testing.T) {
	isolate(t)
	r := executeJSON[report.Report](t, "upgrade", "gate", "-o", "json", "--artifacts", t.TempDir(), "--base", deployedManifests, "--manifests", deployedManifests)
	NewWithT(t).Expect(r.Upgrade.Answer).To(Equal("go"))
}

func TestInvalidGateArguments(t *testing.T) {
	isolate(t)
	for args, want := range map[string]string{
		"":                           "--to is required",
		"--to 2.0.4":                 "requires --context NAME",
		"--from-snapshot a.snap":     "--to is required",
		"--manifests new.yaml":       "--manifests requires --base",
		"--to 2.0.4 --base old.yaml": "require --manifests",
		"--manifests new.yaml --base nowhere.yaml":       "--base: ",
		"--to 2.0.4 --accepted nowhere.yaml":             "nowhere.yaml",
		"--to 2.0.4 --check-only --test-command true":    "which --check-only omits",
		"--to 2.0.4 --certify":                           "--certify requires --manifests",
		"--kubernetes-version 1.34":                      "--kubernetes-version requires --manifests",
		"--to 2.0.4 --kubernetes-version 1.34":           "--kubernetes-version requires --manifests",
		"--to 2.0.4 --keep-sandbox":                      "require --certify, --kubernetes-version or --rollout",
		"--to 2.0.4 --trials 1":                          "--trials requires --certify or",
		"--manifests new.yaml --certify":                 "--manifests requires --base",
		"--manifests new.yaml --kubernetes-version next": `"next" is not a version`,
		"--to 2.0.4 --seal-secret kms":                   "require --allow-seal-access",
	} {
		g := NewWithT(t)
		out, _, err := execute(t, strings.Fields("upgrade gate "+args)...)
		g.Expect(err).To(MatchError(ContainSubstring(want)), args)
		g.Expect(ExitCode(err)).To(Equal(exitUsage), args)
		g.Expect(out).To(BeEmpty(), args)
	}
}

func TestUpgradeGateIsTheSameCommand(t *testing.T) {
	g := NewWithT(t)
	short, _, err := execute(t, "gate", "--help", "--verbose")
	g.Expect(err).NotTo(HaveOccurred())
	long, _, err := execute(t, "upgrade", "gate", "--help", "--verbose")
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(strings.Replace(long, "vaultproof upgrade gate", "vaultproof gate", 1)).To(Equal(short))
}

func TestGateHasTheFlagsOfTheRemovedCommands(t *testing.T) {
	const flags = `accepted allow-privileged allow-seal-access base break-glass changes chart cluster cluster-name context
		custody-endpoint evidence from-snapshot images junit keep-sandbox key kubeconfig manifests namespace output
		prober-image registry release seal-address seal-secret target test-command test-pod timeout to token-file
		token-from-env write-accepted`
	gate := child(newCall(io.Discard, io.Discard).commandTree(), gateName)
	for name := range strings.FieldsSeq(flags) {
		if !uses(gate, name) {
			t.Errorf("the gate lacks --%s", name)
		}
	}
}

func TestAFailedRolloutIsNotOfferedForAcceptance(t *testing.T) {
	isolate(t)
	g, rolled := NewWithT(t), rollout.NewRehearsal()
	rolled.Object(report.No, "vault-1 does not start")
	r := rolled.Report(report.Target{})
	r.Checks = append(r.Checks, report.UpgradeCheck(upgrade.ImmutableID, "no immutable field changes", "one changes", ""))
	report.Judge(r, nil)
	g.Expect(gateError(r)).To(MatchError(HaveSuffix("fix the findings")))

	c, path := newCall(io.Discard, io.Discard), filepath.Join(t.TempDir(), "accepted.yaml")
	c.cmd, c.options.Out, c.options.WriteAccepted = c.gateCommand(), io.Discard, path
	g.Expect(c.publish(t.Context(), r, nil)).To(Succeed())
	g.Expect(upgrade.LoadOwnAccepted(path)).To(ConsistOf(HaveField("Check", upgrade.ImmutableID)))
	g.Expect(r.Outcomes().Denied).To(ContainElement(rollout.RehearseID), "the report keeps the failure")

	r.Checks[0].Status = report.Inconclusive
	g.Expect(gateError(r)).To(MatchError(ContainSubstring("--write-accepted")), "a rehearsal that has no result")
}
