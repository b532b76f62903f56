package ops

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/nextstart"
	"github.com/vaultproof/vaultproof/suites/internal/walk"
)

// nextRestart is what the checks of the next restart evaluate.
type nextRestart struct {
	*nextstart.Start
	live    *nextstart.Running
	cluster nextstart.Cluster
	read    nextstart.Reader
}

// checkNextRestart returns the result of a check of the next restart. Evidence that is missing is a warning.
func checkNextRestart(ctx context.Context, r *conformance.Case, check func(nextRestart) nextstart.Report) error {
	read := func(do func(*api.Client) error) error { return walk.Read(ctx, r, do) }
	next, err := conformance.Share(ctx, r, "next restart", func(ctx context.Context) (next nextRestart, err error) {
		if next.Start, err = nextstart.Read(ctx, r.Target); err == nil {
			next.live, err = next.Observe(ctx, r.Target, r.Traits, read)
		}
		return next, err
	})
	if err != nil {
		r.Warn("the next restart was not checked: %v", err)
		return ctx.Err()
	}
	next.cluster, next.read = nextstart.NewCluster(ctx, r.Target.Client, r.Target.Namespace), read
	found := check(next)
	for _, warning := range nextRestartWarnings(found) {
		r.Warn("%s", warning)
	}
	return nextRestartFinding(found.Defects, func(id string) bool { return id != r.Check.ID && r.Runs(id) })
}

// plugins reads the plugin catalog once per run.
func (n nextRestart) plugins(ctx context.Context, r *conformance.Case) nextstart.Catalog {
	catalog, _ := conformance.Share(ctx, r, "plugin catalog", func(ctx context.Context) (nextstart.Catalog, error) {
		return n.ReadCatalog(ctx, n.live, n.read), nil // the catalog carries its own error
	})
	return catalog
}

// nextRestartWarnings lists the warnings, and the gaps by their cause.
func nextRestartWarnings(found nextstart.Report) []string {
	var causes []string
	parts := map[string][]string{}
	for _, gap := range found.Gaps {
		if parts[gap.Why] == nil {
			causes = append(causes, gap.Why)
		}
		if !slices.Contains(parts[gap.Why], gap.What) {
			parts[gap.Why] = append(parts[gap.Why], gap.What)
		}
	}
	warnings := slices.Clone(found.Warnings)
	for _, why := range causes {
		warnings = append(warnings, "could not check "+strings.Join(parts[why], ", ")+": "+why)
	}
	return warnings
}

// reportedByOtherCheck maps the defects that another check reports too to that check.
var reportedByOtherCheck = map[nextstart.Topic]string{
	nextstart.MissingObjects: "OPS-19", nextstart.ServiceAccount: "OPS-23", nextstart.Version: "OPS-09",
}

// nextRestartFinding describes the defects. If another check of the run reports them all, the result is part of that
// check's finding.
func nextRestartFinding(defects []nextstart.Defect, runs func(id string) bool) error {
	var own, others []string
	var cause string
	for _, d := range defects {
		if id := reportedByOtherCheck[d.Topic]; id != "" && runs(id) {
			others, cause = append(others, d.Where+": "+d.What), id
		} else {
			own = append(own, d.Where+": "+d.What)
		}
	}
	switch {
	case len(own) > 0:
		return errors.New(strings.Join(own, "; "))
	case len(others) > 0:
		return report.BlockedError{By: cause, Reason: strings.Join(others, "; ")}
	}
	return nil
}
