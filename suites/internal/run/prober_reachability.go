package run

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/suites/internal/run/preflight"
)

// reachTimeout is how long the load may take to reach Vault: long enough for an election that happens to be under way.
const reachTimeout = 45 * time.Second

// awaitReach verifies, before any fault, that the prober is served and sees the pods. A service mesh, a NetworkPolicy or an
// ingress that rejects it would otherwise look like a failure of Vault.
func (t *traffic) awaitReach(ctx context.Context, log *timeline.Log) error {
	for limit := time.Now().Add(reachTimeout); ; {
		err := reached(log.Events())
		if err == nil {
			return nil
		}
		if time.Now().After(limit) {
			blocked, _ := preflight.BlockingPolicies(ctx, t.target) // the roles of earlier releases cannot list them
			return fmt.Errorf("%w: %s", err,
				cmp.Or(blocked, "allow the prober ("+preflight.Prober(t.target)+") in NetworkPolicies and in the service mesh"))
		}
		if err := t.Flow(ctx, time.Second); err != nil {
			return err
		}
	}
}

// reached returns nil once an operation has succeeded and a pod has reported to the prober that it is active.
func reached(events []timeline.Event) error {
	var served, active bool
	var first, last time.Time
	podProblem := "no pod reports that it is active"
	for _, e := range events {
		switch {
		case e.Kind == timeline.Operation:
			served = served || e.OK
			last = e.At
			if first.IsZero() {
				first = e.At
			}
		case e.Kind == timeline.Leader && e.Value == "active":
			active = true
		case e.Kind == timeline.Leader && e.Value == "unreachable":
			podProblem = "pod " + e.Subject + ": " + e.Detail
		}
	}
	switch {
	case !served:
		return fmt.Errorf("none of the prober's requests succeeded (%s)",
			probe.Outage(events, first, last.Add(time.Nanosecond)).FirstError)
	case !active:
		return fmt.Errorf("the prober cannot query Vault's pods directly (%s)", podProblem)
	}
	return nil
}
