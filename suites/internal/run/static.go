package run

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/conformance/outcome"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// StaticResult is the result of a check for manifests. It is skipped if the check has no static part.
type StaticResult struct {
	report.Check
	// Remaining is set if the status is passed, but a part of the check requires a cluster.
	Remaining string
	// Defects are the parts of the reason of a failure, one for each joined error.
	Defects []string
	// Settings is copied from [conformance.Static].
	Settings []string
	// WarningObjects has the object of each warning from [conformance.Case.WarnAbout].
	WarningObjects map[string]string
}

// Manifests evaluates every registered check, in the order of their IDs, against a target from
// [target.FindInManifests].
func Manifests(ctx context.Context, t *target.Target) ([]StaticResult, error) {
	traits, err := TraitsOf(ctx, t)
	if err != nil {
		return nil, err
	}
	if !traits.Entrance { // it may be defined in other manifests
		traits.Unknown[target.TraitEntrance] = "the manifests contain no ingress"
	}
	ck := checkerOutsideRun(t, traits, nil)
	var results []StaticResult
	var checks []report.Check
	for _, check := range conformance.Checks() {
		result, err := ck.runStatic(ctx, lookup(check.ID))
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
func (ck *checker) evaluateStatic(ctx context.Context, c registered, body staticBody) (*conformance.Case, error) {
	_, declared := registry.Statics[c.Check.ID]
	r := ck.newCase(c.Check, func(func(context.Context) error) {}) // nothing can be created, so nothing is cleaned up
	applicable := c.Check
	applicable.Needs &^= applicable.MeasuredWithout
	applicable.ExactIDOnly, applicable.SandboxOnly = false, false
	why, versionErr := ck.plan.inapplicable(applicable)
	switch {
	case versionErr != nil:
		return r, r.Skip("it applies to Vault %s and later, and the tag of the image is not a version", c.Check.Since)
	case why != "" && (declared || ck.plan.traits.Unknown[target.TraitSeal] == ""):
		return r, r.NotApplicable("%s", why)
	case !declared:
		return r, r.Skip("")
	case body == nil:
		return r, outcome.Guard(func() error { return c.Body(parallelSpec{ctx}, r) })
	}
	return r, evaluation(r).Conclude(outcome.Guard(func() error { return body(ctx, r) }))
}

// staticBody is a body of a [conformance.Static].
type staticBody = func(context.Context, *conformance.Case) error

func (ck *checker) runStatic(ctx context.Context, c registered) (StaticResult, error) {
	static := registry.Statics[c.Check.ID]
	r, err := ck.evaluateStatic(ctx, c, static.Body)
	if errors.Is(err, outcome.ErrPanicked) {
		return StaticResult{}, err
	}
	stopped := static.Body == nil && errors.Is(err, target.ErrNotRunning)
	if stopped {
		err = nil
	} else if errors.Is(err, target.ErrNotRunning) {
		err = r.ObservationError(err)
	}
	checks := []report.Check{evaluation(r).Result(err, 0)}
	if checks[0].Status == report.Failed { // sorting the catalog for every check would take a fifth of a run
		advise(checks, conformance.Checks())
	}
	result := StaticResult{Check: checks[0], Settings: static.Settings, WarningObjects: map[string]string{}}
	for _, w := range evaluation(r).Warnings() {
		result.WarningObjects[w.Text] = w.Object
	}
	for _, f := range result.Findings {
		result.Defects = append(result.Defects, f.Observed...)
	}
	if err == nil && (stopped || !static.Decisive) {
		result.Remaining = cmp.Or(static.Remaining, "the running Vault")
	}
	return result, nil
}
