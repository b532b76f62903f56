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

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
)

// LoadAccepted reads the accepted findings in the YAML file at path. An empty path means none. Each entry must name one
// of ids or of [RemovedChecks], in any case; it is returned with their spelling. The error for an unknown ID ends with
// hint, which should say where the valid IDs are listed.
func LoadAccepted(path string, ids []string, hint string) ([]Acceptance, error) {
	if path == "" {
		return nil, nil
	}
	return bounded.Format[[]Acceptance]{
		Name:    "accepted findings file",
		Example: "- {check: " + example(ids) + ", reason: planned, owner: platform, until: 2027-03-31}",
		Check: func(s *bounded.Source, accepted *[]Acceptance) error {
			return checkAccepted(s, *accepted, ids, hint)
		},
	}.Load(path)
}

func checkAccepted(s *bounded.Source, accepted []Acceptance, ids []string, hint string) error {
	seen := map[string]int{} // lines by subject
	for i := range accepted {
		a, entry := &accepted[i], fmt.Sprintf("[%d]", i)
		known := slices.Index(ids, a.Check)
		if known < 0 {
			known = slices.IndexFunc(ids, func(id string) bool { return strings.EqualFold(id, bounded.Trim(a.Check)) })
		}
		removal := Removal(bounded.Trim(a.Check))
		switch {
		case known >= 0:
			a.Check = ids[known]
		case removal != "":
			a.Check = strings.ToUpper(bounded.Trim(a.Check))
			s.Warnf(entry+".check", "delete this entry, because %s", removal)
		}
		until, badDate := time.Parse("2006-1-2", strings.NewReplacer("/", "-", ".", "-").Replace(a.Until))
		switch {
		case a.Check == "":
			return s.Errorf(entry+".check", "check is required: add the ID of the finding, such as check: %s", example(ids))
		case known < 0 && removal == "":
			return s.Errorf(entry+".check", "unknown check %q: %s", a.Check, hint)
		case s.Blank(entry + ".object"):
			return s.Errorf(entry+".object", "object has no value for %s: set it, or remove the line to accept every object", a.Check)
		case a.Cause == "" && a.Object != "":
			return s.Errorf(entry+".object", "cause is required with object for %s: add the cause that the finding shows, or use --write-accepted", a.Check)
		case a.Cause == "" && a.Detail != "":
			return s.Errorf(entry+".detail", "cause is required with detail for %s: add the cause that the finding shows, or use --write-accepted", a.Check)
		case seen[a.Subject()] != 0:
			return s.Errorf(entry+".check", "check %s is already accepted on line %d: remove one of the entries", a.Subject(), seen[a.Subject()])
		case a.Reason == "":
			return s.Errorf(entry+".reason", "reason is required for %s: explain why the finding is acceptable", a.Check)
		case a.Owner == "":
			return s.Errorf(entry+".owner", "owner is required for %s: name the person or team that accepts the finding", a.Check)
		case a.Until == "":
			return s.Errorf(entry+".until", "until is required for %s: add the last day of the acceptance, such as until: 2027-03-31", a.Check)
		case badDate != nil:
			return s.Errorf(entry+".until", "invalid until %q for %s: use a date in the form YYYY-MM-DD, such as 2027-03-31", a.Until, a.Check)
		}
		a.Unreviewed = strings.EqualFold(bounded.Trim(a.Owner), placeholderOwner) || strings.HasPrefix(bounded.Trim(a.Reason), placeholderReason)
		seen[a.Subject()] = s.Line(entry + ".check")
		// No-break spaces are replaced last, because a file may repeat such an entry with regular ones.
		a.Until, a.Object = until.Format(time.DateOnly), oneLine(bounded.Trim(a.Object))
	}
	return nil
}

func example(ids []string) string {
	if len(ids) == 0 {
		return "TLS-04"
	}
	return ids[0]
}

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
		failedRestore := r.Drill != nil && c.ID != BackupAgeID && c.ID != RehearseKeysID
		if c.Status != Failed || failedRestore || c.blocked() && r.has(c.BlockedBy, Failed) {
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
