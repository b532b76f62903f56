// Package publish delivers the finished report of a job to every output that the user requested.
package publish

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/secure-systems-lab/go-securesystemslib/dsse"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/run/announce"
	"github.com/vaultproof/vaultproof/suites/internal/run/evidence"
)

// ErrIncomplete means that a report was published, but that some of its outputs could not be written.
var ErrIncomplete = errors.New("saving the results")

// Outputs are the destinations of a report.
type Outputs struct {
	conformance.OutputOptions
	// Signer signs the evidence. It is nil if that is unsigned.
	Signer dsse.Signer
	// JSON, if set, receives a copy of report.json.
	JSON io.Writer
}

// Result is what a job hands over.
type Result struct {
	Report *report.Report
	// Dir is the report's directory, which Save writes. Both are unset for a job that could not start.
	Dir  string
	Save func() error
	// Unsaved is the job's failure to store other evidence, such as its timeline.
	Unsaved error
	// Earlier are the previous runs, oldest first, with which the webhook compares this one.
	Earlier []*report.Report
	// EvidenceProfile, if set, replaces the name of the profile in the evidence.
	EvidenceProfile string
	// Unacceptable is the ID of a check that --accepted refuses, and that --write-accepted therefore omits.
	Unacceptable string
}

// acceptable returns the report without the check that cannot be accepted.
func (result Result) acceptable() *report.Report {
	r := *result.Report
	r.Checks = slices.DeleteFunc(slices.Clone(r.Checks), func(c report.Check) bool { return c.ID == result.Unacceptable })
	return &r
}

// Publish writes the report's directory, the JUnit file and the evidence, prints the result, records the findings to
// accept, and notifies the receivers. It attempts every output, even if another has failed or ctx has been canceled.
// If a file cannot be saved, it revokes a passing verdict, so that all outputs agree with the exit code.
func (o Outputs) Publish(ctx context.Context, result Result) error {
	ctx, r := context.WithoutCancel(ctx), result.Report
	o.DropOlder(r) // first, in case the volume is full
	revoke(r, result.Unsaved)
	unsaved := o.save(result)
	revoked := revoke(r, unsaved)
	unattested := o.writeEvidence(ctx, result)
	revoked = revoke(r, unattested) || revoked
	if revoked {
		_ = o.save(result) // the files must show the revoked verdict; the cause is already known
	}
	err := errors.Join(result.Unsaved, unsaved, unattested, o.printSummary(r), o.printJSON(result.Dir),
		o.RecordFindings(result.acceptable()))

	page := ""
	if result.Dir != "" {
		page = filepath.Join(result.Dir, report.HTMLFile)
	}
	announce.Places(o.OutputOptions).Notify(ctx, r, result.Earlier, page)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrIncomplete, err)
	}
	return nil
}

func (o Outputs) save(result Result) (err error) {
	if result.Save != nil {
		err = result.Save()
	}
	if o.JUnit != "" {
		err = errors.Join(err, report.WriteJUnit(o.JUnit, result.Report))
	}
	return err
}

// revoke withdraws a passing verdict if part of the results could not be saved, and reports whether it did.
func revoke(r *report.Report, unsaved error) bool {
	if unsaved == nil || report.ExitCode(r.Verdict) != 0 {
		return false
	}
	r.Broken = "cannot save the results: " + unsaved.Error()
	report.Judge(r, r.Required)
	return true
}

func (o Outputs) writeEvidence(ctx context.Context, result Result) error {
	if o.Evidence == "" {
		return nil
	}
	attested := *result.Report
	attested.Profile = cmp.Or(result.EvidenceProfile, attested.Profile)
	err := evidence.Write(ctx, o.Evidence, o.Signer, &attested)
	if errors.Is(err, evidence.ErrNoDigest) && attested.Verdict != report.Certified {
		// The job ended before it saw an image.
		slog.Warn("no evidence file was written for this run", "reason", err.Error())
		return nil
	}
	return err
}

func (o Outputs) printSummary(r *report.Report) error {
	switch {
	case o.NoSummary:
		return nil
	case o.Verbose:
		return report.VerboseSummary(o.Out, r)
	}
	return report.Summary(o.Out, r)
}

// printJSON copies the stored report, which is sorted and redacted.
func (o Outputs) printJSON(dir string) error {
	if o.JSON == nil {
		return nil
	}
	text, err := os.ReadFile(filepath.Join(dir, report.JSONFile))
	if err == nil {
		_, err = o.JSON.Write(text)
	}
	if err != nil {
		return fmt.Errorf("printing the report: %w", err)
	}
	return nil
}

// RecordFindings writes the file of --write-accepted. It writes nothing for an incomplete run, which may have missed
// findings.
func (o Outputs) RecordFindings(r *report.Report) error {
	if o.WriteAccepted == "" {
		return nil
	}
	if r.Broken != "" || r.Interrupted != "" {
		slog.Warn("--write-accepted: no file was written, because the run did not complete")
		return nil
	}
	n, err := report.WriteAccepted(o.WriteAccepted, r, time.Now())
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(o.Out, "Findings recorded in %s: %d. Set each owner and reason, then pass the file with --accepted.\n",
		o.WriteAccepted, n)
	return err
}
