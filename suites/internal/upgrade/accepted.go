package upgrade

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// LineInText matches a line number in a message, as "line 3" or as HCL's "At 3:14".
var LineInText = regexp.MustCompile(`\bline (\d+)|\b[Aa]t (\d+):\d+`)

// Causes returns what the user can accept of a failed check: each of its hits.
func Causes(id string, hits []Hit, workload string) (findings []report.Finding) {
	for _, hit := range hits {
		message := hit.Where + ": " + hit.What
		findings = append(findings, report.Finding{
			Cause: id + "/" + storable(hit.cause.ID), Detail: storable(hit.cause.Detail),
			Object: workload, Observed: []string{message}, Legacy: true,
			Formerly: id + "/" + cmp.Or(hit.cause.Formerly, formerCause(message)),
		})
	}
	return findings
}

// formerCause returns the digest that release 56bb42a stored for a message. If you reword one of its messages, set the
// Formerly of the hit's cause from the old text.
func formerCause(message string) string {
	return fmt.Sprintf("%.4x", sha256.Sum256([]byte(LineInText.ReplaceAllString(message, ""))))
}

// causeOf returns the cause of a hit. Accepted files store it, so use only permanent words and names from the input.
func causeOf(names ...string) conformance.Cause {
	return conformance.Cause{ID: strings.Join(names, "/")}
}

// scoped distinguishes objects with the same name in different Vault namespaces.
func (f *facts) scoped(c conformance.Cause) conformance.Cause {
	if f.namespace != "" {
		c.ID = f.namespace + ":" + c.ID
	}
	return c
}

// digest is the detail for input that is too long or too sensitive to store.
func digest(input ...any) string {
	data, _ := json.Marshal(input) // strings and Kubernetes types always encode
	return fmt.Sprintf("sha256:%.4x", sha256.Sum256(data))
}

// storable digests a name that looks like a secret. Redacting it would make different names equal.
func storable(name string) string {
	if bounded.Redact(name) != name {
		return digest(name)
	}
	return name
}

// set is the detail for names in any order.
func set(names []string) string { return strings.Join(slices.Sorted(slices.Values(names)), ",") }

// uncheckedCause follows the ID of a check in the cause of what it could not see.
const uncheckedCause = "/unchecked"

// undecided marks a check as not fully decided. It counts as failed if that is accepted, so that the acceptance applies,
// or if it has hits, whose acceptances do not cover what was not seen.
func (r *Result) undecided(c report.Check, reason string) report.Check {
	unseen := report.Finding{Cause: c.ID + uncheckedCause, Object: r.workload, Observed: []string{reason}, Legacy: true}
	if c.Status == report.Passed {
		c.Status, c.Reason = report.Inconclusive, reason
	}
	if _, accepted := (&report.Report{Accepted: r.accepted}).AcceptanceOf(c.ID, unseen); accepted || c.Status == report.Failed {
		c.Status, c.Findings = report.Failed, append(c.Findings, unseen)
	}
	return c
}

// LoadOwnAccepted is LoadAccepted with only the built-in changes.
func LoadOwnAccepted(path string) ([]report.Acceptance, error) {
	changes, err := Changes("")
	if err != nil {
		return nil, err
	}
	return LoadAccepted(path, changes)
}
