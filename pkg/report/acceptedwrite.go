package report

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"
)

const (
	// acceptedDays is how long a recorded finding stays accepted.
	acceptedDays = 90
	// placeholderOwner and the prefix placeholderReason mark a recorded finding that no user has reviewed.
	placeholderOwner, placeholderReason = "unassigned", "existing finding: "
)

const acceptedHeader = `# Findings recorded by vaultproof --write-accepted. Pass this file with --accepted to fail only on new ones.
# An entry accepts nothing until you replace its owner and its reason, or after its "until" date.
# Lost writes and checks that did not run cannot be accepted.
`

// CheckAcceptedPath returns an error if [WriteAccepted] could not create a file at path. Call it before the run.
func CheckAcceptedPath(path string) error {
	f, err := createAccepted(path)
	if err != nil {
		return err
	}
	if err := errors.Join(f.Close(), os.Remove(path)); err != nil {
		return fmt.Errorf("--write-accepted: %w", err)
	}
	return nil
}

// WriteAccepted records the findings of a judged run in a new file that [LoadAccepted] reads, and returns the
// number of entries. New findings are accepted for 90 days from now. The run's own acceptances are carried
// over unless they have expired or are no longer needed. It never overwrites a file, and writes none for
// a run that was interrupted or whose infrastructure failed, because its findings are incomplete.
func WriteAccepted(path string, r *Report, now time.Time) (n int, err error) {
	if r.Broken != "" || r.Interrupted != "" {
		return 0, fmt.Errorf("--write-accepted: %s was not written because the run did not complete: repeat the run", path)
	}
	entries := acceptancesFor(r, now)
	text := bytes.NewBufferString(acceptedHeader)
	for _, a := range entries {
		// Every escape that %q writes is also one of YAML's double-quoted style.
		fmt.Fprintf(text, "- check: %q\n", a.Check)
		for _, optional := range withValues([]fact{{"cause", a.Cause}, {"object", a.Object}, {"detail", a.Detail}}) {
			fmt.Fprintf(text, "  %s: %q\n", optional.Name, Redact([]byte(optional.Value)))
		}
		fmt.Fprintf(text, "  reason: %q\n  owner: %q\n  until: %q\n", Redact([]byte(a.Reason)), Redact([]byte(a.Owner)), a.Until)
	}
	f, err := createAccepted(path)
	if err != nil {
		return 0, err
	}
	_, err = text.WriteTo(f)
	if err := errors.Join(err, f.Close()); err != nil {
		return 0, fmt.Errorf("--write-accepted: %w", errors.Join(err, os.Remove(path)))
	}
	return len(entries), nil
}

func createAccepted(path string) (*os.File, error) {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	switch {
	case errors.Is(err, fs.ErrExist):
		return nil, fmt.Errorf("--write-accepted: %s already exists and is not overwritten: choose another path, or remove it first", path)
	case err != nil:
		return nil, fmt.Errorf("--write-accepted: %w: choose a file in a directory that exists and is writable", err)
	}
	return f, nil
}

// acceptancesFor returns one entry for each finding, sorted by check. A blocked check is recorded under its
// cause, which need not be part of the run.
func acceptancesFor(r *Report, now time.Time) []Acceptance {
	var entries []Acceptance
	add := func(a Acceptance) {
		if !slices.ContainsFunc(entries, func(e Acceptance) bool { return e.Subject() == a.Subject() }) {
			entries = append(entries, a)
		}
	}
	today := &Report{Ended: now, Accepted: slices.Clone(r.Accepted)}
	for i := range today.Accepted {
		today.Accepted[i].Unreviewed = false // so that a partly edited entry is carried over
	}
	for _, c := range inOrder(r.Checks) {
		if c.Status != Failed || c.blocked() && r.has(c.BlockedBy, Failed) {
			continue
		}
		for _, f := range r.reporting(c).ownFindings() {
			a, found := today.AcceptanceOf(c.findingID(), f)
			if !found || today.Expired(a) {
				c.Advice = cmp.Or(f.Advice, c.Advice)
				a = Acceptance{
					Check: c.findingID(), Reason: placeholderReason + oneLine(problemOf(c)),
					Owner: placeholderOwner, Until: now.AddDate(0, 0, acceptedDays).Format(time.DateOnly),
				}
			}
			if a.Cause == "" {
				a.Object = f.Object
			}
			a.Cause, a.Detail = cmp.Or(f.Cause, a.Cause), cmp.Or(f.Detail, a.Detail)
			add(a)
		}
	}
	for _, a := range today.Accepted {
		// An acceptance may still be needed if its check had no result in this run, or ended before that cause.
		obsolete := slices.ContainsFunc(r.Checks, func(c Check) bool {
			return a.broaderThan(c) || c.ID == a.Check && (c.Status == Passed || c.Status == Failed && (c.blocked() || a.Cause == ""))
		})
		if !obsolete && !today.Expired(a) {
			add(a)
		}
	}
	slices.SortFunc(entries, func(a, b Acceptance) int { return strings.Compare(a.Subject(), b.Subject()) })
	return entries
}

// problemOf is the headline of a failed check.
func problemOf(c Check) string {
	if c.Advice != nil && c.Advice.Problem != "" {
		return c.Advice.Problem
	}
	return first(reasonOf(c))
}
