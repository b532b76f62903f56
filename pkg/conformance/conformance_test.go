package conformance

import (
	"errors"
	"fmt"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/conformance/outcome"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

func good() Check {
	return Check{ID: "ACT-01", Area: "routing", Level: Must, Assertion: "a", Source: "s", Observe: "o"}
}

func TestValidateRejectsAnIncompleteCheck(t *testing.T) {
	if err := good().validate(Chaos); err != nil {
		t.Fatal(err)
	}
	for name, edit := range map[string]func(*Check){
		"no id":             func(c *Check) { c.ID = "act1" },
		"no area":           func(c *Check) { c.Area = "" },
		"no level":          func(c *Check) { c.Level = "MAY" },
		"no assertion":      func(c *Check) { c.Assertion = "" },
		"no source":         func(c *Check) { c.Source = "" },
		"no observe":        func(c *Check) { c.Observe = "" },
		"a disruptive gate": func(c *Check) { c.Gate = GateAlways },
		"a fault in smoke":  func(c *Check) { c.Profiles, c.Breaks = ProfileSmoke, "deletes a pod" },
		"no fault":          func(c *Check) { c.Trials = 5 },
	} {
		c := good()
		edit(&c)
		if err := c.validate(Conformance); err == nil {
			t.Errorf("%s: accepted", name)
		}
	}
	if err := good().validate("other"); err == nil {
		t.Error("a check of an unknown kind was accepted")
	}
}

func TestOutcome(t *testing.T) {
	r := &Case{}
	for name, c := range map[string]struct {
		err  error
		want report.Status
	}{
		"passed":      {nil, report.Passed},
		"failed":      {errors.New("2 pods are active"), report.Failed},
		"skipped":     {fmt.Errorf("x: %w", r.Skip("no such feature")), report.Skipped},
		"no custody":  {r.ObservationError(target.ErrNoCustody), report.Skipped},
		"no chaos":    {fmt.Errorf("x: %w", fault.ErrUnavailable), report.Skipped},
		"no witness":  {fmt.Errorf("x: %w", fault.ErrNoWitness), report.Inconclusive},
		"cannot tell": {r.ObservationError(errors.New("forbidden")), report.Inconclusive},
	} {
		if got, reason := outcome.Of(c.err); got != c.want || (c.err != nil) != (reason != "") {
			t.Errorf("%s: %s (%s), want %s", name, got, reason, c.want)
		}
	}
	if r.ObservationError(nil) != nil {
		t.Error("ObservationError(nil) is an error")
	}
}
