package run

import (
	"cmp"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// failoverProfile adapts to the cluster: it omits the faults whose capabilities are missing, and the verdict names them.
const failoverProfile = "failover"

// requested reports whether the user has selected a check with ExactIDOnly by its ID.
func (pl *planner) requested(c conformance.Check) bool {
	isID := func(glob string) bool { return strings.EqualFold(bounded.Trim(glob), c.ID) }
	return c.ExactIDOnly && slices.ContainsFunc(slices.Concat(pl.opts.RunChecks, pl.globs), isID)
}

// outOfScope returns why a check does not apply to the target in this run, or "" if it applies.
func (pl *planner) outOfScope(c conformance.Check) string {
	measured := c
	measured.Needs &^= c.MeasuredWithout
	if why := measured.Lacks(pl.traits); why != "" {
		return why
	}
	if c.ExactIDOnly && !pl.onKind && !pl.requested(c) {
		return "outside the kind cluster, only --run-checks " + c.ID + " injects these faults"
	}
	if pl.failover {
		return pl.lacking.reason(c.Uses)
	}
	return ""
}

// measuresOnly reports whether a check runs although the target lacks what its budget depends on.
func (pl *planner) measuresOnly(c conformance.Check) bool {
	_, own := pl.budgets.own[c.ID]
	return !own && conformance.Check{Needs: c.MeasuredWithout}.Lacks(pl.traits) != ""
}

// needsUnsealer reports whether a check may leave a pod sealed, or evaluates the faults of other checks.
func needsUnsealer(c registered) bool {
	return c.Kind == conformance.Chaos && (c.Check.Breaks != "" || c.Check.Last) || c.Check.Rehearsal || c.Check.Area == rehearsalArea
}

// rehearsalArea is the area of the checks that restart standbys before any fault.
const rehearsalArea = "rehearsal"

// lacksUnsealer reports whether a check must not run because nothing would unseal a restarted pod.
func (pl *planner) lacksUnsealer(c registered) bool {
	none := pl.traits.Unsealing == target.UnsealManual || pl.traits.Unsealing == target.UnsealUnverified
	return none && !pl.opts.Unseal && needsUnsealer(c)
}

// whyNoUnsealer returns why a restarted pod would not recover, and the check that reports it.
func (pl *planner) whyNoUnsealer() (check, reason string) {
	if pl.traits.DataInMemory() {
		return cmp.Or(checksOfGate(conformance.GatePersistence)...), "Vault keeps its data in memory: use persistent storage"
	}
	return cmp.Or(checksOfGate(conformance.GateUnsealer)...), "no unsealer is known, so a restarted pod would stay sealed: " +
		"set unsealer in the target file, or set sharesFile and pass --unseal"
}
