package conformance

import (
	"fmt"
	"slices"

	"github.com/vaultproof/vaultproof/pkg/conformance/outcome"
)

// Cause is one reason for which a check can fail. An acceptance covers one cause on one object, so a check that can
// fail for several reasons returns an error of a Cause for each, combined with [errors.Join].
type Cause struct {
	// ID names the cause in accepted findings files, so it must never change. It is a few lowercase words with
	// hyphens, such as "too-many-evictions".
	ID string
	// Risk, Problem and Fix replace those of the check's [Remediation], if they are set.
	Risk         Risk
	Problem, Fix string
	// Example belongs to Fix. A cause with its own Fix does not get the Example of the check.
	Example string
	// Legacy means that the check reported this cause before acceptances named causes. An acceptance that names only
	// the check covers its Legacy causes, and its errors without a Cause.
	Legacy bool
	// Detail is set by [Cause.With].
	Detail string
	// Formerly is the ID under which a release reported this cause. Its acceptances still apply.
	Formerly string
	// KeepsTitle means that a warning with this cause is no exception to what a pass of the check states, because it is
	// about another subject. See [Case.WarnOf].
	KeepsTitle bool
	// Imminent means that the next restart of a pod is enough to do the harm. Summaries list such a finding before
	// others of its risk.
	Imminent bool
	// Blocks makes a finding of lint with this cause a restart precondition.
	Blocks Blocks
}

// Explain registers the causes of a check that have their own Problem, so that `vaultproof explain` lists every title
// under which the check reports a finding, and those that set Blocks. Call it from
// a package-level variable: var _ = Explain(…).
func Explain(check Check, causes ...Cause) bool {
	registry.Causes[check.ID] = append(registry.Causes[check.ID], causes...)
	return true
}

// OtherProblems returns the causes with a Problem that were registered with [Explain].
func (c Check) OtherProblems() []Cause {
	onlyBlocks := func(cause Cause) bool { return cause.Problem == "" && cause.Blocks != 0 }
	return slices.DeleteFunc(slices.Clone(registry.Causes[c.ID]), onlyBlocks)
}

// Of returns the cause for one of several instances in an object, such as a listener's address or a variable's name.
// Each instance is accepted separately. It must not be a secret, or change while the problem stays the same.
func (c Cause) Of(instance string) Cause {
	c.ID += "/" + instance
	return c
}

// With returns the cause for one form or degree of its problem, such as an open port or a log level. An acceptance that
// names a detail covers no other. Unlike [Cause.Of], it keeps the ID, so existing acceptances still apply. Take the
// detail from the configuration, never from a message or a secret.
func (c Cause) With(detail string) Cause {
	c.Detail = detail
	return c
}

// WithEach is like [Cause.With] for a failure that has any number of details.
func (c Cause) WithEach(details ...string) (all Causes) {
	if len(details) == 0 {
		return Causes{c}
	}
	for _, detail := range details {
		all = append(all, c.With(detail))
	}
	return all
}

// Errorf returns a failure with this cause. object is the kind and the name of the object to fix, such as
// "Service vault-active". It is empty for Vault's workload, its pods and its configuration.
func (c Cause) Errorf(object, format string, args ...any) error {
	return c.Wrap(object, fmt.Errorf(format, args...))
}

// Wrap is like Errorf for an existing error. It returns err unchanged if that is nil or no failure. The parts of err
// that already have a cause keep it.
func (c Cause) Wrap(object string, err error) error {
	if !IsFailure(err) {
		return err
	}
	return causedError{err, c, object}
}

// Causes are the causes of one failure, such as a message that lists several objects.
type Causes []Cause

// Errorf is like [Cause.Errorf].
func (all Causes) Errorf(object, format string, args ...any) error {
	return all.Wrap(object, fmt.Errorf(format, args...))
}

// Wrap is like [Cause.Wrap]. The failure has one message, and a finding for each cause.
func (all Causes) Wrap(object string, err error) error {
	if !IsFailure(err) || len(all) == 0 {
		return err
	}
	shared := outcome.Shared{Err: err}
	for _, c := range all {
		shared.Parts = append(shared.Parts, c.Wrap(object, err))
	}
	return shared
}

// causedError is a failure with its cause and its object.
type causedError struct {
	error
	cause  Cause
	object string
}

func (e causedError) Unwrap() error { return e.error }

// Join is like [errors.Join], with a separator between the messages in place of a line break.
func Join(separator string, errs ...error) error {
	errs = slices.DeleteFunc(slices.Clone(errs), func(err error) bool { return err == nil })
	if len(errs) == 0 {
		return nil
	}
	return outcome.List{Separator: separator, Errs: errs}
}

// Risk ranks the findings of a report: the lowest value comes first.
type Risk int

const (
	// RiskData means that keys or data can be lost or disclosed.
	RiskData Risk = iota + 1
	// RiskOutage means that clients can be left without Vault.
	RiskOutage
	// RiskSafeguard means that a safeguard is missing.
	RiskSafeguard
)

// Remediation explains a failed check to the operator of the Vault.
type Remediation struct {
	// Risk ranks the finding. A finding without a Risk is listed after the others.
	Risk Risk
	// Problem is the headline of the finding. If it is empty, the report shows the start of the check's error.
	Problem string
	// Impact is what can happen if the problem is not fixed.
	Impact string
	// Fix describes how to fix the problem. If that can break a running Vault or its clients, it states that first.
	Fix string
	// Example contains the manifest lines, configuration or commands of the fix. It is optional. See [InCluster] for
	// kubectl commands.
	Example string
}
