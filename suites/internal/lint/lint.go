// Package lint evaluates rendered manifests without a cluster. It serves their objects from memory as an API server
// would, so that discovery and the static parts of the checks (conformance.Static) run unchanged. The program must
// import the checks.
package lint

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/base/english"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube/manifest"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/chartfix"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/maintenance"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
	runner "github.com/vaultproof/vaultproof/suites/internal/run"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade"
)

// Options configures [Run].
type Options struct {
	// Target selects the Vault by namespace and name, and states what manifests cannot show, such as an unsealer.
	Target target.File
	// Accepted is the path of a file of accepted findings.
	Accepted string
	// Base holds the manifests that are deployed now, and To is a version to upgrade to. Either adds the upgrade checks.
	Base *manifest.Set
	To   string
	// Changes is the path of a file with more changes of Vault.
	Changes string
	// FailOn is the lowest risk that fails the run, whatever the level of the check. If it is empty, every finding of a
	// MUST check does.
	FailOn Risk
	// OnlyIntroduced turns the errors that Base also has into warnings.
	OnlyIntroduced bool
}

// subject is the Vault in a set of manifests.
type subject struct {
	vault  manifest.Vault
	store  *store
	target *target.Target
	start  *nextstart.Start
}

func find(ctx context.Context, set *manifest.Set, file target.File) (s subject, err error) {
	if set, err = set.WithOperatorConfigs(); err != nil {
		return s, err
	}
	if s.vault, err = set.SelectVault(file.Namespace, cmp.Or(file.StatefulSet, file.Deployment)); err != nil {
		return s, err
	}
	file.Namespace, file.Container = cmp.Or(s.vault.GetNamespace(), file.Namespace, metav1.NamespaceDefault), cmp.Or(file.Container, s.vault.Container)
	file.StatefulSet, file.Deployment = s.vault.GetName(), ""
	if s.vault.GetKind() == "Deployment" {
		file.StatefulSet, file.Deployment = "", s.vault.GetName()
	}
	if s.store, err = newStore(set, s.vault, file.Namespace); err != nil {
		return s, err
	}
	if err := cmp.Or(s.store.addImplied(s.vault), s.store.readGrants()); err != nil {
		return s, err
	}
	s.target, err = target.FindInManifests(ctx, s.store.config(), file, func(t *target.Target) (_ target.Declared, err error) {
		if s.start, err = nextstart.ReadManifests(ctx, t); err != nil {
			return target.Declared{}, err
		}
		return s.start.Declared(t.Port()), nil
	})
	return s, err
}

// ErrBase marks an error in [Options.Base].
var ErrBase = errors.New("--base")

// Run evaluates the manifests. An error means that the input or an option is invalid.
func Run(ctx context.Context, set *manifest.Set, opts Options) (*Result, error) {
	changes, err := upgrade.Changes(opts.Changes)
	if err != nil {
		return nil, err
	}
	var ids []string
	for _, c := range conformance.Checks() {
		ids = append(ids, c.ID)
	}
	accepted, err := report.LoadAccepted(opts.Accepted, append(append(ids, inputID), upgrade.ManifestIDs(changes)...), "use the ID that the finding shows")
	if err != nil {
		return nil, err
	}
	b, err := evaluate(ctx, set, opts.Target)
	if err != nil {
		return nil, err
	}
	var base *builder
	if opts.Base != nil {
		if base, err = evaluate(ctx, opts.Base, opts.Target); err != nil {
			return nil, fmt.Errorf("%w: %w", ErrBase, err)
		}
	}
	if base != nil || opts.To != "" {
		if err := b.addUpgrade(ctx, base, opts.To, changes); err != nil {
			return nil, err
		}
	}
	if base != nil {
		b.markIntroduced(base.Findings)
		b.Upgrade.compareComponents(opts.Base, set, changes)
	}
	b.judged.Accepted, b.FailOn, b.observed = accepted, opts.FailOn, b.Findings
	b.OnlyIntroduced = opts.OnlyIntroduced && base != nil
	b.finish()
	b.pointToValues(set)
	if err := b.addChartFix(ctx, set, opts.Target); err != nil {
		b.Notes = append(b.Notes, "No values are suggested, because "+err.Error())
	}
	return b.Result, nil
}

// builder collects a Result. Until finish, it has one finding for each message.
type builder struct {
	*Result
	*locator
	subject subject
	target  *target.Target
	chart   *chartfix.Chart
	// A fix must add nothing to the findings that were observed before finish.
	observed []Finding
	// With the last fix that was verified, unfixed lists the checks that keep an error, and clientChanges the findings
	// about clients that must be changed with it.
	unfixed, clientChanges []string
}

// runChecks runs the static parts of the checks.
func runChecks(ctx context.Context, set *manifest.Set, file target.File) (subject, []runner.StaticResult, error) {
	s, err := find(ctx, set, file)
	if err != nil {
		return s, nil, err
	}
	results, err := runner.Manifests(nextstart.WithManifests(ctx, s.target, s.start), s.target)
	limitToConfig(s.vault, results)
	return s, results, err
}

// evaluate collects the findings that the manifests prove.
func evaluate(ctx context.Context, set *manifest.Set, file target.File) (*builder, error) {
	s, results, err := runChecks(ctx, set, file)
	if err != nil {
		return nil, err
	}
	traits, err := s.target.Traits(ctx)
	if err != nil {
		return nil, err
	}
	b := &builder{locator: newLocator(s.store, s.vault, s.start), subject: s, target: s.target, Result: &Result{
		Schema: "vaultproof-lint/v1", Findings: append([]Finding{}, s.store.warnings...), Notes: append(sourceNotes(set, s.vault), notesOf(set, s)...),
		Vault: Vault{
			Location: locationOf(s.vault.Object, s.vault.Line),
			Product:  traits.Product, Version: traits.Version, Replicas: traits.Replicas, Storage: traits.Storage, Seal: traits.Seal,
		},
		judged: &report.Report{Ended: time.Now()},
	}}
	b.Notes = slices.Concat(b.Notes, s.store.owner.note(set.Objects), s.store.placeholders.withdrawSubstituted(results),
		withdrawDefinedElsewhere(ctx, set, file, s, results))
	unread := english.ListFirst(set.UnreadUnsealers, 5) + " may deploy an unsealer"
	if withdraw(results, unread, func(_, cause, _ string) bool { return cause == "manual-unseal" && set.UnreadUnsealers != nil }) != nil {
		b.Notes = append(b.Notes, plain("Not checked: OPS-19: "+unread))
	}
	b.addUnseen(s.start)
	for _, result := range results {
		if traits.Replicas == 1 {
			dropStandbyFindings(&result.Check)
		}
		if result.ID == keysCheck {
			if err := b.failDisclosedKeys(set, &result); err != nil {
				return nil, err
			}
		}
		if !slices.ContainsFunc(results, func(cause runner.StaticResult) bool {
			return cause.ID == result.BlockedBy && cause.Status == report.Failed
		}) {
			result.BlockedBy = ""
		}
		b.addCheck(result.Check, result.Remaining, result.Settings)
		for _, w := range result.TypedWarnings() {
			f := Finding{Check: result.ID, Severity: Warning, Location: b.locate(w.Text, result.Settings), Message: plain(w.Text)}
			f.WarningCause = w.Cause
			if w.Advice != nil {
				f.Fix = plain(w.Advice.Fix)
			}
			b.Findings = append(b.Findings, f)
		}
	}
	b.warnAboutBlankKeys(ctx, set, traits)
	b.warnAboutCertificates(set)
	b.addMaintenance(traits)
	b.noteExemptions(traits)
	return b, nil
}

// upgradeSettings are the fields that the upgrade's findings are about.
var upgradeSettings = []string{
	"image", "selector", "serviceName", "podManagementPolicy", "volumeClaimTemplates", "storage", "seal",
	"readinessProbe", "livenessProbe", "startupProbe", "preStop", "postStart", "VAULT_API_ADDR", "VAULT_CLUSTER_ADDR",
	"replicas", "ordinals", "VAULT_RAFT_NODE_ID", "node_id", "tls_disable", "tls_require_and_verify_client_cert", "dnsNames", "issuerRef",
	"nodePort", "clusterIP", "serviceAccountName", "runAsUser", "volumeMounts",
}

func (b *builder) addUpgrade(ctx context.Context, base *builder, to string, changes []upgrade.Change) error {
	var deployed *target.Target
	if base != nil {
		deployed = base.target
	}
	result, err := upgrade.CheckManifests(ctx, deployed, b.target, to, changes)
	if err != nil {
		return err
	}
	if base != nil {
		compareObjects(base.subject, b.subject, result)
	}
	for _, warning := range result.Warnings {
		b.Findings = append(b.Findings, Finding{Check: upgrade.NextStartID, Severity: Warning, Location: b.locate(warning, upgradeSettings), Message: plain(warning)})
	}
	b.Upgrade = &Upgrade{From: result.From, To: plain(result.To), Uncovered: plain(result.Uncovered), Image: result.Image}
	for _, c := range result.Checks {
		if i := slices.IndexFunc(result.Findings, func(f upgrade.Finding) bool { return f.ID == c.ID }); i >= 0 {
			c.Findings = upgradeFindings(result.Findings[i], b.target.Workload())
		}
		for _, d := range result.Defects[c.ID] {
			c.Findings = append(c.Findings, transitionFinding(d, b.target.Workload()))
		}
		b.addCheck(c, "", upgradeSettings)
	}
	return nil
}

// upgradeFindings returns a finding for each hit.
func upgradeFindings(f upgrade.Finding, workload string) []report.Finding {
	advice := &report.Advice{Rank: int(conformance.RiskSafeguard), Problem: plain(report.Capitalized(f.Title)), Fix: plain(report.Capitalized(f.Fix)) + "."}
	switch {
	case slices.Contains(upgradesThatLoseData, f.ID):
		advice.Rank = int(conformance.RiskData)
	case f.Effect.Blocks():
		advice.Rank = int(conformance.RiskOutage)
	}
	findings := upgrade.Causes(f.ID, f.Hits, workload)
	for i := range findings {
		findings[i].Advice = advice
	}
	return findings
}

var upgradesThatLoseData = []string{"next-start", "downgrade"}

// addCheck adds a check with its findings, whose lines are those of the settings.
func (b *builder) addCheck(c report.Check, remaining string, settings []string) {
	check := Check{ID: c.ID, Level: c.Level, Assertion: c.Assertion, Status: NotChecked, Reason: plain(c.Reason)}
	switch {
	case c.Inapplicable:
		check.Status = NotApplicable
	case c.Status == report.Failed && c.BlockedBy != "":
		check.Status, check.BlockedBy = Blocked, c.BlockedBy
	case c.Status == report.Failed:
		check.Status = Failed
	case c.Status == report.Passed && remaining != "":
		check.Status, check.Reason = Partial, remaining
	case c.Status == report.Passed:
		check.Status = Passed
	}
	b.Checks = append(b.Checks, check)
	if c.Status == report.Failed || check.Status == Passed {
		c.Reason = check.Reason
		b.judged.Checks = append(b.judged.Checks, c)
	}
	b.addFindings(c, settings)
}

var (
	digits = regexp.MustCompile(`\d+`)
	// ofCluster matches the parts of messages that only make sense for a cluster.
	ofCluster = regexp.MustCompile(` \(created 0001-01-01T00:00:00Z\)|: the request failed\b|, and its effective value could not be read|: allow the kubeconfig user to read the ConfigMap .*`)
)

// plain prepares a message that may quote the manifests: one line without control characters, tokens or keys.
func plain(message string) string {
	message = bounded.Redact(ofCluster.ReplaceAllString(message, ""))
	return bounded.Printable(strings.Join(strings.Fields(message), " "))
}

// addMaintenance reports a release without security fixes. It is not a static part of its check, because nothing that
// the check asserts can be seen in manifests.
func (b *builder) addMaintenance(traits target.Traits) {
	if advice := maintenance.Of(traits, b.judged.Ended); advice.Warning != "" {
		b.Findings = append(b.Findings, Finding{
			Check: maintenance.CheckID, Severity: Warning, Location: b.locate("image", []string{"image"}), Message: advice.Warning,
		})
	} else if advice.Note != "" {
		b.Notes = append(b.Notes, advice.Note+".")
	}
}
