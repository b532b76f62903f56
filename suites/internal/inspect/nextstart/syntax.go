package nextstart

import (
	"errors"
	"fmt"
	"strconv"

	"k8s.io/apimachinery/pkg/util/version"

	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
)

// ErrRepeated means that a setting occurs twice in the same block. [Start.RejectsDuplicates] reports whether Vault
// starts with it.
var ErrRepeated = errors.New("duplicate setting")

// CheckSyntax parses an HCL or JSON configuration as Vault does at startup. The error wraps ErrRepeated if there is no
// other problem, and never quotes a value.
func CheckSyntax(text string) error {
	switch err := vaulthcl.CheckSyntax(text); {
	case err == nil:
		return nil
	case err.Duplicate:
		return fmt.Errorf("%w: %w", ErrRepeated, err)
	default:
		return fmt.Errorf("not valid HCL or JSON: %w", err)
	}
}

// AllowDuplicatesVariable makes some versions of Vault accept duplicate settings and policy attributes.
const AllowDuplicatesVariable = "VAULT_ALLOW_PENDING_REMOVAL_DUPLICATE_HCL_ATTRIBUTES"

var (
	rejectsDuplicatesByDefault = version.MustParseGeneric("1.21.0")
	rejectsDuplicatesAlways    = version.MustParseGeneric("2.0.4")
)

// FirstToRejectDuplicates returns the first version of Vault that does not start with a duplicate setting, given the
// variables of this pod. If AllowDuplicatesVariable is set but its value is unknown, it counts as true.
func (s *Start) FirstToRejectDuplicates() *version.Version {
	v := s.Environment(s.Vault())[AllowDuplicatesVariable]
	if allowed, _ := strconv.ParseBool(v.Value); allowed || v.Err != nil || v.ValueFrom != nil {
		return rejectsDuplicatesAlways
	}
	return rejectsDuplicatesByDefault
}

// RejectsDuplicates reports whether a product and version fails to start with a duplicate setting. An unknown version
// counts as the newest one.
func (s *Start) RejectsDuplicates(product, release string) bool {
	have, unknown := version.ParseGeneric(release)
	return product != target.ProductOpenBao && (unknown != nil || have.AtLeast(s.FirstToRejectDuplicates()))
}
