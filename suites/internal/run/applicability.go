package run

import (
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/util/version"

	"github.com/vaultproof/vaultproof/pkg/conformance"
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
	if c.ID == writesCheck && pl.writesImplied {
		faults := slices.DeleteFunc(conformance.Checks(), func(other conformance.Check) bool { return !isLoadedFault(other.ID) })
		if len(pl.applicableIDs(faults)) == 0 { // its pass would be the run's only result
			return "no selected fault applies to this Vault", nil
		}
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
		if why, _ := pl.inapplicable(c); why == "" && slices.Contains(pl.selected, c.ID) {
			ids = append(ids, c.ID)
		}
	}
	return ids
}
