package gate

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/testkit/testaccepted"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade/runbook"
	"github.com/vaultproof/vaultproof/suites/internal/vaultcopy"
)

var sample = flag.String("sample", "", "write the report of TestSampleReport to this `DIR`")

// cluster returns the given results for the steps, and records which of them ran.
type cluster struct {
	checked                                      *upgrade.Result
	rehearsed                                    *vaultcopy.Result
	findErr, preflightErr, checkErr, rehearseErr error
	ran                                          []string
	// rootErr is why the copies have no root token.
	rootErr error
	// runbookErr is why there is no rollback script.
	runbookErr error
}

func healthy() *cluster {
	return &cluster{
		checked: &upgrade.Result{From: "1.21.4", To: "2.0.4", Image: "hashicorp/vault:2.0.4", TestPod: &upgrade.TestPodResult{Version: "2.0.4"}},
		rehearsed: &vaultcopy.Result{
			From: "1.21.4", To: "2.0.4", Outage: 2.7,
			New:  vaultcopy.Trial{Image: "hashicorp/vault:2.0.4", Open: 12, Whole: 30},
			Back: vaultcopy.Trial{Image: "hashicorp/vault:1.21.4", Open: 11.5, Whole: 30},
		},
	}
}

func (c *cluster) gate(ctx context.Context, opts Options) Result {
	if opts.Manifests == nil {
		opts.Check.To = "2.0.4"
	}
	opts.Find = func(context.Context) (*target.Target, error) {
		return &target.Target{ClusterName: "staging", Namespace: "vault"}, c.findErr
	}
	return run(ctx, opts, steps{
		preflight: func(_ context.Context, _ *target.Target, _ vaultcopy.Options) error {
			c.ran = append(c.ran, "preflight")
			return c.preflightErr
		},
		check: func(_ context.Context, _ *target.Target, opts upgrade.Options) (*upgrade.Result, error) {
			c.ran = append(c.ran, "check "+opts.To)
			return c.checked, c.checkErr
		},
		rehearse: func(_ context.Context, _ *target.Target, opts vaultcopy.Options) (*vaultcopy.Result, error) {
			c.ran = append(c.ran, "rehearse "+opts.To)
			if c.rootErr != nil {
				c.rehearsed.Accept(opts.Accepted)
				c.rehearsed.OmitRootProbes(c.rootErr)
			}
			return c.rehearsed, c.rehearseErr
		},
		runbook: func(_ context.Context, _ *target.Target, image, _ string) (runbook.Vault, error) {
			vault := runbook.Vault{
				Namespace: "vault", StatefulSet: "vault", Container: "vault", Program: "vault", Image: image, Replicas: 3,
				Selector: "component=server", Storage: "raft", Claims: []string{"data-vault-0"}, Snapshot: "before-upgrade.snap",
			}
			return vault, c.runbookErr
		},
	})
}

func (c *cluster) affectedBy(effect upgrade.Effect) {
	change := upgrade.Change{ID: "known-change", Title: "a known change", Effect: effect}
	c.checked.Findings = []upgrade.Finding{{Change: change, Hits: []upgrade.Hit{{Where: "policy ci", What: "is affected"}}}}
}

func summary(t *testing.T, r Result) string {
	t.Helper()
	var out strings.Builder
	NewWithT(t).Expect(report.VerboseSummary(&out, r.Report)).To(Succeed())
	return out.String()
}

func TestOneVerdictForAllSteps(t *testing.T) {
	const checked, rehearsed = "preflight, check 2.0.4", "preflight, check 2.0.4, rehearse 2.0.4"
	denied, down := errors.New("permission denied"), fmt.Errorf("%w: no route", vaultcopy.ErrCluster)
	broken := []vaultcopy.Hit{{Where: "GET kv/app", What: "403"}}
	for name, c := range map[string]struct {
		change    func(*cluster)
		checkOnly bool
		exitCode  int
		ran, text string
	}{
		"healthy":                {change: func(*cluster) {}, ran: rehearsed, text: "Expected outage: 2.70 s"},
		"only the check":         {change: func(*cluster) {}, checkOnly: true, ran: "check 2.0.4", text: ": GO\n  Cluster staging, namespace vault\n  No blocking problem was found.\n    - The upgrade was not rehearsed."},
		"what the check omits":   {change: func(*cluster) {}, checkOnly: true, ran: "check 2.0.4", text: "the rehearsal is turned off"},
		"a warning":              {change: func(c *cluster) { c.affectedBy(upgrade.EffectPeople) }, ran: rehearsed, text: "Warnings:"},
		"clients break":          {change: func(c *cluster) { c.affectedBy(upgrade.EffectClients) }, exitCode: 1, ran: rehearsed, text: "policy ci"},
		"Vault does not start":   {change: func(c *cluster) { c.affectedBy(upgrade.EffectStart) }, exitCode: 1, ran: checked, text: "would not start"},
		"a request breaks":       {change: func(c *cluster) { c.rehearsed.New.Refused = broken }, exitCode: 1, ran: rehearsed, text: "GET kv/app: 403"},
		"the rollback fails":     {change: func(c *cluster) { c.rehearsed.Back.Refused = broken }, exitCode: 1, ran: rehearsed, text: "The rollback failed"},
		"a copy is not isolated": {change: func(c *cluster) { c.rehearsed.New.Untried = "egress" }, exitCode: 2, ran: rehearsed, text: "egress"},
		"a permission is missing": {
			change: func(c *cluster) { c.preflightErr = denied }, exitCode: 2, ran: checked, text: "the rehearsal cannot run: permission denied",
		},
		"the check is incomplete": {change: func(c *cluster) { c.checked.TestPod.Untried = "no image" }, exitCode: 2, ran: rehearsed, text: "no image"},
		"the check fails":         {change: func(c *cluster) { c.checkErr = denied }, exitCode: 2, ran: checked, text: "permission denied"},
		"no rollback script":      {change: func(c *cluster) { c.runbookErr = denied }, exitCode: 2, ran: rehearsed, text: "rollback script"},
		"no cluster is selected":  {change: func(c *cluster) { c.findErr = ErrNoCluster }, exitCode: 2, text: "no cluster is selected"},
		"no Vault is found":       {change: func(c *cluster) { c.findErr = errors.New("no Vault") }, exitCode: 3, text: "no Vault"},
		"the cluster fails":       {change: func(c *cluster) { c.rehearseErr = down }, exitCode: 3, ran: rehearsed, text: "no route"},
		"the cluster fails after a NO": {
			change: func(c *cluster) { c.affectedBy(upgrade.EffectClients); c.rehearseErr = down }, exitCode: 1, ran: rehearsed, text: "no route",
		},
	} {
		t.Run(name, func(t *testing.T) {
			g, vault := NewWithT(t), healthy()
			c.change(vault)
			result := vault.gate(t.Context(), Options{CheckOnly: c.checkOnly})
			g.Expect(report.ExitCode(result.Report.Verdict)).To(Equal(c.exitCode), summary(t, result))
			g.Expect(strings.Join(vault.ran, ", ")).To(Equal(c.ran))
			g.Expect(summary(t, result)).To(ContainSubstring(c.text))
		})
	}
}

func TestAnObservedDifferenceIsAWarning(t *testing.T) {
	vault := healthy()
	vault.rehearsed.Changed = []vaultcopy.Hit{{Where: "GET sys//mounts", What: "400"}}
	text := summary(t, vault.gate(t.Context(), Options{}))
	NewWithT(t).Expect(text).To(MatchRegexp(`(?s): GO\n.*Warnings:.*GET sys//mounts: 400.*Not checked:`))
}

func TestAnObservedChangeIsNotListedAsUnchecked(t *testing.T) {
	changes, err := upgrade.Changes("")
	NewWithT(t).Expect(err).NotTo(HaveOccurred())
	for id, blocks := range map[string]bool{"large-tokens": false, "denied-folder-listing": true} {
		t.Run(id, func(t *testing.T) {
			g, vault := NewWithT(t), healthy()
			change := changes[slices.IndexFunc(changes, func(c upgrade.Change) bool { return c.ID == id })]
			vault.checked.ByHand = []upgrade.ManualCheck{{Change: change}}
			_, unchecked, _ := strings.Cut(summary(t, vault.gate(t.Context(), Options{})), "Not checked:")
			g.Expect(unchecked).To(ContainSubstring(change.Title))

			observed := []vaultcopy.Hit{{Where: "GET kv/app", What: "differs"}}
			vault.rehearsed.New.KnownChanges = map[string]string{"GET kv/app": id}
			if blocks {
				vault.rehearsed.New.Refused = observed
			} else {
				vault.rehearsed.Changed = observed
			}
			result := vault.gate(t.Context(), Options{})
			findings, unchecked, _ := strings.Cut(summary(t, result), "Not checked:")
			g.Expect(findings).To(ContainSubstring(change.Fix[1:]))
			g.Expect(unchecked).NotTo(ContainSubstring(change.Title))
			g.Expect(result.Report.Answer() == report.No).To(Equal(blocks))
		})
	}
}

func TestAFailedProbeHasAFix(t *testing.T) {
	vault := healthy()
	vault.rehearsed.New.Refused = []vaultcopy.Hit{{Where: "PUT pki/sign/app", What: "400"}}
	vault.rehearsed.New.KnownChanges = map[string]string{"PUT pki/sign/app": ""}
	text := summary(t, vault.gate(t.Context(), Options{}))
	NewWithT(t).Expect(text).To(MatchRegexp(`Requests that work today fail.*\s+- PUT pki/sign/app: 400\s+Fix: Look up`))
}

func TestTheMaintenanceOfTheNewVersionIsReported(t *testing.T) {
	for _, c := range []struct{ from, to, want string }{
		{"1.20.4", "1.21.4", `Warnings:\s+OPS-22: Version 1.21.4 no longer gets security fixes`},
		{"1.21.4", "2.0.4", `Notes:\s+- Vault 2.0 lacks the security fixes`},
		{"1.20.4+ent", "1.21.4", `Notes:\s+- Vault 1.21.4 lacks the security fixes of 1.21.14`},
	} {
		g, vault := NewWithT(t), healthy()
		vault.checked.ToProduct, vault.checked.From, vault.checked.To = target.ProductVault, c.from, c.to
		result := vault.gate(t.Context(), Options{})
		g.Expect(result.Report.Answer()).To(Equal(report.Go))
		g.Expect(summary(t, result)).To(MatchRegexp(c.want))
	}
}

func TestTheVerdictStatesItsCoverageAndItsLimits(t *testing.T) {
	g, vault := NewWithT(t), healthy()
	vault.rehearsed.Coverage = &report.UpgradeCoverage{
		Mounts: report.ComparedObjects{Compared: 11, NotCompared: []string{"aws/"}}, Roles: report.ComparedObjects{Compared: 40},
	}
	text := summary(t, vault.gate(t.Context(), Options{}))
	g.Expect(text).To(ContainSubstring(": GO: 11 of 12 mounts and 40 of 40 roles compared\n"))
	g.Expect(text).To(ContainSubstring("re-unsealing after a restart were not tested"))
}

func TestAGateWithoutKeysIsInconclusiveUnlessAccepted(t *testing.T) {
	g := NewWithT(t)
	withoutKeys := func(accepted ...report.Acceptance) Result {
		vault := healthy()
		vault.rootErr = errors.New("set sharesFile")
		return vault.gate(t.Context(), Options{Check: upgrade.Options{Acceptances: accepted}})
	}
	limited := withoutKeys()
	g.Expect(report.ExitCode(limited.Report.Verdict)).To(Equal(2))
	g.Expect(summary(t, limited)).To(MatchRegexp(`(?s)CANNOT TELL.*sharesFile.*--accepted.*With the recovery keys`))

	accepted := withoutKeys(report.Acceptance{Check: report.RehearseKeysID, Until: "2999-01-01"})
	g.Expect(accepted.Report.Answer()).To(Equal(report.Go))
	g.Expect(summary(t, accepted)).To(ContainSubstring("with 1 accepted finding"))
}

func TestOneCauseIsOneFinding(t *testing.T) {
	g, vault := NewWithT(t), healthy()
	vault.rehearsed.New.Refused = []vaultcopy.Hit{{Where: "GET kv/app", What: "403"}}
	vault.rehearsed.New.KnownChanges = map[string]string{"GET kv/app": "known-change"}
	g.Expect(summary(t, vault.gate(t.Context(), Options{}))).To(MatchRegexp(`(?s)1 finding blocks.*- GET kv/app`), "the check missed it")

	vault.affectedBy(upgrade.EffectClients)
	g.Expect(summary(t, vault.gate(t.Context(), Options{}))).
		To(MatchRegexp(`(?s)1 finding blocks.*known-change: .*policy ci.*confirmed by rehearse-new: GET kv/app`))

	vault.rehearsed.New.Refused = append(vault.rehearsed.New.Refused, vaultcopy.Hit{Where: "GET kv/other", What: "500"})
	g.Expect(summary(t, vault.gate(t.Context(), Options{}))).To(ContainSubstring("2 findings block"))
}

func TestAnErrorIsNotListedAsABlockingFinding(t *testing.T) {
	vault := healthy()
	vault.affectedBy(upgrade.EffectClients)
	vault.rehearseErr = errors.New("no free memory")
	text := summary(t, vault.gate(t.Context(), Options{}))
	NewWithT(t).Expect(text).To(MatchRegexp(`(?s)blocks this change\.\s+What breaks:.*Not checked:\s+- upgrade-rehearse: no free memory`))
}

func TestPermissionsInVaultAreVerifiedOnce(t *testing.T) {
	g, vault := NewWithT(t), healthy()
	g.Expect(vault.gate(t.Context(), Options{}).Report.Answer()).To(Equal(report.Go))
	g.Expect(vault.ran).To(HaveExactElements("preflight", "check 2.0.4", "rehearse 2.0.4"))
}

func TestAMissingPermissionIsInEveryReport(t *testing.T) {
	const missing = "the rehearsal requires read on sys/storage/raft/snapshot"
	g, vault, artifacts := NewWithT(t), healthy(), t.TempDir()
	vault.preflightErr = fmt.Errorf("%w: %s", target.ErrNoPrivilege, missing)
	result := vault.gate(t.Context(), Options{})
	g.Expect(result.Report.Answer()).To(Equal(report.CannotTell))
	g.Expect(result.Report.Broken).To(BeEmpty())
	g.Expect(result.Write(artifacts)).To(Succeed())

	dir := filepath.Join(artifacts, report.LatestUpgrade)
	for _, name := range []string{report.JSONFile, report.JUnitFile, report.HTMLFile, report.MarkdownFile} {
		g.Expect(os.ReadFile(filepath.Join(dir, name))).To(ContainSubstring(missing), name)
	}
	g.Expect(filepath.Join(dir, report.RollbackFile)).NotTo(BeAnExistingFile())
}

func TestTheRollbackScriptRestoresTheCurrentImage(t *testing.T) {
	g, script := NewWithT(t), healthy().gate(t.Context(), Options{}).rollback.String()
	g.Expect(script).To(MatchRegexp(`set image statefulset/vault vault='?hashicorp/vault:1\.21\.4\b`))
	g.Expect(script).NotTo(ContainSubstring("vault:2.0.4"))
}

// The evidence of a gate counts as that of a check because of this ID.
func TestOnlyAGateWithACheckPassesTheConfiguration(t *testing.T) {
	g, manifests := NewWithT(t), chart(t, "2.0.4")
	checked := healthy().gate(t.Context(), Options{CheckOnly: true})
	g.Expect(checked.Report.Outcomes().Passed).To(ContainElement("configuration"))
	linted := healthy().gate(t.Context(), Options{Manifests: compared(t, manifests, manifests)})
	g.Expect(linted.Report.Outcomes().Passed).NotTo(ContainElement("configuration"))
}

func TestAnInterruptedGateCannotTell(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	NewWithT(t).Expect(healthy().gate(ctx, Options{}).Report.Answer()).To(Equal(report.CannotTell))
}

// acceptAll returns the acceptances that --write-accepted records for a result.
func acceptAll(t *testing.T, r Result) []report.Acceptance {
	t.Helper()
	g, path := NewWithT(t), filepath.Join(t.TempDir(), "accepted.yaml")
	g.Expect(report.WriteAccepted(path, r.Report, time.Now())).To(BeNumerically(">", 0))
	changes, err := upgrade.Changes("")
	g.Expect(err).NotTo(HaveOccurred())
	accepted, err := upgrade.LoadAccepted(testaccepted.Review(t, path), changes)
	g.Expect(err).NotTo(HaveOccurred())
	return accepted
}

func TestFindingsOfTheRehearsalAreAcceptedSeparately(t *testing.T) {
	g, vault := NewWithT(t), healthy()
	vault.rehearsed.New.Refused = []vaultcopy.Hit{{Where: "GET kv/app", What: "403"}}
	opts := Options{Check: upgrade.Options{Acceptances: acceptAll(t, vault.gate(t.Context(), Options{}))}}
	g.Expect(summary(t, vault.gate(t.Context(), opts))).To(ContainSubstring(": GO with 1 accepted finding\n"))

	vault.rehearsed.New.Stopped = true
	g.Expect(vault.gate(t.Context(), opts).Report.Answer()).To(Equal(report.CannotTell), "the last steps did not run")

	vault.rehearsed.New.Stopped, vault.rehearsed.New.Whole = false, 0
	g.Expect(vault.gate(t.Context(), opts).Report.Answer()).To(Equal(report.CannotTell), "the copy was not compared")

	vault.rehearsed.New.Refused = append(vault.rehearsed.New.Refused, vaultcopy.Hit{Where: `policy "app"`, What: "is missing"})
	g.Expect(vault.gate(t.Context(), opts).Report.Answer()).To(Equal(report.No))
}

// To see the report, run: go test ./suites/internal/gate -run TestSampleReport -args -sample DIR
func TestSampleReport(t *testing.T) {
	g, vault := NewWithT(t), healthy()
	changes, err := upgrade.Changes("")
	g.Expect(err).NotTo(HaveOccurred())
	for _, c := range changes {
		switch c.ID {
		case "templated-wildcards":
			hit := upgrade.Hit{Where: "policy ci", What: `path kv/{{identity.entity.name}}/* expands to + or * for entity "ops+ci@example.org" (identity/entity/id/7d2e)`}
			vault.checked.Findings = append(vault.checked.Findings, upgrade.Finding{Change: c, Hits: []upgrade.Hit{hit}})
		case "odd-paths":
			vault.checked.ByHand = append(vault.checked.ByHand, upgrade.ManualCheck{Change: c})
		case "image-ipc-lock", "duplicate-settings":
			vault.checked.Passed = append(vault.checked.Passed, c)
		}
	}
	vault.rehearsed.New.Refused = []vaultcopy.Hit{{Where: "GET kv/data//app", What: "it succeeded on the current version, and now fails with 400"}}
	vault.rehearsed.Compared = map[string]int{"policies": 44, "entities": 243, "leases": 3000}
	vault.rehearsed.Coverage = &report.UpgradeCoverage{Mounts: report.ComparedObjects{Compared: 12}, Roles: report.ComparedObjects{Compared: 40}}
	accepted := report.Acceptance{Check: "templated-wildcards", Owner: "platform", Reason: "this job is being retired", Until: "2099-03-31"}
	result := vault.gate(t.Context(), Options{
		Manifests: compared(t, chart(t, "1.21.4"), chart(t, "2.0.4")),
		Check:     upgrade.Options{Acceptances: []report.Acceptance{accepted}}, Kubeconfig: "/home/me/.kube/config",
	})
	artifacts := *sample
	if artifacts == "" {
		artifacts = t.TempDir()
	}
	g.Expect(result.Write(artifacts)).To(Succeed())
	t.Log(summary(t, result))

	read := func(name string) ([]byte, error) {
		return os.ReadFile(filepath.Join(artifacts, report.LatestUpgrade, name))
	}
	for _, name := range []string{report.HTMLFile, report.MarkdownFile} {
		g.Expect(read(name)).To(MatchRegexp(`(?s)Cluster staging, namespace vault.*What breaks.*Accepted findings.*Not checked`), name)
		g.Expect(read(name)).To(ContainSubstring("12 of 12 mounts and 40 of 40 roles compared"), name)
	}
	g.Expect(read(report.JUnitFile)).To(ContainSubstring(`name="templated-wildcards change in Vault: `))
	g.Expect(read(report.RollbackFile)).To(MatchRegexp(`(?s)export KUBECONFIG=/home/me/.kube/config\n.*\nsnapshot\).*\nrestore\)`))
}
