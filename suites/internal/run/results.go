package run

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/vaultproof/vaultproof/pkg/base/owned"
	"github.com/vaultproof/vaultproof/pkg/conformance/outcome"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// results collects what a run has found. It is safe for concurrent use.
type results struct {
	accepted []report.Acceptance
	secrets  knownSecrets

	mu            sync.Mutex
	checks        map[string]report.Check
	injected      []report.Fault
	capacity      *report.Capacity // nil until the load has been measured
	gaps          []string         // what this run cannot verify about the target
	remarks       []string         // notes on how the run was evaluated
	conditions    []string         // conditions that qualify the verdict
	infraFailures []string
	interrupted   string
}

func newResults(accepted []report.Acceptance) *results {
	return &results{accepted: accepted, checks: map[string]report.Check{}}
}

// change modifies the results while it holds their lock.
func (rs *results) change(edit func()) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	edit()
}

// condition adds a sentence that qualifies the verdict.
func (rs *results) condition(sentence string) {
	rs.change(func() { rs.conditions = append(rs.conditions, sentence) })
}

func (rs *results) setCapacity(c report.Capacity) { rs.change(func() { rs.capacity = &c }) }

// state reports whether the run has injected a fault, and whether it was interrupted.
func (rs *results) state() (injected, interrupted bool) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	return len(rs.injected) > 0, rs.interrupted != ""
}

// store keeps the result of a check. A later attempt never replaces a failure.
func (rs *results) store(c report.Check) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	if rs.checks[c.ID].Status != report.Failed {
		rs.checks[c.ID] = c
	}
}

// result returns the result of a check, and whether it has one.
func (rs *results) result(id string) (report.Check, bool) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	c, ok := rs.checks[id]
	return c, ok
}

func (rs *results) amendFaults(edit func(*report.Fault)) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	for i := range rs.injected {
		edit(&rs.injected[i])
	}
}

// gap records something that the run cannot verify. A gap prevents certification.
func (rs *results) gap(sentence string) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	rs.gaps = append(rs.gaps, rs.secrets.redact(sentence))
}

// remark adds a note to the report about how the run was evaluated.
func (rs *results) remark(sentence string) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	if !slices.Contains(rs.remarks, sentence) {
		rs.remarks = append(rs.remarks, sentence)
	}
}

// recordInfraFailure records a failure of the cluster or the tooling, which takes precedence over all check results.
func (rs *results) recordInfraFailure(what string) {
	what = rs.secrets.redact(what)
	rs.mu.Lock()
	defer rs.mu.Unlock()
	if !slices.Contains(rs.infraFailures, what) {
		rs.infraFailures = append(rs.infraFailures, what)
	}
}

// interrupt records the first reason why the run stopped early.
func (rs *results) interrupt(reason string) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	rs.interrupted = cmp.Or(rs.interrupted, "stopped before all checks finished: "+reason)
}

// incomplete reports whether the run was interrupted, or its infrastructure failed.
func (rs *results) incomplete() bool {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	return rs.interrupted != "" || len(rs.infraFailures) > 0
}

// remarkKept adds the objects that the run left to an operator to the report.
func (rs *results) remarkKept(kept []*owned.Kept) {
	for _, k := range kept {
		rs.remark(k.Error())
	}
}

// whyNoResult returns the reason why a check has no result.
func (rs *results) whyNoResult(selected bool) string {
	switch {
	case !selected:
		return "excluded by --run-checks or a Ginkgo flag"
	case len(rs.infraFailures) > 0:
		return "did not run: " + rs.infraFailures[0]
	case rs.interrupted != "":
		return "did not run or did not finish: " + rs.interrupted
	default:
		return "did not finish"
	}
}

// accepts reports whether a check's findings are accepted today.
func (rs *results) accepts(c report.Check) bool {
	return (&report.Report{Ended: time.Now(), Accepted: rs.accepted}).Accepts(c)
}

// storeGate is like store, but adds new findings to an earlier failure, which may have been accepted.
func (rs *results) storeGate(gate report.Check) {
	rs.store(gate)
	rs.mu.Lock()
	defer rs.mu.Unlock()
	stored := rs.checks[gate.ID]
	for _, f := range gate.Findings {
		if !slices.ContainsFunc(stored.Findings, func(other report.Finding) bool { return outcome.SameCause(f, other) }) {
			stored.Findings = append(slices.Clip(stored.Findings), f)
			stored.Reason += "; " + strings.Join(f.Observed, "; ")
		}
	}
	rs.checks[gate.ID] = stored
}
