// Package baseline compares a run with earlier ones. [Compare] finds the checks that no longer pass since one run, and
// the timings that are slower by more than the noise of both. [Trend] compares the outages with those of several runs.
// Not intended for use outside vaultproof.
package baseline

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// largestBaseline is the size limit of a report.json, in bytes.
const largestBaseline = 64 << 20

// Load reads the report of the earlier run. The path is a report.json, or the directory of a run.
func Load(path string) (*report.Report, error) {
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		path = filepath.Join(path, report.JSONFile)
	}
	if err := checkEntries(path); err != nil {
		return nil, fmt.Errorf("invalid --baseline: %s is %w", path, err)
	}
	r, err := report.Read(path)
	var mismatch *json.UnmarshalTypeError
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, fmt.Errorf("there is no baseline at %s: pass the report.json of an earlier run with --baseline, or omit the flag", path)
	case errors.As(err, &mismatch):
		return nil, fmt.Errorf("the baseline %s is not a report.json (%s has the wrong type): pass the report.json of an earlier run with --baseline", path, cmp.Or(mismatch.Field, "the top-level value"))
	case err != nil:
		return nil, fmt.Errorf("invalid --baseline: %w", err)
	case len(r.Checks) == 0:
		return nil, fmt.Errorf("the baseline %s contains no check results to compare with: pass the report.json of a run that completed with --baseline", path)
	}
	return r, nil
}

// checkEntries rejects a file that would not fit in memory once it is decoded. It skips pipes, which can only be read
// once, and leaves read errors to report.Read.
func checkEntries(path string) error {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return nil
	}
	text, _ := bounded.ReadFile(path, largestBaseline)
	return bounded.CheckJSON(text)
}

// Compare returns the regressions since an earlier run.
func Compare(now, then *report.Report) *report.Baseline {
	b := &report.Baseline{
		RunID: then.RunID, Started: then.Started, Verdict: then.Verdict, VaultVersion: then.Target.VaultVersion,
		Failed: []string{}, Unproved: []string{}, Unasked: []string{}, Notes: notes(now, then),
	}
	if now.Load == then.Load { // a different load would explain a difference in timing
		b.Times = timings(now.Faults, then.Faults)
	}
	for _, before := range then.Checks {
		if before.Status != report.Passed {
			continue
		}
		i := slices.IndexFunc(now.Checks, func(c report.Check) bool { return c.ID == before.ID })
		switch {
		case i < 0 && report.Removal(before.ID) != "":
			b.Notes = append(b.Notes, fmt.Sprintf("Since run %s, the baseline, %s.", then.RunID, report.Removal(before.ID)))
		case i < 0 || now.Checks[i].Inapplicable || len(now.Chosen) > 0 && !slices.Contains(now.Chosen, before.ID):
			b.Unasked = append(b.Unasked, before.ID)
		case now.Checks[i].Status == report.Failed:
			b.Failed = append(b.Failed, before.ID)
		case now.Checks[i].Status != report.Passed:
			b.Unproved = append(b.Unproved, before.ID)
		}
	}
	b.Failed = causes(b.Failed, now.Checks)
	for _, ids := range [][]string{b.Failed, b.Unproved, b.Unasked} {
		slices.Sort(ids)
	}
	return b
}

// causes drops the regressions that are blocked by another one, so that one cause counts once.
func causes(failed []string, checks []report.Check) []string {
	return slices.DeleteFunc(slices.Clone(failed), func(id string) bool {
		return slices.ContainsFunc(checks, func(c report.Check) bool { return c.ID == id && slices.Contains(failed, c.BlockedBy) })
	})
}

// notes explains why the two runs' timings may differ even if Vault is unchanged.
func notes(now, then *report.Report) []string {
	all := []string{}
	if now.Target.Cluster != then.Target.Cluster {
		all = append(all, fmt.Sprintf("Run %s, the baseline, ran on cluster %s and this run on %s, which may explain differences in timing.",
			then.RunID, then.Target.Cluster, now.Target.Cluster))
	}
	if now.Load != then.Load {
		all = append(all, fmt.Sprintf("Run %s, the baseline, had an additional load of %d requests per second and this run %d, so timings are not compared.",
			then.RunID, then.Load, now.Load))
	}
	if then.Verdict != report.Certified {
		all = append(all, fmt.Sprintf("Run %s, the baseline, was itself %s.", then.RunID, then.Verdict))
	}
	return all
}
