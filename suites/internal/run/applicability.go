package run

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/onsi/ginkgo/v2"
	"k8s.io/apimachinery/pkg/util/version"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// appliesTo reports whether the check applies to this version of Vault.
func appliesTo(c conformance.Check, vault string) (bool, error) {
	if c.Since == "" {
		return true, nil
	}
	have, err := version.ParseGeneric(vault)
	if err != nil {
		return false, fmt.Errorf("determining whether %s applies to Vault version %q: %w", c.ID, vault, err)
	}
	since, err := version.ParseGeneric(c.Since)
	if err != nil {
		return false, fmt.Errorf("parsing Since of check %s: %w", c.ID, err)
	}
	return have.AtLeast(since), nil
}

// inapplicable returns the reason why a check does not apply to the target, or "" if it applies.
func (pl *planner) inapplicable(c conformance.Check) (string, error) {
	// Since refers to Vault releases. OpenBao forked from Vault 1.14 and numbers its own releases from 2.0.
	if c.Since != "" && pl.traits.Product == target.ProductOpenBao {
		return fmt.Sprintf("requires Vault %s or later, and this is OpenBao %s", c.Since, pl.version), nil
	}
	applies, err := appliesTo(c, pl.version)
	if err != nil {
		return "", err
	}
	if !applies {
		return fmt.Sprintf("requires Vault %s or later, and this is %s", c.Since, pl.version), nil
	}
	// Without a fault, its pass would be the run's only result.
	if c.ID == writesCheck && pl.writesImplied && len(pl.applicableFaults()) == 0 {
		return "no selected fault applies to this Vault", nil
	}
	return pl.outOfScope(c), nil
}

// dropInapplicable removes the checks that do not apply to the target from those that the verdict requires.
func (in *inspector) dropInapplicable(checks []conformance.Check) error {
	faults, applicable := 0, 0
	required := slices.Clone(in.plan.required)
	for _, c := range checks {
		why, err := in.plan.inapplicable(c)
		if err != nil && in.plan.version == "" {
			err = fmt.Errorf("no Vault pod reported its version (%s): check that the pods in namespace %s respond on the API port, "+
				"with a certificate that their CA verifies", in.plan.traits.Unknown[target.TraitVersion], in.vault.about.Namespace)
			if in.plan.audit { // the objects may show the cause, and this check is inconclusive
				in.results.remark("Some checks have no result, because " + err.Error() + ".")
				err = nil
			}
		}
		if err != nil {
			return err
		}
		needed := slices.Contains(in.plan.required, c.ID) && isLoadedFault(c.ID)
		if needed {
			faults++
		}
		if why != "" {
			required = slices.DeleteFunc(required, func(id string) bool { return id == c.ID })
		} else if needed {
			applicable++
		}
	}
	in.plan.required = required
	if faults > 0 && applicable == 0 {
		in.results.gaps = append(in.results.gaps, fmt.Sprintf("Profile %s requires fault injection, "+
			"but none of its fault checks (%d) applies to this Vault, so resilience was not tested. "+
			"Use --profile smoke for a verdict without faults.", in.plan.opts.Profile, faults))
	}
	return nil
}

// applicableIDs returns the IDs of the selected checks that are not known to be inapplicable to the target.
func (pl *planner) applicableIDs(checks []conformance.Check) []string {
	var ids []string
	for _, c := range checks {
		if why, _ := pl.inapplicable(c); why == "" && pl.selects(c.ID) {
			ids = append(ids, c.ID)
		}
	}
	return ids
}

// applicableFaults returns those of applicableIDs that inject a fault while the load runs.
func (pl *planner) applicableFaults() []string {
	return pl.applicableIDs(slices.DeleteFunc(conformance.Checks(), func(c conformance.Check) bool { return !isLoadedFault(c.ID) }))
}

// failoverProfile adapts to the cluster: it omits the faults whose capabilities are missing, and the verdict names them.
// Without those of Chaos Mesh, it certifies nothing.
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
	if c.SandboxOnly && pl.opts.Sandbox == nil {
		return "it runs only with --manifests, because it can destroy Vault's keys"
	}
	if c.ExactIDOnly && !pl.onKind && !pl.requested(c) {
		return "outside the kind cluster, only --run-checks " + c.ID + " injects these faults"
	}
	if pl.failover && !pl.runsGameDay(c.ID) { // each named fault reports what it lacks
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
		"set unsealer in the target file, or pass --keys-file and --unseal"
}

// requiredOf returns the checks that the verdict depends on: those of the profile and of the user's requests, except the
// ones that turned out not to be applicable. A request without any other check is required even then, so that the run
// does not pass without it.
func (pl *planner) requiredOf(results []report.Check) []string {
	applicable := func(ids []string) []string {
		return slices.DeleteFunc(slices.Clone(ids), func(id string) bool {
			return slices.ContainsFunc(results, func(c report.Check) bool { return c.ID == id && c.Inapplicable })
		})
	}
	required := applicable(pl.required)
	for _, request := range pl.requests() {
		ids := applicable(request)
		if len(ids) == 0 {
			ids = request
		}
		required = append(required, ids...)
	}
	slices.Sort(required)
	return slices.Compact(required)
}

// requests returns the selected checks of each ID or pattern that the user asked for. At least one check of each must
// run. A profile is no such request, because it serves Vaults of every architecture.
func (pl *planner) requests() (requests [][]string) {
	selected := slices.DeleteFunc(conformance.Checks(), func(c conformance.Check) bool { return !pl.selects(c.ID) })
	for _, glob := range pl.opts.RunChecks {
		ids, _ := match([]string{glob}, selected) // readOptions has validated it
		requests = append(requests, ids)
	}
	for _, c := range selected {
		if strings.Contains(pl.filters, c.ID) || pl.requested(c) {
			requests = append(requests, []string{c.ID})
		}
	}
	return requests
}

// selectingFilters returns the text of Ginkgo's flags that select specs. Call it before RunSpecs, which replaces them.
func selectingFilters() string {
	config, _ := ginkgo.GinkgoConfiguration()
	return strings.ToUpper(config.LabelFilter + " " + strings.Join(config.FocusStrings, " "))
}
