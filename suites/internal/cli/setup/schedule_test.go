package setup

import (
	"bytes"
	"log/slog"
	"testing"

	. "github.com/onsi/gomega"
	batchv1 "k8s.io/api/batch/v1"
)

func captureLog(t *testing.T) *bytes.Buffer {
	log, before := &bytes.Buffer{}, slog.Default()
	slog.SetDefault(slog.New(slog.NewTextHandler(log, nil)))
	t.Cleanup(func() { slog.SetDefault(before) })
	return log
}

func TestAJobWithoutAFreeTimeIsSuspended(t *testing.T) {
	g, log, opts := NewWithT(t), captureLog(t), Options{Namespace: "keys"}
	var times []string
	for range 3 {
		for _, job := range scheduled {
			cronJob := cronJobIn(t, objectsOf(t, job, opts))
			g.Expect(cronJob.Spec.Suspend).To(BeNil())
			opts.CronJobs, times = append(opts.CronJobs, *cronJob), append(times, cronJob.Spec.Schedule)
		}
	}
	g.Expect(times).To(Equal([]string{
		"30 23 * * *", "30 22 * * *", "30 1 * * *",
		"30 23 * * *", "30 21 * * *", "30 3 * * *",
		"30 23 * * *", "30 20 * * *", "30 5 * * *",
	}))
	g.Expect(cronJobIn(t, objectsOf(t, NightlyAudit, opts)).Spec.Suspend).To(BeNil())
	g.Expect(log.String()).To(BeEmpty())

	for _, job := range []Job{NightlyDrill, Nightly} {
		fourth := cronJobIn(t, objectsOf(t, job, opts))
		g.Expect(fourth.Spec.Suspend).To(HaveValue(BeTrue()))
		repeated := cronJobIn(t, objectsOf(t, job, Options{Namespace: "keys", Installed: fourth}))
		g.Expect(repeated).To(Equal(fourth))
	}
	g.Expect(log.String()).To(ContainSubstring("its CronJob is suspended"))
}

func TestACustomScheduleIsNamedInAWarning(t *testing.T) {
	for schedule, zone := range map[string]string{
		"30 1 * * 1-5": "Etc/UTC", "30 01 * * *": "Etc/UTC", "15 1 * * *": "Etc/UTC", "30 1 * * *": "Europe/Berlin",
	} {
		t.Run(schedule, func(t *testing.T) {
			log, edited := captureLog(t), batchv1.CronJob{Name: "edited"}
			edited.Spec.Schedule, edited.Spec.TimeZone = schedule, &zone
			objectsOf(t, NightlyAudit, Options{Namespace: "keys", CronJobs: []batchv1.CronJob{edited}})
			NewWithT(t).Expect(log.String()).To(ContainSubstring("cronjob=edited"))
		})
	}
}
