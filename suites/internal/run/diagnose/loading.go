package diagnose

import (
	"slices"
	"time"

	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
)

func msAfter(start, at time.Time) float64 { return float64(at.Sub(start).Milliseconds()) }

// loggedDecision finds the move of the leadership that caused the first election.
func loggedDecision(f *report.Fault, entries []entry) *report.Decision {
	i := slices.IndexFunc(entries, func(e entry) bool { return e.kind == moved && e.At.After(f.InjectedAt) })
	if i < 0 {
		return nil
	}
	elected, at := f.Phases.Elected, msAfter(f.InjectedAt, entries[i].At)
	if len(f.Diagnosis.Loads) > 0 {
		elected = &f.Diagnosis.Loads[0].FromMS
	}
	if elected != nil && *elected < at {
		return nil
	}
	return &report.Decision{Pod: entries[i].pod, AtMS: at}
}

// loggedLoads finds each period between a pod's election and the end of its setup.
func loggedLoads(f *report.Fault, entries []entry, end time.Time) (loads []report.Loading) {
	start := lockAcquired
	if !f.Standby && !slices.ContainsFunc(entries, func(e entry) bool { return e.kind == lockAcquired }) {
		start = setupStarted // without HA, there is no lock
	}
	ends := []kind{setupComplete, leadershipLost, stopped, crashed, oomKilled}
	loading := "" // the container of the last load, until that ends
	for _, e := range entries {
		at := msAfter(f.InjectedAt, e.At)
		if loading != "" && (e.kind == start || e.Source == loading && slices.Contains(ends, e.kind)) {
			last := &loads[len(loads)-1]
			last.ToMS, last.Complete, loading = at, e.kind == setupComplete, ""
		}
		if e.kind == start {
			loads, loading = append(loads, report.Loading{Pod: e.pod, FromMS: at, ToMS: msAfter(f.InjectedAt, end)}), e.Source
		}
	}
	if elected := f.Phases.Elected; loading != "" && len(loads) == 1 && elected != nil && *elected > loads[0].FromMS {
		loads[0].ToMS, loads[0].Complete = *elected, true // a rotation of the log removed the line
	}
	return loads
}

// sampledLoads is for a Vault whose log lacks those lines. A standby knows the new leader before that has loaded.
func sampledLoads(f *report.Fault, events []timeline.Event, end time.Time) []report.Loading {
	known := map[string]time.Time{}
	for _, e := range timeline.Between(events, f.InjectedAt, end) {
		if e.Kind != timeline.Leader {
			continue
		}
		if leader := e.KnownLeader(); leader != f.Active && known[leader].IsZero() {
			known[leader] = e.At
		}
		if since, ok := known[e.Subject]; ok && e.Value == "active" {
			from, to := msAfter(f.InjectedAt, since), msAfter(f.InjectedAt, e.At)
			return []report.Loading{{Pod: e.Subject, FromMS: from, ToMS: to, Complete: true}}
		} else if e.Value == "active" && e.Subject != f.Active {
			break
		}
	}
	return nil
}
