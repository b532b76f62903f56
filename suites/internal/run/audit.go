package run

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/conformance/outcome"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/chartfix"
)

// auditProfile only reads. The target's clients enforce that: see target.Options.RefuseWrites.
const auditProfile = "audit"

// auditable reports whether a check joins the profile audit without being listed. The checks of the vaultproof sidecar
// do not, because they read the unseal keys from the key store or create service account tokens.
func auditable(c conformance.Check) bool {
	return c.Concurrency == conformance.ReadOnly && !c.Needs.Include(conformance.NeedBootstrap)
}

// isAudit reports whether the profile is audit or includes it. It returns an error if the run would have to write.
func (pl *planner) isAudit() (bool, error) {
	profiles, err := loadProfiles(pl.opts.Profiles, conformance.Checks())
	if err != nil || !slices.Contains(profiles[pl.opts.Profile], auditProfile) {
		return false, err
	}
	if pl.opts.Unseal {
		return true, fmt.Errorf("profile %s only reads, so it cannot unseal pods: remove --unseal", pl.opts.Profile)
	}
	builtIn, err := requiredByBuiltIn(auditProfile, conformance.Checks())
	if err != nil {
		return true, err
	}
	var others []string
	for _, c := range conformance.Checks() {
		if pl.selects(c.ID) && !auditable(c) && !slices.Contains(builtIn, c.ID) {
			others = append(others, c.ID)
		}
	}
	if len(others) > 0 {
		return true, fmt.Errorf("profile %s only reads, so it cannot run %s: "+
			"select other checks, or run these with `vaultproof certify --run-checks`", pl.opts.Profile, strings.Join(others, ", "))
	}
	return true, nil
}

// An audit reports what lint would report for the same objects: it runs the static part of every check on them.

// auditRemainingChecks runs the static parts of the checks that an audit cannot run, because they create or restart pods.
func (ck *checker) auditRemainingChecks() {
	if ck.parallel == nil || ck.results.interrupted != "" {
		return
	}
	for _, c := range ck.plan.staticOnly() {
		ck.results.store(ck.auditStaticPart(ck.runContext(), c))
	}
}

// staticOnly returns the checks of which the run evaluates only the static part.
func (pl *planner) staticOnly() []registered {
	if !pl.audit || pl.partial() {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(registry.Checks), func(c registered) bool {
		_, declared := registry.Statics[c.Check.ID]
		return !declared || pl.selects(c.Check.ID) || pl.excludes(c.Check)
	})
}

// addChartFix adds the Helm values that fix the findings of a complete audit.
func (rn *runner) addChartFix(ctx context.Context, r *report.Report) {
	if !rn.plan.audit || rn.vault.target == nil || rn.results.incomplete() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, findingsTimeout)
	defer cancel()
	var err error
	r.FixValues, r.FixObjects, err = chartfix.ForAudit(ctx, rn.vault.target, r)
	if err != nil {
		slog.Warn("cannot suggest values for HashiCorp's chart", "reason", rn.results.secrets.redact(err.Error()))
	}
}

// withStaticPart adds the findings and warnings of a check's static part to its result in an audit.
func (ck *checker) withStaticPart(ctx context.Context, c registered, own report.Check) report.Check {
	static := registry.Statics[c.Check.ID]
	decided := own.Status == report.Passed || own.Status == report.Failed || own.Inapplicable && len(own.Excused) == 0
	if !ck.plan.audit || static.Body == nil || static.Superseded && decided {
		return own
	}
	part := ck.auditStaticPart(ctx, c)
	if own.Status == report.Failed && part.Status == report.Failed {
		var observed []string
		part.Findings = slices.DeleteFunc(part.Findings, func(f report.Finding) bool {
			return slices.ContainsFunc(own.Findings, func(other report.Finding) bool { return outcome.SameCause(f, other) })
		})
		for _, f := range part.Findings {
			observed = append(observed, f.Observed...)
		}
		part.Reason = strings.Join(slices.Compact(observed), "; ")
	}
	if part.Status == report.Skipped || part.Status == report.Failed && len(part.Findings) == 0 {
		part.Status = report.Passed // only its warnings are new
	}
	return withMonitorResult(own, part)
}

// auditStaticPart evaluates the static part of a check on the live objects. What lint would leave unchecked is a warning,
// and so is a permission that the audit's roles do not grant.
func (ck *checker) auditStaticPart(ctx context.Context, c registered) report.Check {
	ctx, cancel := context.WithTimeout(ctx, findingsTimeout)
	defer cancel()
	r := ck.newCase(c.Check, nil)
	objects, err := conformance.Share(ctx, r, "live objects", func(ctx context.Context) (*checker, error) { return ck.forObjects(ctx, nil) })
	if err == nil {
		r, err = objects.evaluateStatic(ctx, c, registry.Statics[c.Check.ID].Body)
	}
	evaluation(r).Audit()
	static, alone := registry.Statics[c.Check.ID], !ck.plan.selects(c.Check.ID)
	stopped := static.Body == nil && errors.Is(err, target.ErrNotRunning)
	switch status, _ := outcome.Of(err); {
	case status == report.Failed && !stopped:
	case alone && (stopped || err == nil && !static.Decisive):
		r.NotTested(outcome.NotEvaluated, cmp.Or(static.Remaining, "the running Vault"))
		err = nil
	case status == report.Inconclusive && !mayPassOnRetry(err) && !evaluation(r).LacksAuditRole(err),
		status == report.Skipped && alone && !errors.As(err, new(outcome.NotApplicable)):
		err = r.Undecidable("%v", err)
	}
	return evaluation(r).Result(err, 0)
}

// mayPassOnRetry reports whether a static part is inconclusive because of a failure, and not because of a limit.
func mayPassOnRetry(err error) bool {
	failed := errors.As(err, new(*apierrors.StatusError)) || errors.As(err, new(*url.Error)) || errors.Is(err, outcome.ErrPanicked)
	return failed && !outcome.OnlyDenied(err) && !errors.Is(err, target.ErrNotRunning)
}
