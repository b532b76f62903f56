package announce

import (
	"fmt"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/report"
)

// Change is one difference from the previous run.
type Change struct {
	// What is a check's ID, "verdict", "Vault" or "Kubernetes".
	What string `json:"what"`
	From string `json:"from"`
	To   string `json:"to"`
}

// previousRun returns the last of the earlier runs with the same Vault and profile, or nil.
func previousRun(r *report.Report, earlier []*report.Report) *report.Report {
	for _, run := range slices.Backward(earlier) {
		if r.SameSeries(run) {
			return run
		}
	}
	return nil
}

// changesSince compares what both runs recorded. Checks that now fail come before the other checks.
func changesSince(previous, r *report.Report) (changes []Change) {
	add := func(what, from, to string) {
		if from != to && from != "" && to != "" {
			changes = append(changes, Change{what, from, to})
		}
	}
	add("verdict", string(previous.Verdict), string(r.Verdict))
	add("Vault", previous.Target.VaultVersion, r.Target.VaultVersion)
	add("Kubernetes", previous.Target.KubernetesVersion, r.Target.KubernetesVersion)
	before := map[string]string{}
	for _, c := range previous.Checks {
		before[c.ID] = c.Outcome()
	}
	for _, failed := range []bool{true, false} {
		for _, c := range r.Checks {
			if (c.Status == report.Failed) == failed {
				add(c.ID, before[c.ID], c.Outcome())
			}
		}
	}
	return changes
}

// describeChanges returns a line for each pair of old and new value, because one cause often changes many checks.
func describeChanges(changes []Change) (lines []string) {
	var transitions []string
	subjects := map[string][]string{}
	for _, c := range changes {
		transition := c.From + " → " + c.To
		if subjects[transition] == nil {
			transitions = append(transitions, transition)
		}
		subjects[transition] = append(subjects[transition], c.What)
	}
	for _, transition := range transitions {
		names := subjects[transition]
		if len(names) > maxLines {
			names = append(names[:maxLines], fmt.Sprintf("%d more", len(names)-maxLines))
		}
		lines = append(lines, strings.Join(names, ", ")+": "+transition)
	}
	return lines
}
