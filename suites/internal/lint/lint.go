// Package lint evaluates rendered manifests without a cluster. It serves their objects from memory as an API server
// would, so that discovery and the static parts of the checks (conformance.Static) run unchanged. The program must
// import the checks.
package lint

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/bounded"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/manifest"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/nextstart"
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
}

// subject is the Vault in a set of manifests.
type subject struct {
	vault  manifest.Vault
	store  *store
	target *target.Target
	start  *nextstart.Start
}

func find(ctx context.Context, set *manifest.Set, file target.File) (s subject, err error) {
	if s.vault, err = set.SelectVault(file.Namespace, cmp.Or(file.StatefulSet, file.Deployment)); err != nil {
		return s, err
	}
	file.Namespace, file.Container = cmp.Or(s.vault.GetNamespace(), file.Namespace, metav1.NamespaceDefault), cmp.Or(file.Container, s.vault.Container)
	if file.StatefulSet, file.Deployment = s.vault.GetName(), ""; s.vault.GetKind() == "Deployment" {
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
	accepted, err := report.LoadAccepted(opts.Accepted, append(ids, upgrade.ManifestIDs(changes)...), "use the ID that the finding shows")
	if err != nil {
		return nil, err
	}
	s, err := find(ctx, set, opts.Target)
	if err != nil {
		return nil, err
	}
	traits, err := s.target.Traits(ctx)
	if err != nil {
		return nil, err
	}
	b := builder{locator: newLocator(s.store, s.vault, s.start), Result: &Result{
		Schema: "vaultproof-lint/v1", Findings: append([]Finding{}, s.store.warnings...), Notes: notesOf(set, s.start),
		Vault: Vault{
			Location: locationOf(s.vault.Object, s.vault.Line),
			Product:  traits.Product, Version: traits.Version, Replicas: traits.Replicas, Storage: traits.Storage, Seal: traits.Seal,
		},
		judged: &report.Report{Ended: time.Now(), Accepted: accepted},
	}}
	results, err := conformance.RunStatic(ctx, s.target)
	if err != nil {
		return nil, err
	}
	slices.SortStableFunc(results, func(a, b conformance.StaticResult) int { return cmp.Compare(riskOf(a.Check), riskOf(b.Check)) })
	if opts.Base != nil || opts.To != "" {
		if err := b.addUpgrade(ctx, s, opts, changes); err != nil {
			return nil, err
		}
	}
	for _, result := range results {
		b.addStatic(result)
	}
	b.finish()
	return b.Result, nil
}

func riskOf(c report.Check) int {
	if c.Advice == nil || c.Advice.Rank == 0 {
		return int(conformance.RiskSafeguard) + 1
	}
	return c.Advice.Rank
}

func notesOf(set *manifest.Set, start *nextstart.Start) (notes []string) {
	const most = 10
	var absent []string
	for _, o := range start.Absent() {
		absent = append(absent, o.String())
	}
	if len(absent) > 0 {
		notes = append(notes, plain("Vault's pods require these objects, whose contents are not in the manifests and were not checked: "+strings.Join(absent, ", ")))
	}
	for _, skipped := range set.Skipped[:min(most, len(set.Skipped))] {
		notes = append(notes, plain("Skipped: "+skipped))
	}
	if len(set.Skipped) > most {
		notes = append(notes, fmt.Sprintf("Skipped %d more files and directories that are not rendered manifests", len(set.Skipped)-most))
	}
	return notes
}

// builder collects a Result.
type builder struct {
	*Result
	*locator
}

func (b builder) addStatic(result conformance.StaticResult) {
	b.addCheck(result.Check, result.Remaining)
	for _, warning := range result.Warnings {
		b.Findings = append(b.Findings, Finding{Check: result.ID, Severity: Warning, Location: b.locate(warning, result.Settings), Message: plain(warning)})
	}
	if result.Outcome() != string(report.Failed) {
		return
	}
	advice := cmp.Or(result.Advice, &report.Advice{})
	for _, message := range result.Defects {
		f := Finding{Location: b.locate(message, result.Settings), Problem: advice.Problem, Message: plain(message), Fix: advice.Mend, Example: advice.Change}
		// Checks report a defect of the template once for each pod.
		if !slices.ContainsFunc(b.Findings, func(other Finding) bool {
			return other.Check == result.ID && other.Location == f.Location && digits.ReplaceAllString(other.Message, "") == digits.ReplaceAllString(f.Message, "")
		}) {
			b.addFinding(result.Check, f)
		}
	}
}

// upgradeSettings are the fields that the upgrade's findings are about.
var upgradeSettings = []string{
	"image", "selector", "serviceName", "podManagementPolicy", "volumeClaimTemplates", "storage", "seal",
	"readinessProbe", "livenessProbe", "startupProbe", "preStop", "postStart", "VAULT_API_ADDR", "VAULT_CLUSTER_ADDR",
}

func (b builder) addUpgrade(ctx context.Context, s subject, opts Options, changes []upgrade.Change) error {
	var base subject
	if opts.Base != nil {
		var err error
		if base, err = find(ctx, opts.Base, opts.Target); err != nil {
			return fmt.Errorf("--base: %w", err)
		}
	}
	result, err := upgrade.CheckManifests(ctx, base.target, s.target, opts.To, changes)
	if err != nil {
		return err
	}
	b.Upgrade = &Upgrade{From: result.From, To: plain(result.To)}
	for _, c := range result.Checks {
		b.addCheck(c, "")
		for _, f := range result.Findings {
			for _, hit := range f.Hits {
				if message := hit.Where + ": " + hit.What; f.ID == c.ID {
					b.addFinding(c, Finding{Location: b.locate(message, upgradeSettings), Problem: plain(capitalized(f.Title)), Message: plain(message), Fix: plain(capitalized(f.Mend)) + "."})
				}
			}
		}
	}
	return nil
}

func (b builder) addCheck(c report.Check, remaining string) {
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
	if b.Checks = append(b.Checks, check); c.Status == report.Failed || check.Status == Passed {
		c.Reason = check.Reason
		b.judged.Checks = append(b.judged.Checks, c)
	}
}

// addFinding adds a finding of a failed check, with the severity that its level and its acceptance give it.
func (b builder) addFinding(c report.Check, f Finding) {
	if f.Check, f.Severity = c.ID, Error; c.Level == report.Should {
		f.Severity = Warning
	}
	for _, a := range b.judged.Accepted {
		switch {
		case a.Check != c.ID:
		case b.judged.Ended.Format(time.DateOnly) > a.Until:
			f.Acceptance = plain(fmt.Sprintf("the acceptance by %s expired after %s", a.Owner, a.Until))
		default:
			f.Severity, f.Acceptance = Accepted, plain(a.String())
		}
	}
	b.Findings = append(b.Findings, f)
}

func (b builder) finish() {
	order := []Severity{Error, Warning, Accepted}
	slices.SortStableFunc(b.Findings, func(x, y Finding) int {
		return cmp.Compare(slices.Index(order, x.Severity), slices.Index(order, y.Severity))
	})
	slices.SortStableFunc(b.Checks, func(x, y Check) int { return cmp.Compare(x.ID, y.ID) })
	report.Judge(b.judged, nil)
	if b.Verdict = Passed; b.judged.Verdict == report.NotCertified {
		b.Verdict = Failed
	}
}

var (
	digits = regexp.MustCompile(`\d+`)
	// ofCluster matches the parts of messages that only make sense for a cluster.
	ofCluster = regexp.MustCompile(` \(created 0001-01-01T00:00:00Z\)|: the request failed\b|, and its effective value could not be read`)
)

// plain prepares a message that may quote the manifests: one line without control characters, tokens or keys.
func plain(message string) string {
	message = bounded.Redact(ofCluster.ReplaceAllString(message, ""))
	return bounded.Printable(strings.Join(strings.Fields(message), " "))
}

func capitalized(text string) string {
	if text == "" || text[0] < 'a' || text[0] > 'z' || strings.ContainsAny(strings.Fields(text)[0], "_/.-") { // a setting keeps its spelling
		return text
	}
	return strings.ToUpper(text[:1]) + text[1:]
}
