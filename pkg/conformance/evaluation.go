package conformance

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance/outcome"
	"github.com/vaultproof/vaultproof/pkg/promisecheck"
	"github.com/vaultproof/vaultproof/pkg/record/leak"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// Host is what a run gives to a [Case] in addition to its exported fields. Only the runner needs it. The method of Case
// with the same name describes each value.
type Host struct {
	Runner
	Fixtures *Fixtures
	// Defer registers a function to run when the check ends.
	Defer func(func(context.Context) error)

	Selected []string
	Budgets  map[string]Budget
	Size     *report.Size
	// Forbidden has the effects that the run must not cause.
	Forbidden Lasting
	// Audit means that the run only reads.
	Audit bool
	// NeedsUnsealer means that the check may leave a pod sealed.
	NeedsUnsealer bool

	MayLogIn, MayReplaceVolume, SingleTrial, OnKind, InSandbox, UnsealsItself bool
}

// Runner receives what a check reports while it runs. Only the runner implements it.
type Runner interface {
	Redact(message string) string
	Runs(id string) bool
	BeginStep(id, step string)
	Discard(why string)
	Remark(sentence string)
	InfraFailure(what string)
	AddFault(report.Fault)
	AmendFaults(edit func(*report.Fault))
	KeepLogLine(pod, container string, at time.Time, line []byte)
	KeepExits(pod *corev1.Pod, isVault bool)
	KeepHistory(promisecheck.Judgement)
}

// redact removes secrets from a message. Outside a run, it recognizes them only by pattern.
func (r *Case) redact(message string) string {
	if r.host.Runner == nil {
		return leak.RedactText(message)
	}
	return r.host.Redact(message)
}

// Evaluation is the runner's view of a [Case]: it reads what the check has recorded. A check does not need it.
type Evaluation struct{ Case *Case }

// Bind connects the Case to its run, before the check starts.
func (e Evaluation) Bind(host Host) { e.Case.host = host }

// Audit evaluates what follows as a part of a read-only run.
func (e Evaluation) Audit() { e.Case.host.Audit = true }

// WrapCleanups replaces each function that the check passes to [Case.DeferCleanup] from now on.
func (e Evaluation) WrapCleanups(wrap func(func(context.Context) error) func(context.Context) error) {
	later := e.Case.host.Defer
	e.Case.host.Defer = func(f func(context.Context) error) { later(wrap(f)) }
}

// Conclude combines the error of a body with what the check has recorded, so that it cannot pass without its evidence.
func (e Evaluation) Conclude(err error) error { return e.Case.conclude(err) }

// Result converts a check's error to its result.
func (e Evaluation) Result(err error, took time.Duration) report.Check {
	return e.Case.result(err, took)
}

// ProvenFailure returns the failures of [Case.Proven], or nil.
func (e Evaluation) ProvenFailure() error { return e.Case.provenFailure() }

// FailedRequests returns what a failure hides, after Conclude.
func (e Evaluation) FailedRequests() error { return e.Case.failedRequests }

// ObjectName returns the name of an object in a finding.
func (e Evaluation) ObjectName(object string) string { return e.Case.objectName(object) }

// Defect is one part of a failure, or a warning. Only the runner needs it.
type Defect struct {
	Cause        Cause
	Object, Text string
}

// Defects returns the parts of a failure, each with its innermost cause.
func (Evaluation) Defects(err error) (defects []Defect) {
	for _, part := range split(err, causedError{}) {
		defects = append(defects, Defect{part.cause, part.object, part.message})
	}
	return defects
}

// Warnings returns the warnings of a check that has ended.
func (e Evaluation) Warnings() (warnings []Defect) {
	for _, w := range e.Case.warnings {
		warnings = append(warnings, Defect{w.cause, w.object, w.Text})
	}
	return warnings
}

// result converts a check's error to its result.
func (r *Case) result(err error, took time.Duration) report.Check {
	status, reason := outcome.Of(err)
	deciding := errors.Join(outcome.Decisive(err)...)
	r.mu.Lock()
	defer r.mu.Unlock()
	result := report.Check{
		ID: r.Check.ID, Area: r.Check.Area, Level: string(r.Check.Level), Assertion: r.Check.Assertion, Source: r.Check.Source,
		Title: r.Check.Title, MeasuredOnly: status == report.Passed && r.Check.MeasuredWithout != 0 && r.MeasuresOnly(),
		Status: status, Reason: r.redact(r.forProduct(reason)), Seconds: took.Seconds(),
		Measurements: maps.Clone(r.measurements), Repeated: slices.Clone(r.discarded),
		Coverage: slices.Clone(r.coverage), Expiries: slices.Clone(r.expiries),
		Omitted:      slices.Clone(r.omitted),
		Inapplicable: status == report.Skipped && errors.As(deciding, new(outcome.NotApplicable)),
		Denied:       status == report.Inconclusive && outcome.OnlyDenied(err),
		Excused:      slices.Clone(r.excused), BudgetMS: float64(r.Budget.Milliseconds()), Limits: r.Limits(r.Trials),
	}.WithCause(deciding)
	for _, w := range r.warnings {
		outcome.AddWarning(&result, w.Warning)
	}
	if result.Status == report.Passed {
		result.Verified = r.verifiedTitle()
	}
	if result.Status != report.Failed {
		return result
	}
	result.Findings = r.findingsOf(err)
	// The acceptance of another check's finding must not cover a cause of this one.
	if slices.ContainsFunc(result.Findings, func(f report.Finding) bool { return f.BlockedBy == "" && f.Cause != report.OtherCause }) {
		result.BlockedBy = ""
	}
	return result
}

// forProduct adapts a message to the cluster, and to OpenBao, whose chart has the same values.
func (r *Case) forProduct(message string) string {
	message = InCluster(r.Target, message)
	if r.Traits.Product != target.ProductOpenBao {
		return message
	}
	return strings.ReplaceAll(message, "HashiCorp's chart", "OpenBao's chart")
}
