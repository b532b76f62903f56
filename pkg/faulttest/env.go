package faulttest

import "github.com/vaultproof/vaultproof/pkg/fault"

// Faults returns the environment whose journal is undone when the load stops.
func (l *Load) Faults() *fault.Env { return l.faults }
