// Package backup finds the backups of one Vault, and evaluates whether they work.
package backup

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/robfig/cron/v3"

	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/assess"
)

// grace is how long a backup may take before it counts as missed. The stack's alert on snapshots waits as long.
const grace = time.Hour

// Source is something that backs up the Vault.
type Source struct {
	// Name identifies it, such as "CronJob vault/snapshot".
	Name string
	// Failure describes the last attempt if it failed, and Doubt anything else that an operator should know.
	Failure, Doubt string
	Suspended      bool
	// Created is when it was set up, and Succeeded when it last made a backup. Either may be zero.
	Created, Succeeded time.Time
	// AgeUnknown means that it may have made a backup after Succeeded.
	AgeUnknown bool
	// Overdue is when it will have missed its schedule. It is zero if the schedule is unknown.
	Overdue time.Time
}

// Search is the result of looking for backups in one or more places.
type Search struct {
	Sources []Source
	// Unrecognized describes backups in Vault's namespace that appear to be those of another Vault.
	Unrecognized []string
	// Result has the warnings about places that could not be read, and the coverage.
	assess.Result
}

// Merge adds the results of other searches.
func (s *Search) Merge(others ...Search) {
	for _, other := range others {
		s.Sources = append(s.Sources, other.Sources...)
		s.Unrecognized = append(s.Unrecognized, other.Unrecognized...)
		s.Add(other.Result)
	}
}

// Newest returns the time of the newest backup, or zero if none is known.
func (s Search) Newest() (newest time.Time) {
	for _, source := range s.Sources {
		if source.Succeeded.After(newest) {
			newest = source.Succeeded
		}
	}
	return newest
}

// Evaluate applies the schedules of the sources, and the settings of the target file.
func (s Search) Evaluate(settings target.FileBackup, now time.Time) (result assess.Result) {
	if len(s.Sources) == 0 {
		if settings.External == "" {
			result.Warn("no backup of this Vault was found: schedule one, such as a CronJob that runs vault operator raft snapshot save, or declare an existing one as backup.external in the target file")
			result.Add(assess.Result{Warnings: s.Unrecognized}, s.Result)
		}
		return result
	}
	maxAge := settings.MaxAge.Or(0)
	hasOther := settings.External != "" || slices.ContainsFunc(s.Sources, func(source Source) bool { return !source.Suspended })
	for _, source := range s.Sources {
		// A suspended source was retired if another one has taken over.
		relied := !source.Suspended || !hasOther
		switch {
		case source.Failure != "":
			result.FailIf(relied, "%s: %s", source.state(), source.Failure)
		case !source.Overdue.IsZero() && now.After(source.Overdue):
			result.FailIf(relied && maxAge == 0, "%s has missed its schedule: %s", source.state(), source.age(now))
		case source.Suspended:
			result.Warn("%s is suspended: %s", source.Name, source.age(now))
		case source.Succeeded.IsZero() && !source.AgeUnknown:
			result.Warn("%s has not made a backup yet", source.Name)
		}
		if source.Doubt != "" {
			result.Warn("%s: %s", source.Name, source.Doubt)
		}
	}
	if maxAge > 0 && !slices.ContainsFunc(s.Sources, func(source Source) bool { return source.within(maxAge, now) }) {
		var ages []string
		for _, source := range s.Sources {
			ages = append(ages, source.state()+": "+source.age(now))
		}
		result.FailIf(settings.External == "" && len(s.Warnings) == 0, "no backup is newer than backup.maxAge (%s): %s", settings.MaxAge, strings.Join(ages, "; "))
	}
	result.Add(s.Result)
	return result
}

// within reports whether the source has, or may have, a backup of at most that age, or is too new to have one.
func (s Source) within(age time.Duration, now time.Time) bool {
	return s.AgeUnknown || now.Sub(cmp.Or(s.Succeeded, s.Created)) <= age
}

func (s Source) state() string {
	if s.Suspended {
		return s.Name + " (suspended)"
	}
	return s.Name
}

func (s Source) age(now time.Time) string {
	switch {
	case s.AgeUnknown:
		return "a backup is overdue since " + assess.When(s.Overdue, now)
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
