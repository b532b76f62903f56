package setup

import (
	"log/slog"
	"slices"

	batchv1 "k8s.io/api/batch/v1"
)

// schedules has the times of each job, in UTC. Failover tests come last, because the other jobs would report their
// faults. Each Vault needs its own time for a failover test, which can drain another Vault's nodes, and for a drill,
// which needs their free memory.
var schedules = map[Job][]string{
	NightlyDrill: {"30 22 * * *", "30 21 * * *", "30 20 * * *"},
	NightlyAudit: {"30 23 * * *"},
	Nightly:      {"30 1 * * *", "30 3 * * *", "30 5 * * *"},
}

// schedule returns the time of the installed CronJob, or else the job's first free one. Without one, the job is suspended.
func (j Job) schedule(opts Options) (schedule string, suspend bool) {
	if opts.Installed != nil {
		spec := opts.Installed.Spec
		return spec.Schedule, spec.Suspend != nil && *spec.Suspend
	}
	standard := slices.Concat(schedules[NightlyDrill], schedules[NightlyAudit], schedules[Nightly])
	for _, c := range opts.CronJobs {
		inUTC := c.Spec.TimeZone != nil && *c.Spec.TimeZone == "Etc/UTC"
		if !inUTC || !slices.Contains(standard, c.Spec.Schedule) {
			slog.Warn("another job has a custom schedule: make sure that the new job does not overlap with it",
				"cronjob", c.Name, "schedule", c.Spec.Schedule)
		}
	}
	for _, schedule := range schedules[j] {
		taken := slices.ContainsFunc(opts.CronJobs, func(c batchv1.CronJob) bool { return c.Spec.Schedule == schedule })
		if !taken || j == NightlyAudit {
			return schedule, false
		}
	}
	slog.Warn("all times for this job are taken, so its CronJob is suspended: choose its schedule, and set suspend to false")
	return schedules[j][0], true
}
