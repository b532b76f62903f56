// Package preflight finds what would stop a run with faults, without changing anything: missing permissions, and
// NetworkPolicies that block the prober. It reads the required permissions from the files in deploy/access.
package preflight

import (
	"errors"
	"fmt"
	"strings"
)

// Result is what a preflight check found.
type Result struct {
	// Blockers are the problems with which the run could inject no fault, each with its fix.
	Blockers []string
	// Notes are sentences about what affects only some checks, or could not be verified.
	Notes []string
}

// Add appends another result.
func (r *Result) Add(other Result) {
	r.Blockers = append(r.Blockers, other.Blockers...)
	r.Notes = append(r.Notes, other.Notes...)
}

// Err returns an error with all blockers, or nil.
func (r Result) Err() error {
	if len(r.Blockers) == 0 {
		return nil
	}
	return errors.New("the run would fail: " + strings.Join(r.Blockers, "; "))
}

func unverified(what string, err error) Result {
	return Result{Notes: []string{fmt.Sprintf("Cannot verify %s: %s.", what, strings.Join(strings.Fields(err.Error()), " "))}}
}
