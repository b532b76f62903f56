package vaultmatch

import (
	"github.com/onsi/gomega/types"

	"github.com/vaultproof/vaultproof/pkg/target"
)

// BeWhole is the former name of BeHealthy.
//
// Deprecated: use [BeHealthy].
func BeWhole(vault *target.Target) types.GomegaMatcher {
	return BeHealthy(vault)
}
