// Package restart predicts whether a restarted Vault pod would recover. It registers no check, so that the library can
// evaluate the restart preconditions without adding checks to a program's runs.
package restart

import (
	"context"
	"slices"
	"strings"

	"github.com/hashicorp/vault/api"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

// Next is the input of the checks that evaluate the next restart.
type Next struct {
	*nextstart.Start
	Live    *nextstart.Running
	Cluster nextstart.Cluster
	read    nextstart.Reader
}

// Inspect returns the defects that check finds by comparing the next restart with the running pods.
func Inspect(ctx context.Context, r *conformance.Case, check func(Next) nextstart.Report) []assess.Defect {
	return InspectPart(ctx, r, func(next Next) nextstart.Report {
		found := check(next)
		found.Gaps = append(found.Gaps, next.FailedRequests(next.Live)...)
		return found
	})
}

// InspectPart is Inspect for a check that reports every failed request that it depends on. These
// checks decide whether the run restarts any pod, so they repeat their requests once after a transient error.
func InspectPart(ctx context.Context, r *conformance.Case, check func(Next) nextstart.Report) []assess.Defect {
	read := func(do func(*api.Client) error) error { return walk.Read(ctx, r, do) }
	observe := func(ctx context.Context) (next Next, err error) {
		if next.Start, err = nextstart.Read(ctx, r.Target); err == nil {
			next.Live, err = next.Observe(ctx, r.Target, r.Traits, read)
		}
		return next, err
	}
	next, err := conformance.Share(ctx, r, "next restart", func(ctx context.Context) (Next, error) {
		if next, err := observe(ctx); err == nil && !anyTransient(next.FailedRequests(next.Live)) {
			return next, nil
		}
		return observe(ctx)
	})
	if err != nil {
		r.Unchecked("the next restart", err)
		return nil
	}
	evaluate := func() nextstart.Report {
		next.Cluster, next.read = nextstart.NewCluster(ctx, r.Target.Client, r.Target.Namespace), read
		return check(next)
	}
	found := evaluate()
	if len(found.Defects) == 0 && anyTransient(found.Gaps) {
		found = evaluate()
	}
	_ = groupGaps(found.Result).Record(r) // it has no defects
	return found.Defects
}

// HaveNoDefects matches an empty list of defects.
func HaveNoDefects(r *conformance.Case) OmegaMatcher {
	return conformance.Matcher(func(defects []assess.Defect) error {
		return r.Proven(nextRestartFinding(defects, func(id string) bool { return id != r.Check.ID && r.Runs(id) }))
	})
}

// UnlessSkipped returns the result of a check without defects that evaluates one topic: not applicable if that had to be
// skipped, and otherwise a pass. A failed request has already made the check inconclusive, unless an audit excuses it.
func UnlessSkipped(r *conformance.Case, found nextstart.Report, topic assess.Topic) error {
	for _, gap := range found.Gaps {
		if gap.Topic == topic {
			return r.NotApplicable("could not check %s: %s", gap.What, gap.Why)
		}
	}
	return nil
}

func anyTransient(gaps []assess.Gap) bool {
	return slices.ContainsFunc(gaps, func(g assess.Gap) bool { return g.Transient })
}

// plugins reads the plugin catalog once per run.
func (n Next) plugins(ctx context.Context, r *conformance.Case) nextstart.Catalog {
	catalog, _ := conformance.Share(ctx, r, "plugin catalog", func(ctx context.Context) (nextstart.Catalog, error) {
		catalog := n.ReadCatalog(ctx, n.Live, n.read)
		if catalog.Transient() {
			catalog = n.ReadCatalog(ctx, n.Live, n.read)
		}
		return catalog, nil // the catalog carries its own error
	})
	return catalog
}

// groupGaps returns the warnings, and the gaps by their cause. A limit of the check is only a warning.
func groupGaps(found assess.Result) assess.Result {
	var causes []assess.Gap
	parts := map[string][]string{}
	for _, gap := range found.Gaps {
		if parts[gap.Why] == nil {
			causes = append(causes, gap)
		}
		if !slices.Contains(parts[gap.Why], gap.What) {
			parts[gap.Why] = append(parts[gap.Why], gap.What)
		}
	}
	result := found.OnlyWarnings()
	for _, cause := range causes {
		if what := strings.Join(parts[cause.Why], ", "); cause.Err != nil {
			result.Unchecked(what, cause.Err)
		} else {
			result.NotTested("could not check %s: %s", what, cause.Why)
		}
	}
	return result
}

// reportedByOtherCheck maps the defects that another check reports too to that check.
var reportedByOtherCheck = map[assess.Topic]string{
	nextstart.MissingObjects: "OPS-19", nextstart.ServiceAccount: "OPS-23", nextstart.Version: "OPS-09",
}

// nextRestartFinding describes the defects. If another check of the run reports them all, the result is part of that
// check's finding.
func nextRestartFinding(defects []assess.Defect, runs func(id string) bool) error {
	var own []error
	var others []string
	var cause string
	for _, d := range defects {
		if id := reportedByOtherCheck[d.Topic]; id != "" && runs(id) {
			others, cause = append(others, d.String()), id
		} else {
			own = append(own, d.Err())
		}
	}
	switch {
	case len(own) > 0:
		return conformance.Join("; ", own...)
	case len(others) > 0:
		return report.BlockedError{By: cause, Reason: strings.Join(others, "; ")}
	}
	return nil
}

// WithoutPods is the input of a check that needs only the pod template and its objects.
func WithoutPods(ctx context.Context, r *conformance.Case, start *nextstart.Start) Next {
	cluster := nextstart.NewCluster(ctx, r.Target.Client, r.Target.Namespace)
	return Next{Start: start, Live: nextstart.NotRunning(r.Traits), Cluster: cluster}
}

// OfNextStart evaluates the first start of a Vault that does not run yet. Gaps are no warnings, because the result
// already states that a part requires a cluster.
func OfNextStart(check func(context.Context, Next) nextstart.Report) func(context.Context, *conformance.Case) error {
	return func(ctx context.Context, r *conformance.Case) error {
		return nextstart.OfConfig(func(r *conformance.Case, start *nextstart.Start) error {
			found := check(ctx, WithoutPods(ctx, r, start))
			live := r.Target.LiveTemplate() != nil
			found.Gaps = slices.DeleteFunc(found.Gaps, func(g assess.Gap) bool { return !live || g.Err == nil })
			found.Warnings = slices.DeleteFunc(found.Warnings, func(w string) bool { return slices.Contains(found.Unverified, w) })
			found.Defects = slices.DeleteFunc(found.Defects, func(d assess.Defect) bool {
				return !live && (d.Topic == nextstart.ServiceAccount || d.Topic == nextstart.Volumes) // they may be created elsewhere
			})
			return found.RecordAll(r)
		})(ctx, r)
	}
}
