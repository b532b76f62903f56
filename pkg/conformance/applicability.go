package conformance

import (
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/util/version"

	"github.com/vaultproof/vaultproof/pkg/target"
)

// appliesTo reports whether the check applies to this version of Vault.
func (c Check) appliesTo(vault string) (bool, error) {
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
func (s *session) inapplicable(c Check) (string, error) {
	// Since refers to Vault releases. OpenBao forked from Vault 1.14 and numbers its own releases from 2.0.
	if c.Since != "" && s.traits.Product == target.ProductOpenBao {
		return fmt.Sprintf("requires Vault %s or later, and this is OpenBao %s", c.Since, s.about.VaultVersion), nil
	}
	applies, err := c.appliesTo(s.about.VaultVersion)
	if err != nil {
		return "", err
	}
	if !applies {
		return fmt.Sprintf("requires Vault %s or later, and this is %s", c.Since, s.about.VaultVersion), nil
	}
	if c.ID == writesCheck && s.writesImplied {
		faults := slices.DeleteFunc(Checks(), func(other Check) bool { return !isLoadedFault(other.ID) })
		if len(s.applicableIDs(faults)) == 0 { // its pass would be the run's only result
			return "no selected fault applies to this Vault", nil
		}
	}
	return s.outOfScope(c), nil
}

// dropInapplicable removes the checks that do not apply to the target from those that the verdict requires.
func (s *session) dropInapplicable(checks []Check) error {
	faults, applicable := 0, 0
	required := slices.Clone(s.required)
	for _, c := range checks {
		why, err := s.inapplicable(c)
		if err != nil && s.about.VaultVersion == "" {
			err = fmt.Errorf("no Vault pod reported its version (%s): check that the pods in namespace %s respond on the API port, "+
				"with a certificate that their CA verifies", s.traits.Unknown[target.TraitVersion], s.about.Namespace)
			if s.audit { // the objects may show the cause, and this check is inconclusive
				s.remark("Some checks have no result, because " + err.Error() + ".")
				err = nil
			}
		}
		if err != nil {
			return err
		}
		needed := slices.Contains(s.required, c.ID) && isLoadedFault(c.ID)
		if needed {
			faults++
		}
		if why != "" {
			required = slices.DeleteFunc(required, func(id string) bool { return id == c.ID })
		} else if needed {
			applicable++
		}
	}
	s.required = required
	if faults > 0 && applicable == 0 {
		s.gaps = append(s.gaps, fmt.Sprintf("Profile %s requires fault injection, "+
			"but none of its fault checks (%d) applies to this Vault, so resilience was not tested. "+
			"Use --profile smoke for a verdict without faults.", s.opts.Profile, faults))
	}
	return nil
}

// applicableIDs returns the IDs of the selected checks that are not known to be inapplicable to the target.
func (s *session) applicableIDs(checks []Check) []string {
	var ids []string
	for _, c := range checks {
		if why, _ := s.inapplicable(c); why == "" && slices.Contains(s.selected, c.ID) {
			ids = append(ids, c.ID)
		}
	}
	return ids
}

// isChaos reports whether a check injects faults.
func isChaos(id string) bool { return lookup(id).kind == Chaos }
