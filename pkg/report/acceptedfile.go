package report

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
)

// LoadAccepted reads the accepted findings in the YAML file at path. An empty path means none. Each entry must name one
// of ids, in any case; it is returned with the spelling in ids. The error for an unknown ID ends with hint, which should
// say where the valid IDs are listed.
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
		if known >= 0 {
			a.Check = ids[known]
		}
		until, badDate := time.Parse("2006-1-2", strings.NewReplacer("/", "-", ".", "-").Replace(a.Until))
		switch {
		case a.Check == "":
			return s.Errorf(entry+".check", "check is required: add the ID of the finding, such as check: %s", example(ids))
		case known < 0:
			return s.Errorf(entry+".check", "unknown check %q: %s", a.Check, hint)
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
