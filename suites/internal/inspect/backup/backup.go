// Package backup finds the backups of one Vault, and evaluates whether they work.
package backup

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/robfig/cron/v3"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess"
)

// grace is how long a backup may take before it counts as missed. The stack's alert on snapshots waits as long.
const grace = time.Hour

// Source is something that backs up the Vault.
type Source struct {
	// Name identifies it, such as "CronJob vault/snapshot".
	Name string
	// Failure describes the last attempt if it failed, and Caveat anything else that an operator should know.
	Failure, Caveat string
	Suspended       bool
	// Created is when it was set up, and Succeeded when it last made a backup. Either may be zero.
	Created, Succeeded time.Time
	// AgeUnknown means that it may have made a backup after Succeeded.
	AgeUnknown bool
	// Overdue is when it will have missed its schedule. It is zero if the schedule is unknown.
	Overdue time.Time
	// Verified means that the source checks each snapshot that it stores, and Restored that it has restored one. Any other
	// source only reports that it has run.
	Verified, Restored bool
	// Local describes where its backups stay if they never leave the cluster.
	Local string
}

// Search is the result of looking for backups in one or more places.
type Search struct {
	Sources []Source
	// Unrecognized describes the workloads that look like a backup of this Vault, but are not known to be one.
	Unrecognized []string
	// Result has the places that could not be read, and the coverage.
	assess.Result
}

// incomplete reports whether a request failed, so that there may be other sources.
func (s Search) incomplete() bool { return len(s.Gaps) > 0 }

// Merge adds the results of other searches.
func (s *Search) Merge(others ...Search) {
	for _, other := range others {
		s.Sources = append(s.Sources, other.Sources...)
		s.Unrecognized = append(s.Unrecognized, other.Unrecognized...)
		s.Add(other.Result)
	}
}

// FoundNone reports whether every place was read, and none has anything that looks like a backup.
func (s Search) FoundNone() bool { return !s.incomplete() && len(s.Sources)+len(s.Unrecognized) == 0 }

// Newest returns the time of the newest backup, or zero if none is known.
func (s Search) Newest() (newest time.Time) {
	for _, source := range s.Sources {
		newest = timeline.Later(newest, source.Succeeded)
	}
	return newest
}

// Unseen returns the names of the sources, unless one of them proves that a backup exists.
func (s Search) Unseen() (names []string) {
	for _, source := range s.Sources {
		if source.Verified {
			return nil
		}
		names = append(names, source.Name)
	}
	return names
}

// Destinations warns if all backups are lost together with the cluster.
func (s Search) Destinations(settings target.FileBackup) (result assess.Result) {
	mayLeave := func(source Source) bool { return source.Local == "" && !source.Suspended }
	if settings.External != "" || s.incomplete() || slices.ContainsFunc(s.Sources, mayLeave) {
		return result
	}
	for _, source := range s.Sources {
		if source.Local != "" {
			result.WarnOf(StaysLocal.Of(source.Name), "%s leaves its backups in %s, so they can be lost together with Vault",
				source.Name, source.Local)
		}
	}
	return result
}

var (
	// StaysLocal is the cause of the warning of [Search.Destinations].
	StaysLocal = conformance.Cause{
		ID: "backup-stays-in-cluster", Problem: "Vault's backups never leave the cluster",
		Fix: "Upload them to object storage, or set backup.external in the target file if something else copies them.",
	}
	noRecentBackup = conformance.Cause{ID: "no-recent-backup", Legacy: true}
	backupFails    = conformance.Cause{ID: "backup-fails", Legacy: true}
	backupOverdue  = conformance.Cause{ID: "backup-overdue", Legacy: true}
	noBackup       = conformance.Cause{
		ID: "no-backup", Problem: "No backup of this Vault was found",
		Fix: "Schedule a backup, such as Raft snapshots, or set backup.external in the target file.",
	}
	noBackupYet = conformance.Cause{ID: "no-backup-yet", Fix: "Run it once now, and check that it succeeds."}
	suspended   = conformance.Cause{ID: "backup-suspended", Fix: "Resume it, or delete it if another backup has replaced it."}
	uncertain   = conformance.Cause{ID: "backup-uncertain", Fix: "Read its log, and confirm that its newest backup is complete."}
)

const foundNone = "no backup of this Vault was found: schedule one, such as a CronJob that runs vault operator raft " +
	"snapshot save, or declare an existing one as backup.external in the target file"

// Evaluate applies the schedules of the sources, and the settings of the target file.
func (s Search) Evaluate(settings target.FileBackup, now time.Time) (result assess.Result) {
	result.Add(s.Result)
	maxAge := settings.MaxAge.Or(0)
	if len(s.Sources) == 0 {
		if settings.External != "" {
			return result
		}
		switch {
		case !s.incomplete() && maxAge > 0:
			required := noRecentBackup
			required.Problem, required.Fix = noBackup.Problem, noBackup.Fix
			result.Fail(required, foundNone)
		case !s.incomplete():
			result.WarnOf(noBackup, foundNone)
		case maxAge > 0:
			result.Unchecked("backup.maxAge", errors.New("the places that could be read have no backup"))
		default:
			unproven := noBackup
			unproven.Problem = "No backup of this Vault was found where the run could search"
			result.WarnOf(unproven, "the places that could be read have no backup of this Vault")
		}
		result.Add(assess.Result{Warnings: s.Unrecognized})
		return result
	}
	// Only a backup that is known to be within backup.maxAge excuses a missed schedule.
	recent := maxAge > 0 && now.Sub(s.Newest()) <= maxAge
	hasOther := settings.External != "" || s.incomplete() || slices.ContainsFunc(s.Sources, func(source Source) bool { return !source.Suspended })
	for _, source := range s.Sources {
		// A suspended source was retired if another one has taken over.
		relied := !source.Suspended || !hasOther
		switch {
		case source.Failure != "":
			result.FailIf(backupFails.Of(source.Name), relied, "%s: %s", source.state(), source.Failure)
		case source.overdue(now):
			result.FailIf(backupOverdue.Of(source.Name), relied && !recent, "%s has missed its schedule: %s", source.state(), source.age(now))
		case source.Suspended:
			result.WarnOf(suspended.Of(source.Name), "%s is suspended: %s", source.Name, source.age(now))
		case source.Succeeded.IsZero() && !source.AgeUnknown:
			result.WarnOf(noBackupYet.Of(source.Name), "%s has not made a backup yet", source.Name)
		case source.AgeUnknown:
			result.Omitted = append(result.Omitted, "the age of the newest backup of "+source.Name)
		}
		if source.Caveat != "" {
			result.WarnOf(uncertain.Of(source.Name), "%s: %s", source.Name, source.Caveat)
		}
	}
	if maxAge > 0 && !recent {
		result.Add(s.withoutRecentBackup(settings, now))
	}
	return result
}

// withoutRecentBackup returns the result if no backup is known to be within backup.maxAge.
func (s Search) withoutRecentBackup(settings target.FileBackup, now time.Time) (result assess.Result) {
	var ages []string
	unknown := s.incomplete()
	for _, source := range s.Sources {
		ages = append(ages, source.state()+": "+source.age(now))
		// A new source may have replaced one whose backups are no longer recorded.
		isNew := source.Succeeded.IsZero() && now.Sub(source.Created) <= settings.MaxAge.Or(0)
		unknown = unknown || source.AgeUnknown || isNew
	}
	if list := strings.Join(ages, "; "); unknown && settings.External == "" {
		result.Unchecked(fmt.Sprintf("whether a backup is newer than backup.maxAge (%s)", settings.MaxAge), errors.New(list))
	} else {
		result.FailIf(noRecentBackup, settings.External == "", "no backup is newer than backup.maxAge (%s): %s", settings.MaxAge, list)
	}
	return result
}

func (s Source) overdue(now time.Time) bool { return !s.Overdue.IsZero() && now.After(s.Overdue) }

func (s Source) state() string {
	if s.Suspended {
		return s.Name + " (suspended)"
	}
	return s.Name
}

func (s Source) age(now time.Time) string {
	switch {
	case s.AgeUnknown && s.overdue(now):
		return "a backup is overdue since " + assess.When(s.Overdue, now)
	case s.AgeUnknown:
		return "the age of its newest backup is unknown"
	case s.Succeeded.IsZero():
		return "it has never succeeded"
	}
	return fmt.Sprintf("its newest backup is from %s", assess.When(s.Succeeded, now))
}

// overdueBy returns when a cron schedule will have missed two runs. One missed run is normal around cluster maintenance.
func (s Source) overdueBy(schedule, zone string) time.Time {
	if strings.Contains(schedule, "TZ=") && !strings.Contains(schedule, " ") {
		return time.Time{} // the parser panics on a zone without a schedule
	}
	parsed, err := cron.ParseStandard("CRON_TZ=" + cmp.Or(zone, "UTC") + " " + schedule)
	if err != nil { // the schedule has its own zone, or this machine does not know the zone
		if parsed, err = cron.ParseStandard(schedule); err != nil {
			return time.Time{}
		}
	}
	first := parsed.Next(cmp.Or(s.Succeeded, s.Created).UTC())
	second := parsed.Next(first)
	if first.IsZero() || second.IsZero() {
		return time.Time{}
	}
	return second.Add(min(max(second.Sub(first), 5*time.Minute), grace))
}
