package conformance

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// ManifestsID is the ID of findings about the input of vaultproof lint. A run ignores its acceptances, so that both can
// read the same file.
const ManifestsID = "manifests"

// Static declares the part of a check that manifests can decide. vaultproof lint runs it, and so does an audit.
type Static struct {
	// Body evaluates that part. Its target serves the objects of the manifests, with pods made from the template, and
	// returns target.ErrNotRunning for anything else. If Body is nil, the check's own body runs until it gets that
	// error.
	Body func(ctx context.Context, r *Case) error
	// Remaining names what only a cluster can show, such as "whether the CNI enforces the policies".
	Remaining string
	// Decisive means that the check has passed in full if the body returns nil. Otherwise it is partly checked.
	Decisive bool
	// Superseded means that the check's own body decides the same question with more evidence, such as the nodes or the
	// running pods. An audit then runs Body only if the own body has no result. Otherwise it reports the findings of both.
	Superseded bool
	// Settings names the fields, environment variables and Vault settings that a finding is about. The finding gets
	// the line of the first one that it mentions, or else of the first one that the manifests contain.
	Settings []string
}

var statics = map[string]Static{}

// Lint registers the static part of a check. Call it from a package-level variable: var _ = Lint(…). It panics if the
// check already has one, or if a part that is not Decisive lacks Remaining.
func Lint(check Check, static Static) bool {
	if _, twice := statics[check.ID]; twice || !static.Decisive && static.Remaining == "" {
		panic(fmt.Errorf("check %s must have at most one static part, and that must set Remaining or Decisive", check.ID))
	}
	statics[check.ID] = static
	return true
}

// StaticResult is the result of a check for manifests. It is skipped if the check has no static part.
type StaticResult struct {
	report.Check
	// Remaining is set if the status is passed, but a part of the check requires a cluster.
	Remaining string
	// Defects are the parts of the reason of a failure, one for each joined error.
	Defects []string
	// Settings is copied from [Static].
	Settings []string
	// WarningObjects has the object of each warning from [Case.WarnAbout].
	WarningObjects map[string]string
}

// RunStatic evaluates every registered check, in the order of their IDs, against a target from
// [target.FindInManifests].
func RunStatic(ctx context.Context, t *target.Target) ([]StaticResult, error) {
	traits, err := TraitsOf(ctx, t)
	if err != nil {
		return nil, err
	}
	if !traits.Entrance { // it may be defined in other manifests
		traits.Unknown[target.TraitEntrance] = "the manifests contain no ingress"
	}
	s := &session{target: t, traits: traits, log: timeline.New(nil), about: report.Target{VaultVersion: traits.Version}}
	var results []StaticResult
	var checks []report.Check
	for _, check := range Checks() {
		result, err := s.runStatic(ctx, lookup(check.ID))
		if err != nil {
			return nil, fmt.Errorf("evaluating %s: %w", check.ID, err)
		}
		results = append(results, result)
		checks = append(checks, result.Check)
	}
	linkCauses(checks, nil)
	for i := range results {
		results[i].Check = checks[i]
	}
	return results, ctx.Err()
}

// evaluateStatic returns the result of a check's static part as an error.
func (s *session) evaluateStatic(ctx context.Context, c registered) (*Case, error) {
	static, declared := statics[c.check.ID]
	r := s.newCase(c.check, func(func(context.Context) error) {}) // nothing can be created, so nothing is cleaned up
	applicable := c.check
	applicable.Needs &^= applicable.MeasuredWithout
	applicable.ExactIDOnly = false
	why, versionErr := s.inapplicable(applicable)
	switch {
	case versionErr != nil:
		return r, r.Skip("it applies to Vault %s and later, and the tag of the image is not a version", c.check.Since)
	case why != "" && (declared || s.traits.Unknown[target.TraitSeal] == ""):
		return r, r.NotApplicable("%s", why)
	case !declared:
		return r, r.Skip("")
	case static.Body == nil:
		return r, s.guard(func() error { return c.body(parallelSpec{ctx}, r) })
	}
	return r, r.conclude(s.guard(func() error { return static.Body(ctx, r) }))
}

func (s *session) runStatic(ctx context.Context, c registered) (StaticResult, error) {
	static := statics[c.check.ID]
	r, err := s.evaluateStatic(ctx, c)
	if errors.Is(err, errPanicked) {
		return StaticResult{}, err
	}
	stopped := static.Body == nil && errors.Is(err, target.ErrNotRunning)
	if stopped {
		err = nil
	} else if errors.Is(err, target.ErrNotRunning) {
		err = r.ObservationError(err)
	}
	checks := []report.Check{r.result(err, 0)}
	if checks[0].Status == report.Failed { // sorting the catalog for every check would take a fifth of a run
		advise(checks, Checks())
	}
	result := StaticResult{Check: checks[0], Settings: static.Settings, WarningObjects: map[string]string{}}
	for _, w := range r.warnings {
		result.WarningObjects[w.Text] = w.object
	}
	for _, f := range result.Findings {
		result.Defects = append(result.Defects, f.Observed...)
	}
	if err == nil && (stopped || !static.Decisive) {
		result.Remaining = cmp.Or(static.Remaining, "the running Vault")
	}
	return result, nil
}
