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

	"github.com/vaultproof/vaultproof/pkg/base/english"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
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
	// CopiesStorage means that it copies Vault's volume or database. The drill reads only Raft snapshots.
	CopiesStorage bool
	// Local describes where its backups stay if they never leave the cluster.
	Local string
}

// Search is the result of looking for backups in one or more places.
type Search struct {
	Sources []Source
	// Unrecognized describes the Velero Schedules that select this Vault, but do not copy its data.
	Unrecognized []string
	// Unattributed describes the backups of a Vault at an address that may be this one's.
	Unattributed []string
	// Idle names the workloads that are named like a backup of this Vault, but whose commands make none.
	Idle []string
	// Optional means that the Vault exists only for a test, so that the lack of a backup is a warning.
	Optional bool
	// Result has the places that could not be read, and the coverage.
	assess.Result
}

// incomplete reports whether a request failed or a list was too long, so that there may be other sources.
func (s Search) incomplete() bool {
	return len(s.Gaps) > 0 || slices.ContainsFunc(s.Coverage, func(c report.Coverage) bool { return c.Checked < c.Total })
}

// Merge adds the results of other searches.
func (s *Search) Merge(others ...Search) {
	for _, other := range others {
		s.Sources = append(s.Sources, other.Sources...)
		s.Unrecognized = append(s.Unrecognized, other.Unrecognized...)
		s.Unattributed = append(s.Unattributed, other.Unattributed...)
		s.Idle = append(s.Idle, other.Idle...)
		s.Add(other.Result)
	}
}

// FoundNone reports whether every place was read, and none has anything that looks like a backup.
func (s Search) FoundNone() bool {
	return !s.incomplete() && len(s.Sources)+len(s.Unrecognized)+len(s.Unattributed) == 0
}

// Newest returns the time of the newest backup, or zero if none is known.
func (s Search) Newest() (newest time.Time) {
	for _, source := range s.Sources {
		newest = timeline.Later(newest, source.Succeeded)
	}
	return newest
}

// RestoreTest returns how to prove that the sources make usable backups, or "" if one of them proves that itself.
func (s Search) RestoreTest() string {
	var snapshots, copies []string
	for _, source := range s.Sources {
		switch {
		case source.Verified:
			return ""
		case source.CopiesStorage:
			copies = append(copies, source.Name)
		default:
			snapshots = append(snapshots, source.Name)
		}
	}
	if len(snapshots) > 0 {
		return "run `vaultproof drill` on what " + english.List(snapshots) + " wrote"
	}
	return "restore what " + english.List(copies) + " wrote in an isolated cluster, and unseal that Vault"
}

// IdleWorkloads warns if only the name of a workload suggests that the Vault has a backup. It is for manifests, which
// cannot show that there is none.
func (s Search) IdleWorkloads(settings target.FileBackup) (result assess.Result) {
	if len(s.Idle) > 0 && len(s.Sources)+len(s.Unattributed) == 0 && settings.External == "" && !s.incomplete() {
		result.WarnOf(NoBackup, "%s", s.noneFound())
	}
	return result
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
	// NoBackup means that a complete search found nothing that backs up the Vault.
	NoBackup = conformance.Cause{
		ID: "no-backup", Problem: "No backup of this Vault was found",
		Fix: "Schedule a backup, such as Raft snapshots. If you have one that was not found, describe it as " +
			"backup.external in the target file.",
	}
	noRecentBackup = conformance.Cause{ID: "no-recent-backup", Legacy: true}
	backupFails    = conformance.Cause{ID: "backup-fails", Legacy: true}
	backupOverdue  = conformance.Cause{ID: "backup-overdue", Legacy: true}
	noBackupYet    = conformance.Cause{ID: "no-backup-yet", Fix: "Run it once now, and check that it succeeds."}
	suspended      = conformance.Cause{ID: "backup-suspended", Fix: "Resume it, or delete it if another backup has replaced it."}
	uncertain      = conformance.Cause{ID: "backup-uncertain", Fix: "Read its log, and confirm that its newest backup is complete."}
)

func (s Search) noneFound() string {
	if len(s.Idle) == 0 {
		return "no backup of this Vault was found in its pods, CronJobs, Deployments or Velero Schedules"
	}
	return fmt.Sprintf("%s %s no backup, because no command saves a snapshot or copies Vault's data, and no other backup "+
		"of this Vault was found", english.List(s.Idle), english.Plural(len(s.Idle), "makes", "make"))
}

// withoutSource returns the result if nothing was found that backs up the Vault.
func (s Search) withoutSource(settings target.FileBackup) (result assess.Result) {
	switch {
	case settings.External != "":
		return result
	case s.incomplete():
		// An audit excuses some denied requests, but not this conclusion.
		result.Unchecked("whether this Vault has a backup", errors.New("the search is incomplete, and has found none so far"))
	case len(s.Unattributed) > 0 && s.Optional && settings.MaxAge == "":
		result.Add(assess.Result{Warnings: s.Unattributed})
	case len(s.Unattributed) > 0:
		result.Unchecked("whether this Vault has a backup", errors.New(strings.Join(s.Unattributed, "; ")))
	case settings.MaxAge != "":
		required := noRecentBackup
		required.Problem, required.Fix = NoBackup.Problem, NoBackup.Fix
		result.Fail(required, "%s", s.noneFound())
	case s.Optional:
		result.WarnOf(NoBackup, "%s", s.noneFound())
	default:
		result.Fail(NoBackup, "%s", s.noneFound())
	}
	result.Add(assess.Result{Warnings: s.Unrecognized})
	return result
}

// Evaluate applies the schedules of the sources, and the settings of the target file.
func (s Search) Evaluate(settings target.FileBackup, now time.Time) (result assess.Result) {
	result.Add(s.Result)
	if len(s.Sources) == 0 {
		result.Add(s.withoutSource(settings))
		return result
	}
	maxAge := settings.MaxAge.Or(0)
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
