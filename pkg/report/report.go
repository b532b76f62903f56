// Package report turns the results of a run into a verdict and into the files
// that people and pipelines read: report.json, junit.xml and one HTML page
// that needs nothing but itself. This reads the report of the latest run:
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

// Schema is the version of report.json. Fields may be added to it; a field
// that changes its meaning changes the version.
const Schema = "vaultproof.report/v1"

// Status is how a check ended.
type Status string

// The ways a check ends. Anything else counts as Inconclusive.
const (
	Passed       Status = "passed"
	Failed       Status = "failed"
	Skipped      Status = "skipped"
	Inconclusive Status = "inconclusive"
)

// Verdict is the judgement on the target as a whole.
type Verdict string

// The verdicts. Only Certified says that the target keeps its promises.
const (
	// Certified: every required check ran and no MUST failed.
	Certified Verdict = "certified"
	// NotCertified: the target broke a promise.
	NotCertified Verdict = "not-certified"
	// VerdictInconclusive: nothing broke, but not enough was proved.
	VerdictInconclusive Verdict = "inconclusive"
	// VerdictPassed: the checks that were chosen passed. It certifies nothing, for the profile
	// demands others too.
	VerdictPassed Verdict = "chosen-passed"
	// Infrastructure: the cluster or the tooling broke, so that the run says
	// nothing about the target.
	Infrastructure Verdict = "infrastructure"
)

// The levels of a check. Any other level is judged as Must.
const (
	Must   = "MUST"
	Should = "SHOULD"
)

// Report is all that a run found out. It is what report.json holds.
type Report struct {
	Schema  string    `json:"schema"`
	RunID   string    `json:"runId"`
	Seed    int64     `json:"seed"`
	Started time.Time `json:"started"`
	Ended   time.Time `json:"ended"`
	Target  Target    `json:"target"`
	Profile string    `json:"profile"`
	// Load is how many operations a second went to Vault beside those that outages are
	// timed by.
	Load int `json:"load,omitempty"`
	// Capacity is what the machine had to spare for that; nil if no fault was injected.
	Capacity *Capacity `json:"capacity,omitempty"`
	Verdict  Verdict   `json:"verdict"`
	// Categories are the separate results of resilience, hardening and operations. Older reports lack
	// them; see [Report.CategoryResults].
	Categories []CategoryResult `json:"categories,omitempty"`
	// Reasons are plain sentences, the weightiest first: why the verdict is
	// not certified, then what is worth knowing anyway.
	Reasons []string `json:"reasons"`
	// Broken is set by the runner when the cluster or the tooling failed, and
	// says what; the verdict is then Infrastructure.
	Broken string `json:"infrastructure,omitempty"`
	// Interrupted is set by the runner when the run ended early (Ctrl-C, a
	// panic), and says why; such a run never certifies.
	Interrupted string `json:"interrupted,omitempty"`
	// Required are the ids that the profile demands, as given to Judge.
	Required []string `json:"required"`
	// Chosen are the ids of the checks that the run was to make, if it left out some that the
	// profile demands.
	Chosen []string `json:"chosen,omitempty"`
	Checks []Check  `json:"checks"`
	Faults []Fault  `json:"faults"`
	// Gaps are sentences of the runner on what the profile is for and no check could show of this
	// target; such a run never certifies. Remarks are others, on how it was judged.
	Gaps    []string `json:"gaps,omitempty"`
	Remarks []string `json:"remarks,omitempty"`
	// Conditions are sentences that limit the verdict, such as that the run unsealed the pods itself.
	// They are shown with the verdict and do not change it.
	Conditions []string `json:"conditions,omitempty"`
	// LeftOut lists the checks of the profile that did not run because the cluster lacks the means.
	// Each of them is also in Checks, as skipped and Inapplicable.
	LeftOut []LeftOut `json:"leftOut,omitempty"`
	// Accepted are the findings that were accepted before the run.
	Accepted []Acceptance `json:"accepted,omitempty"`
	// LongerBudgets are the budgets given with -budgets that let outages last longer than vaultproof does, such
	// as "RES-01 10m0s instead of 8s".
	LongerBudgets []string `json:"longerBudgets,omitempty"`
	// Baseline is the comparison with an earlier run; nil if there was none.
	Baseline *Baseline `json:"baseline,omitempty"`

	dir string // where it was written to or loaded from, for Summary
}

// LeftOut is a group of checks that did not run for the same reason.
type LeftOut struct {
	// Checks are their ids.
	Checks []string `json:"checks"`
	// Reason says what the cluster lacks, such as "Chaos Mesh is not installed".
	Reason string `json:"reason"`
}

// Capacity says what the machine could spare before the first fault.
type Capacity struct {
	// Contention is how many times as long as on an idle machine work took on the load's node.
	Contention float64 `json:"contention"`
	// Rate is how many operations a second were left of the load by which outages are timed.
	Rate float64 `json:"rate"`
}

// Target describes what was tested.
type Target struct {
	Cluster           string `json:"cluster"`
	KubernetesVersion string `json:"kubernetesVersion"`
	VaultVersion      string `json:"vaultVersion"`
	// VaultBuild names the build of Vault that was tested, such as "conda-forge's build"; empty if unknown.
	VaultBuild string `json:"vaultBuild,omitempty"`
	// Images maps an image's name to its digest.
	Images    map[string]string `json:"images"`
	Namespace string            `json:"namespace"`
	Nodes     []Node            `json:"nodes"`
	// Found says how each thing of a Vault that others installed was found, and Unseen
	// why the rest was not.
	Found  map[string]string `json:"found,omitempty"`
	Unseen map[string]string `json:"unseen,omitempty"`
	// Traits are what kind of Vault it is.
	Traits []Trait `json:"traits,omitempty"`
}

// Trait is one thing that tells the kind of a Vault, such as its storage.
type Trait struct {
	Name string `json:"name"`
	// Value is empty if it is not known.
	Value string `json:"value,omitempty"`
	// How it was learnt, or why it was not.
	How string `json:"how,omitempty"`
}

// Node is one machine of the cluster.
type Node struct {
	Name string `json:"name"`
	// Role is what it is for, e.g. control-plane, vault, services.
	Role string `json:"role"`
	// Zone is its topology.kubernetes.io/zone; empty when it has none.
	Zone string `json:"zone,omitempty"`
}

// Check is the outcome of one check of the catalogue.
type Check struct {
	// ID is the permanent id, e.g. ACT-02.
	ID string `json:"id"`
	// Area groups checks, e.g. routing.
	Area string `json:"area"`
	// Level is MUST or SHOULD.
	Level string `json:"level"`
	// Assertion is what must hold, in one sentence.
	Assertion string `json:"assertion"`
	// Source is where the demand comes from: an issue, a document, a file.
	Source string `json:"source,omitempty"`
	Status Status `json:"status"`
	// Reason is what was seen, or why the check could not tell.
	Reason string `json:"reason,omitempty"`
	// BlockedBy is the id of the check whose finding decided this result; see [BlockedError]. A blocked
	// check that failed is part of that finding, and is accepted with it. One that was skipped is not.
	BlockedBy string `json:"blockedBy,omitempty"`
	// Advice is for the owner of a Vault that failed the check; nil if there is none.
	Advice *Advice `json:"advice,omitempty"`
	// Repeated says of each earlier try of the check why it was no judgement: the machine had no
	// processor time for its work.
	Repeated []string `json:"repeated,omitempty"`
	// Inapplicable: the demand is not made of this version of Vault, or of a Vault of
	// this kind, so that a check which was skipped for that leaves no gap.
	Inapplicable bool `json:"inapplicable,omitempty"`
	// Seconds is how long the check took.
	Seconds float64 `json:"seconds"`
	// Measurements are named numbers; the unit ends the name: outage_ms,
	// writes_total.
	Measurements map[string]float64 `json:"measurements,omitempty"`
}

// Advice is what the owner of a Vault should know first of a check that failed.
type Advice struct {
	// Problem is what is wrong, as a headline.
	Problem string `json:"problem"`
	// Cost is what that can cost, and Mend how to mend it.
	Cost string `json:"cost"`
	Mend string `json:"mend"`
	// Change has the lines of a manifest or a configuration to change, or commands, where they can
	// be known.
	Change string `json:"change,omitempty"`
	// Rank puts the worst first: 1, keys or data can be lost or read; 2, clients are not served; 3, a
	// safeguard is missing.
	Rank int `json:"rank"`
}

// Fault is one fault that was injected, and what it did.
type Fault struct {
	// ID is the check's id and the trial, e.g. RES-01#1.
	ID string `json:"id"`
	// Check is the id of the check that injected it.
	Check string `json:"check"`
	// Kind is what was done, e.g. pod-delete.
	Kind string `json:"kind"`
	// Target is to whom, e.g. vault-0 or zone-a.
	Target string `json:"target"`
	// InjectedAt is when the fault was asked for. Phases count from it.
	InjectedAt time.Time `json:"injectedAt"`
	// Witness is independent proof that the fault hit; empty when there is
	// none, which makes the run inconclusive.
	Witness     string    `json:"witness"`
	WitnessedAt time.Time `json:"witnessedAt,omitzero"`
	// EndingAt is when the fault began to be undone; zero if it ended by itself.
	EndingAt time.Time `json:"endingAt,omitzero"`
	// RecoveredAt is when the fault was undone; zero when it never was.
	RecoveredAt time.Time `json:"recoveredAt,omitzero"`
	// OutageMS is the time from the first failed to the first good operation,
	// in milliseconds; 0 when no operation failed.
	OutageMS float64 `json:"outageMs"`
	// BudgetMS is what the outage may last, in milliseconds; 0 means that no
	// budget is set.
	BudgetMS float64 `json:"budgetMs,omitempty"`
	// Unjudged says why the times of this fault are no measure of the target: the
	// machine was starved, or there was too little traffic. It is empty when they are
	// one.
	Unjudged string `json:"unjudged,omitempty"`
	Phases   Phases `json:"phases"`
	// AckedWritesLost counts the writes that Vault acknowledged and that
	// could not be read afterwards.
	AckedWritesLost int `json:"ackedWritesLost"`
}

// Phases are the milestones of a recovery, in milliseconds after the fault
// was injected; nil when the milestone was not seen or does not apply.
type Phases struct {
	// Detected: the first operation failed, or the first pod missed its active.
	Detected *float64 `json:"detected,omitempty"`
	// Elected: a new pod says that it is active.
	Elected *float64 `json:"elected,omitempty"`
	// Labelled: the new active alone bears vault-active=true.
	Labelled *float64 `json:"labelled,omitempty"`
	// Routed: the Service has the new active alone as its endpoint.
	Routed *float64 `json:"routed,omitempty"`
	// FirstWrite: the first acknowledged write after the outage.
	FirstWrite *float64 `json:"firstWrite,omitempty"`
	// Unsealed: the pod that was hit is unsealed again.
	Unsealed *float64 `json:"unsealed,omitempty"`
}

// asked reports whether the target was asked for what the check demands.
func (c Check) asked() bool { return !c.Inapplicable || c.Status != Skipped }

// NotApplicable is the Outcome of a check that was not asked of the target.
const NotApplicable = "not applicable"

// Outcome is how the check ended, in words: its status, NotApplicable or Blocked.
func (c Check) Outcome() string {
	if !c.asked() {
		return NotApplicable
	}
	if c.blocked() {
		return Blocked
	}
	return string(c.Status)
}

// MS returns a pointer to ms, for filling Phases.
func MS(ms float64) *float64 { return &ms }
