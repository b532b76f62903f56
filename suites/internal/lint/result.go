package lint

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// Status is the result of a check for manifests.
type Status string

// The statuses.
const (
	Failed Status = "failed"
	// Blocked means that the check fails because of another check's finding, and is accepted with it.
	Blocked Status = report.Blocked
	Passed  Status = "passed"
	// Partial means that the manifests have no defect, and the rest of the check requires a cluster.
	Partial       Status = "partly checked"
	NotChecked    Status = "not checked"
	NotApplicable Status = report.NotApplicable
)

// Severity is the effect of a finding on the verdict.
type Severity string

// The severities. Only Error fails the run.
const (
	Error    Severity = "error"
	Warning  Severity = "warning"
	Accepted Severity = "accepted"
)

// Risk is what a finding can lead to.
type Risk string

// The risks, from the most serious. [conformance.RiskData] is split into the loss of data and its exposure.
const (
	RiskData      Risk = "data"
	RiskOutage    Risk = "outage"
	RiskExposure  Risk = "exposure"
	RiskSafeguard Risk = "safeguard"
)

var risks = []Risk{RiskData, RiskOutage, RiskExposure, RiskSafeguard}

func riskOf(c report.Check, f report.Finding) Risk {
	switch rank := conformance.Risk(f.Rank()); {
	case rank == conformance.RiskData && c.Category() == report.Hardening:
		return RiskExposure
	case rank == conformance.RiskData:
		return RiskData
	case rank == conformance.RiskOutage:
		return RiskOutage
	}
	return RiskSafeguard
}

// ParseRisk returns the risk with a name.
func ParseRisk(name string) (Risk, error) {
	if !slices.Contains(risks, Risk(name)) {
		return "", errors.New("must be data, outage, exposure or safeguard")
	}
	return Risk(name), nil
}

// rank orders the risks. A warning has none, and comes last.
func (r Risk) rank() int {
	if r == "" {
		return len(risks)
	}
	return slices.Index(risks, r)
}

// inputID is the [Finding.Check] of findings about the input itself.
const inputID = conformance.ManifestsID

// Location is a line in the manifests.
type Location struct {
	File string `json:"file"`
	Line int    `json:"line"`
	// Object is the kind and the name of the object at that line.
	Object string `json:"object"`
	// Template is the file of the chart that Helm rendered the object from.
	Template string `json:"template,omitempty"`
}

// String returns "FILE:LINE".
func (l Location) String() string { return fmt.Sprintf("%s:%d", l.File, l.Line) }

// Finding is one defect or warning.
type Finding struct {
	Check    string   `json:"check"`
	Severity Severity `json:"severity"`
	Location
	// Problem is the headline of the check's remediation, and Message the check's observation.
	Problem string `json:"problem,omitempty"`
	Message string `json:"message"`
	Fix     string `json:"fix,omitempty"`
	Example string `json:"example,omitempty"`
	// Acceptance states who accepted the finding until when, or that the acceptance has expired.
	Acceptance string `json:"acceptance,omitempty"`
	// Risk, Cause and CauseObject are empty for advice. An acceptance names the last two as cause and object.
	Risk        Risk   `json:"risk,omitempty"`
	Cause       string `json:"cause,omitempty"`
	CauseObject string `json:"causeObject,omitempty"`
	// Detail is the form or the degree of the problem, as an acceptance names it.
	Detail string `json:"detail,omitempty"`
	// Introduced is set if there are base manifests. It is true if they do not have the finding.
	Introduced *bool `json:"introduced,omitempty"`
	// Related are other instances and consequences of the same cause.
	Related []Finding `json:"related,omitempty"`
	// Blocks lists the checks that cannot pass until the finding is fixed.
	Blocks []string `json:"blocks,omitempty"`
	// WarningCause identifies advice, if its check names a cause. It cannot be accepted.
	WarningCause string `json:"-"`

	source   report.Finding
	optional bool // its check is a SHOULD
	decisive bool // see manifest.Warning
}

// Check is the result of one check.
type Check struct {
	ID        string `json:"id"`
	Level     string `json:"level"`
	Assertion string `json:"assertion"`
	Status    Status `json:"status"`
	// Reason describes what was not checked, or why. It is empty for a check that always requires a cluster.
	Reason    string `json:"reason,omitempty"`
	BlockedBy string `json:"blockedBy,omitempty"`
}

// Vault describes the Vault in the manifests. Unknown values are empty.
type Vault struct {
	Location
	Product  string `json:"product,omitempty"`
	Version  string `json:"version,omitempty"`
	Replicas int    `json:"replicas"`
	Storage  string `json:"storage,omitempty"`
	Seal     string `json:"seal,omitempty"`
}

// Upgrade holds the versions that were compared.
type Upgrade struct {
	From string `json:"from"`
	To   string `json:"to"`
	// Uncovered explains why the list of known changes does not cover this upgrade; empty if it does.
	Uncovered string `json:"uncovered,omitempty"`
	// Image is the new image if it is in another repository than the current one.
	Image string `json:"-"`

	// The remaining fields are for the upgrade gate, and do not affect the verdict of lint.

	// Changed describes each image and script that differs from the base manifests.
	Changed []string `json:"-"`
	// ClientFindings are about the new images of containers other than the server.
	ClientFindings []Finding `json:"-"`
	// Untested names the agents and injectors with a new image.
	Untested []string `json:"-"`
}

// Result is the result of [Run], and the JSON output of the command.
type Result struct {
	Schema string `json:"schema"`
	// Verdict is Passed or Failed. Manifests never certify a Vault.
	Verdict Status   `json:"verdict"`
	Vault   Vault    `json:"vault"`
	Upgrade *Upgrade `json:"upgrade,omitempty"`
	// FailOn is [Options.FailOn].
	FailOn Risk `json:"failOn,omitempty"`
	// OnlyIntroduced is [Options.OnlyIntroduced].
	OnlyIntroduced bool `json:"onlyIntroduced,omitempty"`
	// Findings are ordered by risk, after a configuration that was not seen and disclosed secrets. General advice and
	// accepted findings come last.
	Findings []Finding `json:"findings"`
	Checks   []Check   `json:"checks"`
	// Notes describe the limits of the input.
	Notes []string `json:"notes,omitempty"`
	// FixValues and FixObjects are YAML that fixes findings in HashiCorp's chart: its values, and additional objects.
	FixValues  string `json:"fixValues,omitempty"`
	FixObjects string `json:"fixObjects,omitempty"`
	// Verbose adds the coverage to text and Markdown, and all details to text.
	Verbose bool `json:"-"`

	judged *report.Report
}

// Report returns the checks that failed or passed in full, as a report with a verdict.
func (r *Result) Report() *report.Report { return r.judged }

// Count returns the number of findings with a severity.
func (r *Result) Count(severity Severity) (n int) {
	for _, f := range r.Findings {
		if f.Severity == severity {
			n++
		}
	}
	return n
}

func (r *Result) checksWith(status Status) []Check {
	return slices.DeleteFunc(slices.Clone(r.Checks), func(c Check) bool { return c.Status != status })
}

func idsOf(checks []Check) string {
	var ids []string
	for _, c := range checks {
		ids = append(ids, c.ID)
	}
	return strings.Join(ids, ", ")
}
