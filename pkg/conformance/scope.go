package conformance

import (
	"cmp"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// failoverProfile adapts to the cluster: it omits the faults whose capabilities are missing, and the verdict names them.
const failoverProfile = "failover"

// requested reports whether the user has selected a check with ExactIDOnly by its ID.
func (s *session) requested(c Check) bool {
	isID := func(glob string) bool { return strings.EqualFold(bounded.Trim(glob), c.ID) }
	return c.ExactIDOnly && slices.ContainsFunc(slices.Concat(s.opts.RunChecks, s.globs), isID)
}

// outOfScope returns why a check does not apply to the target in this run, or "" if it applies.
func (s *session) outOfScope(c Check) string {
	measured := c
	measured.Needs &^= c.MeasuredWithout
	if why := measured.Lacks(s.traits); why != "" {
		return why
	}
	if c.ExactIDOnly && !s.onKind && !s.requested(c) {
		return "outside the kind cluster, only --run-checks " + c.ID + " injects these faults"
	}
	if s.failover {
		return s.lacking.reason(c.Uses)
	}
	return ""
}

// measuresOnly reports whether a check runs although the target lacks what its budget depends on.
func (s *session) measuresOnly(c Check) bool {
	_, own := s.ownBudgets[c.ID]
	return !own && Check{Needs: c.MeasuredWithout}.Lacks(s.traits) != ""
}

// disruption describes how a check disrupts a Vault with these traits. It returns "" if the check does not.
func (c registered) disruption(t target.Traits) string {
	switch {
	case Check{Needs: c.check.DisruptsWith}.Lacks(t) != "":
		return ""
	case c.check.Breaks != "", c.check.Restarts != "":
		return cmp.Or(c.check.Breaks, c.check.Restarts)
	case c.check.Rehearsal, c.injectsFault():
		return "tests that " + c.check.Assertion
	}
	return ""
}

// injectsFault reports whether a check does more than restart a standby.
func (c registered) injectsFault() bool {
	return c.check.Breaks != "" || c.kind == Chaos && (!c.check.Last || c.check.InjectsFaults)
}

// needsUnsealer reports whether a check may leave a pod sealed, or evaluates the faults of other checks.
func (c registered) needsUnsealer() bool {
	return c.kind == Chaos && (c.check.Breaks != "" || c.check.Last) || c.check.Rehearsal || c.check.Area == rehearsalArea
}

// rehearsalArea is the area of the checks that restart standbys before any fault.
const rehearsalArea = "rehearsal"

// lacksUnsealer reports whether a check must not run because nothing would unseal a restarted pod.
func (s *session) lacksUnsealer(c registered) bool {
	none := s.traits.Unsealing == target.UnsealManual || s.traits.Unsealing == target.UnsealUnverified
	return none && !s.opts.Unseal && c.needsUnsealer()
}

// whyNoUnsealer returns why a restarted pod would not recover, and the check that reports it.
func (s *session) whyNoUnsealer() (check, reason string) {
	if s.traits.DataInMemory() {
		return cmp.Or(GatePersistence.checks()...), "Vault keeps its data in memory: use persistent storage"
	}
	return cmp.Or(GateUnsealer.checks()...), "no unsealer is known, so a restarted pod would stay sealed: " +
		"set unsealer in the target file, or set sharesFile and pass --unseal"
}

// MeasuresOnly reports whether the check has no budget for this Vault. Such a check reports its timings, and fails
// only for problems that do not depend on duration.
func (r *Case) MeasuresOnly() bool { return r.Budget == 0 }

// OnKind reports whether Vault runs on the kind cluster that vaultproof created.
func (r *Case) OnKind() bool { return r.session != nil && r.session.onKind }

// InSandbox reports whether Vault was deployed from adapted manifests, without the user's keys and services.
func (r *Case) InSandbox() bool { return r.session != nil && len(r.session.opts.Substitutions) > 0 }
