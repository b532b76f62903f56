package rollout

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/errortext"
	"github.com/vaultproof/vaultproof/suites/internal/measure"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade/runbook"
)

// Result is the record of an upgrade, and the JSON output of upgrade run and upgrade watch.
type Result struct {
	From  string `json:"from"`
	To    string `json:"to"`
	Image string `json:"image,omitempty"`
	// Answer is Go if the upgrade met all requirements.
	Answer  report.Answer `json:"answer"`
	Reasons []string      `json:"reasons,omitempty"`
	// Overridden lists the objections that --force overrode.
	Overridden []string `json:"overridden,omitempty"`
	// Check is the result of the pre-upgrade check, or nil if none ran.
	Check *upgrade.Result `json:"check,omitempty"`
	// Accepted describes the findings of the check that would have prevented the upgrade without their acceptance.
	Accepted []string `json:"accepted,omitempty"`
	// DryRun is the plan of a real run. It is nil unless this is a dry run.
	DryRun *Plan  `json:"dryRun,omitempty"`
	Steps  []Step `json:"steps,omitempty"`
	// Changes are the transitions of the pods' versions and active labels.
	Changes []Change `json:"changes,omitempty"`
	Clients *Clients `json:"clients,omitempty"`
	// Notes are informational and do not affect the answer.
	Notes []string `json:"notes,omitempty"`
	// Next has the shell commands to run after an incomplete upgrade.
	Next []string `json:"next,omitempty"`
	// Snapshot is the file that a rollback restores. It is empty if the upgrade has no snapshot.
	Snapshot string `json:"snapshot,omitempty"`
	// Back has the shell commands for a rollback after the new version has been active.
	Back []string `json:"back,omitempty"`
	// Substitutions list how a rehearsal differed from the manifests.
	Substitutions []report.Substitution `json:"substitutions,omitempty"`
	// ReportDir is the directory of the report and the rollback script; empty if they were not written.
	ReportDir string `json:"reportDir,omitempty"`

	step    string // run, watch or rehearse
	started time.Time
	// failures and doubts are the Reasons that fail the upgrade, and those that leave it without a result.
	failures, doubts []string
	podLost          bool           // another actor removed a pod, or a node failed
	rollback         []runbook.Step // the steps of Back
}

// Step is a pod replacement or an injected fault.
type Step struct {
	What  string    `json:"what"`
	Began time.Time `json:"began"`
	// Took is the time in seconds until Vault was healthy again, or 0 if it did not recover.
	Took float64 `json:"tookSeconds,omitempty"`
}

// Clients summarizes the impact on the read and write clients.
type Clients struct {
	Outages      []Outage `json:"outages"`
	Budget       float64  `json:"budgetSeconds"`
	Operations   int      `json:"operations"`
	Failed       int      `json:"failed"`
	Acknowledged int      `json:"acknowledgedWrites"`
	Lost         []string `json:"lostWrites"`
}

// Outage is a period in which Vault was unavailable.
type Outage struct {
	Start time.Time `json:"start"`
	Took  float64   `json:"tookSeconds"`
	// Error is the first error that a client received.
	Error string `json:"error"`
}

// Object adds a reason against the upgrade: a failure if answer is No, and otherwise a lack of evidence.
func (r *Result) Object(answer report.Answer, reason string) {
	if answer == report.No {
		r.failures = append(r.failures, reason)
	} else {
		r.doubts = append(r.doubts, reason)
	}
	r.Answer, r.Reasons = r.outcome().Answer(), slices.Concat(r.failures, r.doubts) // the deciding reason comes first
}

// judgeLoad stops the load and evaluates it. It first lets the load settle: clients reach a pod only some time after
// it is Ready, so a single-pod upgrade would otherwise end with an open outage.
func (r *Result) judgeLoad(ctx context.Context, load *measure.Load, budget time.Duration) {
	settled := load.Settle(ctx)
	seen, err := load.Stop(ctx)
	r.judgeClients(seen, errors.Join(settled, err), budget)
}

// judgeClients checks the clients' observations against the budget. err explains why they are incomplete.
func (r *Result) judgeClients(seen measure.Result, err error, budget time.Duration) {
	c := &Clients{
		Budget: budget.Seconds(), Operations: seen.Operations.Total, Failed: seen.Operations.Total - seen.Operations.OK,
		Acknowledged: seen.Acknowledged,
	}
	r.Clients = c
	for _, o := range seen.Outages {
		c.Outages = append(c.Outages, Outage{Start: o.Start, Took: o.Length().Seconds(), Error: o.FirstError})
	}
	for _, l := range seen.Lost {
		c.Lost = append(c.Lost, l.String())
	}
	if longest := probe.Longest(seen.Outages); longest.Open || longest.Length() > budget {
		how := "for " + round(longest.Length())
		if longest.Open {
			how = "from " + clock(longest.Start) + " until the end of the run"
		}
		r.Object(r.blame(), "Vault was unavailable to clients "+how+"; the budget is "+round(budget))
	}
	if len(c.Lost) > 0 {
		r.Object(report.No, "acknowledged writes were lost; the first is "+c.Lost[0])
	}
	if err != nil {
		r.Object(report.CannotTell, "the client measurements are incomplete: "+errortext.Why(err))
	}
}
