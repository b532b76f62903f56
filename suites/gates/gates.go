// Package gates provides the built-in restart preconditions to package faulttest, which cannot import suites/internal.
// Importing it registers no check.
// Not intended for use outside vaultproof.
package gates

import (
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/restart"
)

// BuiltIn returns the gates that can block the fault of a library test.
func BuiltIn() []conformance.LibraryGate { return restart.Gates() }
