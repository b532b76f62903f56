// Package report derives a verdict from the results of a run, and reads and writes the report files: report.json,
// junit.xml and a self-contained HTML page. This example reads the report of the latest run:
//
//	r, err := report.Load("artifacts/latest")
//	if err != nil {
//		return err
//	}
//	if r.Verdict != report.Certified {
//		return fmt.Errorf("Vault is %s: %s", r.Verdict, strings.Join(r.Reasons, "; "))
//	}
package report

import "time"

// Schema is the version of the report.json format. Adding a field keeps the version; changing the meaning of a field
// does not.
const Schema = "vaultproof.report/v1"

// Status is the result of a check.
type Status string

// The statuses of a check. Any other value is treated as Inconclusive.
const (
	Passed       Status = "passed"
	Failed       Status = "failed"
	Skipped      Status = "skipped"
	Inconclusive Status = "inconclusive"
)

// Verdict is the overall result of a run.
type Verdict string

// The verdicts. Only Certified means that the target meets the requirements of the profile.
const (
	// Certified means that every required check ran, and none failed without being accepted.
	Certified Verdict = "certified"
	// NotCertified means that a required check failed, an acknowledged write was lost, or a result regressed from
	// the baseline.
	NotCertified Verdict = "not-certified"
	// VerdictInconclusive means that no finding prevents certification, but the evidence is incomplete.
	VerdictInconclusive Verdict = "inconclusive"
	// VerdictPassed means that the checks that ran passed. It is not a certification, because the profile requires
	// other checks too, which were not selected or were left out.
	VerdictPassed Verdict = "chosen-passed"
	// Infrastructure means that a problem with the cluster or the tooling prevented a verdict on the target.
	Infrastructure Verdict = "infrastructure"
)

// The levels of a check. Any other level is treated as Must.
const (
	Must   = "MUST"
	Should = "SHOULD"
)

// Report contains all results of a run. It is the content of report.json.
type Report struct {
	Schema  string    `json:"schema"`
	RunID   string    `json:"runId"`
	Seed    int64     `json:"seed"`
	Started time.Time `json:"started"`
	Ended   time.Time `json:"ended"`
	Target  Target    `json:"target"`
	Profile string    `json:"profile"`
	// Load is the additional load in requests per second, which is not used to measure outages.
	Load int `json:"load,omitempty"`
	// Capacity is the machine's spare CPU capacity. It is nil if no fault was injected.
	Capacity *Capacity `json:"capacity,omitempty"`
	Verdict  Verdict   `json:"verdict"`
	// Categories are the separate results of resilience, hardening and operations. Older reports lack
	// them; see [Report.CategoryResults].
	Categories []CategoryResult `json:"categories,omitempty"`
	// Promises are the results of the four invariants. Older reports and upgrade checks lack them.
	Promises []Promise `json:"promises,omitempty"`
	// RequirePromises means that a promise that is not verified makes the run inconclusive.
	RequirePromises bool `json:"requirePromises,omitempty"`
	// Reasons are sentences that explain the verdict, most important first, followed by notes that do not affect it.
	Reasons []string `json:"reasons"`
	// Broken describes a failure of the cluster or the tooling. If the runner sets it, the verdict is
	// Infrastructure.
	Broken string `json:"infrastructure,omitempty"`
	// Interrupted is the reason why the run ended early, such as Ctrl-C. An interrupted run never certifies.
	Interrupted string `json:"interrupted,omitempty"`
	// Required lists the IDs of the checks that the profile requires, as passed to Judge.
	Required []string `json:"required"`
	// Chosen lists the IDs of the selected checks if the selection omits any that the profile requires.
	Chosen []string `json:"chosen,omitempty"`
	Checks []Check  `json:"checks"`
	Faults []Fault  `json:"faults"`
	// OOMKills are the containers in Vault's namespace or of its unsealer that ran out of memory during the run.
	OOMKills []OOMKill `json:"oomKills,omitempty"`
	// Gaps describe what the profile requires and no check could verify on this target. A run with gaps never
	// certifies. Remarks are notes on the evaluation that do not affect the verdict.
	Gaps    []string `json:"gaps,omitempty"`
	Remarks []string `json:"remarks,omitempty"`
	// Conditions are sentences that limit the verdict, such as that the run unsealed the pods itself.
	// They are shown with the verdict and do not change it.
	Conditions []string `json:"conditions,omitempty"`
	// Substitutions list how the tested Vault differs from the manifests that it was deployed from.
	Substitutions []Substitution `json:"substitutions,omitempty"`
	// LeftOut lists the checks of the profile that did not run because the cluster lacks a capability. Each is also
	// in Checks, as skipped and Inapplicable.
	LeftOut []LeftOut `json:"leftOut,omitempty"`
	// Untested lists the checks whose faults the run did not inject, whether or not the profile has them; see
	// [NotTested]. Each Reason states how to add them. Older reports, and runs that select no fault, lack it.
	Untested []LeftOut `json:"untested,omitempty"`
	// Accepted are the findings that were accepted before the run.
	Accepted []Acceptance `json:"accepted,omitempty"`
	// LongerBudgets lists the budgets from --budgets that are longer than the defaults, such as "RES-01 10m0s
	// instead of 8s".
	LongerBudgets []string `json:"longerBudgets,omitempty"`
	// Baseline is the comparison with an earlier run; nil if there was none.
	Baseline *Baseline `json:"baseline,omitempty"`
	// Trend is the comparison with the earlier runs in the artifacts directory. It is nil if none of them, nor this run,
	// measured an outage. Older reports lack it.
	Trend *Trend `json:"trend,omitempty"`
	// Upgrade is set only in the reports of gate, upgrade run, upgrade watch and drill.
	Upgrade *Upgrade `json:"upgrade,omitempty"`
	// Drill is set only in the report of a drill.
	Drill *Drill `json:"drill,omitempty"`
	// FixValues and FixObjects are YAML that fixes the findings of an audit of HashiCorp's chart: its values, and
	// additional objects. Older reports lack them.
	FixValues  string `json:"fixValues,omitempty"`
	FixObjects string `json:"fixObjects,omitempty"`

	dir string // where it was written to or loaded from, for Summary
}

// LeftOut is a group of checks that did not run for the same reason.
type LeftOut struct {
	// Checks are their ids.
	Checks []string `json:"checks"`
	// Reason states what the cluster lacks, such as "Chaos Mesh is not installed".
	Reason string `json:"reason"`
	// Required means that Vault is not certified without these checks.
	Required bool `json:"required,omitempty"`
}

// Capacity describes the machine's spare CPU capacity before the first fault.
type Capacity struct {
	// Contention is the factor by which work on the prober's node was slower than on an idle machine.
	Contention float64 `json:"contention"`
	// Rate is the rate, in requests per second, of the load that measures outages.
	Rate float64 `json:"rate"`
}

// Target describes what was tested.
type Target struct {
	Cluster           string `json:"cluster"`
	KubernetesVersion string `json:"kubernetesVersion"`
	VaultVersion      string `json:"vaultVersion"`
	// Context is the kubeconfig context. It is empty in a pod, and in older reports.
	Context string `json:"context,omitempty"`
	// VaultBuild names the build of Vault that was tested, such as "conda-forge's build"; empty if unknown.
	VaultBuild string `json:"vaultBuild,omitempty"`
	// Images maps an image's name to its digest.
	Images    map[string]string `json:"images"`
	Namespace string            `json:"namespace"`
	Nodes     []Node            `json:"nodes"`
	// Found describes how each resource of a Vault that vaultproof did not install was discovered. Unseen gives the
	// reason for each resource that was not.
	Found  map[string]string `json:"found,omitempty"`
	Unseen map[string]string `json:"unseen,omitempty"`
	// Traits describe the detected configuration.
	Traits []Trait `json:"traits,omitempty"`
	// Size is nil if the run ended during its setup. Older reports lack it.
	Size *Size `json:"size,omitempty"`
}

// Trait is one property of a Vault's configuration, such as its storage backend.
type Trait struct {
	Name string `json:"name"`
	// Value is empty if it is not known.
	Value string `json:"value,omitempty"`
	// How describes how the value was detected, or why it could not be.
	How string `json:"how,omitempty"`
}

// Label returns the name to display.
func (t Trait) Label() string { return Label(t.Name) }

// Node is one machine of the cluster.
type Node struct {
	Name string `json:"name"`
	// Role is the node's purpose, such as control-plane, vault or services.
	Role string `json:"role"`
	// Zone is its topology.kubernetes.io/zone; empty when it has none.
	Zone string `json:"zone,omitempty"`
}

// Check is the result of one check.
type Check struct {
	// ID is the permanent id, e.g. ACT-02.
	ID string `json:"id"`
	// Area groups checks, e.g. routing.
	Area string `json:"area"`
	// Level is MUST or SHOULD.
	Level string `json:"level"`
	// Title is a short form of Assertion. It is optional.
	Title string `json:"title,omitempty"`
	// Assertion states the requirement in one sentence.
	Assertion string `json:"assertion"`
	// Source is the origin of the requirement, such as an issue, a document or a file.
	Source string `json:"source,omitempty"`
	Status Status `json:"status"`
	// Reason describes what the check observed, or why it has no result.
	Reason string `json:"reason,omitempty"`
	// BlockedBy is the id of the check whose finding decided this result; see [BlockedError]. A blocked
	// check that failed is part of that finding, and is accepted with it. One that was skipped is not.
	BlockedBy string `json:"blockedBy,omitempty"`
	// Advice is the remediation of a failed check. It is nil if the check has none.
	Advice *Advice `json:"advice,omitempty"`
	// Findings are the causes of a failure. Older reports lack them.
	Findings []Finding `json:"findings,omitempty"`
	// Repeated holds the reason for each attempt that was discarded before its fault was injected, such as an
	// overloaded machine.
	Repeated []string `json:"repeated,omitempty"`
	// Inapplicable means that the check does not apply to this Vault's version or configuration, so skipping it does
	// not affect the verdict.
	Inapplicable bool `json:"inapplicable,omitempty"`
	// Denied means that the check is inconclusive only because of missing permissions.
	Denied bool `json:"denied,omitempty"`
	// Excused lists what the check needed and the role of the profile audit deliberately may not do, such as "read some
	// Secrets". Warnings has the parts that were not evaluated.
	Excused []string `json:"excused,omitempty"`
	// Seconds is how long the check took.
	Seconds float64 `json:"seconds"`
	// Measurements are named values. Each name ends with its unit, as in outage_ms or writes_total.
	Measurements map[string]float64 `json:"measurements,omitempty"`
	// Warnings are advice, and parts of the check that were not evaluated. They change neither Status nor the verdict.
	Warnings []string `json:"warnings,omitempty"`
	// WarningDetails classifies the Warnings. Older reports lack it; see [Check.TypedWarnings].
	WarningDetails []Warning `json:"warningDetails,omitempty"`
	// MeasuredOnly means that the check has no budget for this Vault, so a pass does not prove its Assertion.
	MeasuredOnly bool `json:"measuredOnly,omitempty"`
	// Verified is set if a pass has verified less than Title and Assertion state, or has made an exception. It is
	// shown in their place.
	Verified string `json:"verified,omitempty"`
	// Omitted names the objects that the check did not evaluate, although no request failed.
	Omitted []string `json:"omitted,omitempty"`
	// BudgetMS is the check's budget for this Vault in milliseconds, or 0 if it has none.
	BudgetMS float64 `json:"budgetMs,omitempty"`
	Limits
	// Coverage lists the collections of which the check examined only a sample.
	Coverage []Coverage `json:"coverage,omitempty"`
	// Expiries are the end dates and capacities that the check found.
	Expiries []Expiry `json:"expiries,omitempty"`
}

// Advice explains a failed check to the operator of the Vault.
type Advice struct {
	// Problem is the headline of the finding.
	Problem string `json:"problem"`
	// Cost is the impact of the problem.
	Cost string `json:"cost"`
	// Fix describes how to fix the problem.
	Fix string `json:"mend"`
	// Change contains the manifest lines, configuration or commands of the fix. It is optional.
	Change string `json:"change,omitempty"`
	// Rank is the risk: 1 if keys or data can be lost or disclosed, 2 if an outage is possible, 3 if a safeguard is
	// missing. Findings with any other value come after those; see [Consequence].
	Rank int `json:"rank"`
}

// Fault describes one injected fault and its effect.
type Fault struct {
	// ID is the check's id and the trial, e.g. RES-01#1.
	ID string `json:"id"`
	// Check is the id of the check that injected it.
	Check string `json:"check"`
	// Kind is the type of fault, such as pod-delete.
	Kind string `json:"kind"`
	// Target is what the fault was applied to, such as vault-0 or zone-a.
	Target string `json:"target"`
	// InjectedAt is when the fault was requested. Phases are measured from this time.
	InjectedAt time.Time `json:"injectedAt"`
	// Witness is independent evidence that the fault took effect. If it is empty, the run is inconclusive.
	Witness     string    `json:"witness"`
	WitnessedAt time.Time `json:"witnessedAt,omitzero"`
	// EndingAt is when reverting the fault started. It is zero if the fault ended by itself.
	EndingAt time.Time `json:"endingAt,omitzero"`
	// RecoveredAt is when the fault was reverted. It is zero if that never happened.
	RecoveredAt time.Time `json:"recoveredAt,omitzero"`
	// Active is the pod that was active before the fault, and Successor the last one that was elected during the trial.
	// Each is empty if none was observed.
	Active    string `json:"active,omitempty"`
	Successor string `json:"successor,omitempty"`
	// Standby means that the fault hit only standbys.
	Standby bool `json:"standby,omitempty"`
	// OutageMS is how long the prober was not served, in milliseconds, summed over the trial. It is 0 if no operation
	// failed.
	OutageMS float64 `json:"outageMs"`
	// Outages are the periods of which OutageMS is the sum. Older reports lack them. The pointer keeps Fault comparable.
	Outages *[]Interval `json:"outages,omitempty"`
	// LowerBound means that the outage lasted until the run undid the fault or ended the trial. It never meets a budget.
	LowerBound bool `json:"lowerBound,omitempty"`
	// FailedRequests counts the prober's requests that got an error or no response. Older reports lack it.
	FailedRequests *int `json:"failedRequests,omitempty"`
	// Failures divides them by how they failed. Older reports lack it.
	Failures *Failures `json:"failures,omitempty"`
	// DefaultClient is the outage of a vault/api client with the default transport, which keeps connections that the
	// prober discards. No budget applies to it. It is nil if it was not measured.
	DefaultClient *ClientOutage `json:"defaultClient,omitempty"`
	// BudgetMS is the longest allowed outage in milliseconds, or 0 if there is no budget.
	BudgetMS float64 `json:"budgetMs,omitempty"`
	Limits
	// Unjudged is the reason why this fault's timings are inconclusive: the load was incomplete, or the outage is over
	// budget by no more than an overloaded machine can explain. It is empty if the timings count.
	Unjudged string `json:"unjudged,omitempty"`
	// Overload is the evidence that the machine was overloaded during the fault, if it was. The timings still count
	// unless Unjudged is set.
	Overload string `json:"overload,omitempty"`
	Phases   Phases `json:"phases"`
	// ElectionMS is when a new leader was elected, and LoadingMS how long it then loaded its mounts and other state
	// before it became active. They and Diagnosis are nil if they were not observed.
	ElectionMS *float64   `json:"electionMs,omitempty"`
	LoadingMS  *float64   `json:"loadingMs,omitempty"`
	Diagnosis  *Diagnosis `json:"diagnosis,omitempty"`
	// Alerts is nil if the run had no Prometheus.
	Alerts *Alerts `json:"alerts,omitempty"`
	// AckedWritesLost counts the writes that Vault acknowledged and that
	// could not be read afterwards.
	AckedWritesLost int `json:"ackedWritesLost"`
}

// Interval is a period of time.
type Interval struct {
	Start time.Time `json:"start"`
	End   time.Time `json:"end"`
}

// ClientOutage is how long one client was not served in a trial. Its fields are like those of [Fault].
type ClientOutage struct {
	OutageMS       float64 `json:"outageMs"`
	LowerBound     bool    `json:"lowerBound,omitempty"`
	FailedRequests *int    `json:"failedRequests,omitempty"`
}

// Phases are the milestones of a recovery, in milliseconds after the fault
// was injected; nil when the milestone was not seen or does not apply.
type Phases struct {
	// Detected is when the first operation failed, or a pod first lost contact with the active pod.
	Detected *float64 `json:"detected,omitempty"`
	// Elected is when a new pod reported that it is active.
	Elected *float64 `json:"elected,omitempty"`
	// Labelled is when only the new active pod had the label vault-active=true.
	Labelled *float64 `json:"labelled,omitempty"`
	// Routed is when the new active pod was the only endpoint of the Service.
	Routed *float64 `json:"routed,omitempty"`
	// FirstWrite is when the first write after the outage was acknowledged.
	FirstWrite *float64 `json:"firstWrite,omitempty"`
	// Unsealed is when the affected pod was unsealed again.
	Unsealed *float64 `json:"unsealed,omitempty"`
}

// applicable reports whether the check applies to the target.
func (c Check) applicable() bool { return !c.Inapplicable || c.Status != Skipped }

// NotApplicable is the Outcome of a check that does not apply to the target.
const NotApplicable = "not applicable"

// Outcome returns the result for display: the check's status, NotApplicable or Blocked.
func (c Check) Outcome() string {
	if !c.applicable() {
		return NotApplicable
	}
	if c.blocked() {
		return Blocked
	}
	return string(c.Status)
}
