package conformance

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/onsi/ginkgo/v2"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/conformance/outcome"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// Unchecked records that a request failed, so that a part of the check, such as "the auth roles", was not evaluated.
// The check continues. It can still fail, and is otherwise inconclusive, whatever it returns. In the profile audit, a
// permission that the documented role deliberately lacks is only a warning. Unchecked does nothing if err is nil.
//
// Use [Case.NotTested] for something that cannot be known although no request failed.
func (r *Case) Unchecked(what string, err error) {
	for _, cause := range outcome.Joined(err) {
		part := uncheckedPart{what, cause}
		if r.excuse(part) {
			continue
		}
		r.mu.Lock()
		if !slices.ContainsFunc(r.unchecked, func(other error) bool { return other.Error() == part.Error() }) {
			r.unchecked = append(r.unchecked, part)
		}
		r.mu.Unlock()
	}
}

// Requires returns nil if the kubeconfig user has the permissions that a part of the check needs. Return any other
// result unchanged: it makes the check inconclusive, and names the missing permissions.
func (r *Case) Requires(ctx context.Context, what string, needed ...target.Permission) error {
	missing, err := r.Target.Missing(ctx, needed)
	errs := []error{err}
	for _, p := range missing {
		errs = append(errs, uncheckedPart{what, outcome.MissingPermission(p)})
	}
	return r.ObservationError(errors.Join(errs...))
}

// Proven records a failure that no later event can explain, such as a setting that was read, and returns it. The check
// then fails even if it times out, returns another result or loses the cluster afterward. Proven records nothing if
// its argument is nil or another result.
func (r *Case) Proven(failure error) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if IsFailure(failure) && !slices.ContainsFunc(r.proven, func(other error) bool { return other.Error() == failure.Error() }) {
		r.proven = append(r.proven, failure)
	}
	return failure
}

// provenFailure returns the failures of Proven, or nil if there are none.
func (r *Case) provenFailure() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return errors.Join(r.proven...)
}

// withEvidence wraps a check, so that it cannot pass without its evidence.
func withEvidence(body Body) Body {
	return func(ctx ginkgo.SpecContext, r *Case) error { return r.conclude(body(ctx, r)) }
}

// conclude combines the result of a check with what it has recorded since the last call.
func (r *Case) conclude(err error) error {
	r.mu.Lock()
	unchecked := outcome.MissingEvidence(r.unchecked)
	r.unchecked = nil
	if len(unchecked) > 0 {
		r.failedRequests = unchecked
	}
	r.mu.Unlock()
	if proven := r.provenFailure(); proven != nil && !IsFailure(err) {
		if status, reason := outcome.Of(err); status == report.Inconclusive {
			r.failedRequests = err
			r.NotTested("%s", reason)
		}
		err = proven
	}
	if IsFailure(err) {
		for _, text := range unchecked.Texts() {
			r.NotTested("%s", text)
		}
		for _, proven := range outcome.Joined(r.provenFailure()) { // accepting the last cause must not hide an earlier one
			if errors.As(proven, new(causedError)) && !strings.Contains(err.Error(), proven.Error()) {
				err = errors.Join(err, proven)
			}
		}
		return err
	}
	err = r.withinAudit(err)
	if len(unchecked) == 0 {
		return err
	}
	if errors.As(err, new(outcome.Inconclusive)) || errors.As(err, new(outcome.Skipped)) {
		return append(outcome.MissingEvidence{err}, unchecked...)
	}
	return unchecked
}

// uncheckedPart is a part of a check whose request failed.
type uncheckedPart struct {
	what  string
	cause error
}

func (e uncheckedPart) Error() string {
	return "cannot check " + e.what + ": " + bounded.Sentence(e.cause)
}

func (e uncheckedPart) Unwrap() error { return e.cause }
