package backup

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

// CronJobs finds the CronJobs in all namespaces that back up the Vault.
func (v Vault) CronJobs(ctx context.Context, client kubernetes.Interface) (search Search) {
	type backupJob struct {
		*batchv1.CronJob
		does activity
	}
	var found []backupJob
	pods := map[types.NamespacedName]podspec.Pod{} // of the CronJobs that have to do with Vault or with backups
	visit := func(job *batchv1.CronJob) error {
		w := workload{namespace: job.Namespace, name: job.Name, spec: job.Spec.JobTemplate.Spec.Template.Spec}
		name := "CronJob " + job.Namespace + "/" + job.Name
		search.Unchecked("whether "+name+" is a backup of this Vault", w.load(ctx, client, v.Namespace))
		if w.pod.Namespace != "" {
			pods[types.NamespacedName{Namespace: job.Namespace, Name: job.Name}] = w.pod
		}
		does := v.recognize(&search, name, w)
		if does >= takesSnapshots {
			found = append(found, backupJob{job, does})
		}
		return nil
	}
	coverage, err := walk.List(ctx, "CronJobs", client.BatchV1().CronJobs("").List, metav1.ListOptions{}, visit)
	if apierrors.IsForbidden(err) { // a CronJob in Vault's namespace can still prove a failure
		search.Unchecked("for backup CronJobs outside namespace "+v.Namespace, err)
		found = nil
		coverage, err = walk.List(ctx, "CronJobs", client.BatchV1().CronJobs(v.Namespace).List, metav1.ListOptions{}, visit)
	}
	search.Unchecked("for backup CronJobs", err)
	search.Cover(coverage)
	for _, cronJob := range found {
		jobs, coverage, err := jobsOf(ctx, client, cronJob.CronJob)
		source := cronJobSource(cronJob.CronJob, jobs)
		where, claims := localDestination(pods[types.NamespacedName{Namespace: cronJob.Namespace, Name: cronJob.Name}])
		for _, other := range pods {
			if other.Namespace == cronJob.Namespace && exports(other, claims) {
				where = ""
			}
		}
		source.Local, source.CopiesStorage = where, cronJob.does == copiesStorage
		search.Unchecked("the Jobs of "+source.Name, err)
		search.Cover(coverage)
		search.Sources = append(search.Sources, source)
	}
	return search
}

func jobsOf(ctx context.Context, client kubernetes.Interface, cronJob *batchv1.CronJob) ([]*batchv1.Job, report.Coverage, error) {
	var jobs []*batchv1.Job
	owner := func(o metav1.OwnerReference) bool { return o.Kind == "CronJob" && o.Name == cronJob.Name }
	coverage, err := walk.List(ctx, "Jobs", client.BatchV1().Jobs(cronJob.Namespace).List, metav1.ListOptions{}, func(job *batchv1.Job) error {
		if slices.ContainsFunc(job.OwnerReferences, owner) {
			jobs = append(jobs, job)
		}
		return nil
	})
	return jobs, coverage, err
}

// recognize returns what a loaded workload does, and records why it is no backup if it resembles one.
func (v Vault) recognize(search *Search, name string, w workload) activity {
	does, otherHost := v.activityOf(w)
	if does == idle {
		search.Idle = append(search.Idle, name)
	}
	if otherHost != "" && !isServiceName(otherHost) {
		search.Unattributed = append(search.Unattributed,
			fmt.Sprintf("%s backs up a Vault at %s: if that is this Vault, add the host to ingress in the target file", name, otherHost))
	}
	return does
}

// isServiceName reports whether a host has the form of a Service's name. Those that lead to this Vault are all known.
func isServiceName(host string) bool {
	labels := strings.Split(host, ".")
	return len(labels) <= 2 && net.ParseIP(host) == nil || slices.Contains(labels, "svc")
}

// cronJobSource evaluates a CronJob and the Jobs that it still has.
func cronJobSource(cronJob *batchv1.CronJob, jobs []*batchv1.Job) Source {
	source := Source{
		Name: "CronJob " + cronJob.Namespace + "/" + cronJob.Name, Created: cronJob.CreationTimestamp.Time,
		Suspended: cronJob.Spec.Suspend != nil && *cronJob.Spec.Suspend,
	}
	if at := cronJob.Status.LastSuccessfulTime; at != nil {
		source.Succeeded = at.Time
	}
	var failedAt time.Time
	for _, job := range jobs {
		if done := condition(job, batchv1.JobComplete); done != nil && done.LastTransitionTime.After(source.Succeeded) {
			source.Succeeded = done.LastTransitionTime.Time
		}
		// FailureTarget precedes Failed until the pods have terminated.
		switch failed := cmp.Or(condition(job, batchv1.JobFailed), condition(job, batchv1.JobFailureTarget)); {
		case failed != nil && failed.LastTransitionTime.After(failedAt):
			failedAt = failed.LastTransitionTime.Time
			source.Failure = fmt.Sprintf("its last Job, %s, failed at %s (%s); see kubectl --context CONTEXT logs -n %s job/%s",
				job.Name, failedAt.UTC().Format(time.RFC3339), failed.Reason, job.Namespace, job.Name)
		case failed == nil && job.Status.Failed > 0 && job.Status.CompletionTime == nil:
			source.Caveat = fmt.Sprintf("Job %s is retrying after %d failed pods", job.Name, job.Status.Failed)
		}
	}
	if !failedAt.After(source.Succeeded) {
		source.Failure = ""
	}
	if started := cronJob.Status.LastScheduleTime; source.Failure == "" && started != nil && started.After(source.Succeeded) && len(cronJob.Status.Active) == 0 {
		source.Caveat = fmt.Sprintf("no success is recorded for the Job of %s, which no longer exists", started.UTC().Format(time.RFC3339))
	}
	source.Overdue = source.overdueBy(cronJob.Spec.Schedule, *cmp.Or(cronJob.Spec.TimeZone, new("")))
	return source
}

func condition(job *batchv1.Job, kind batchv1.JobConditionType) *batchv1.JobCondition {
	for i, c := range job.Status.Conditions {
		if c.Type == kind && c.Status == corev1.ConditionTrue {
			return &job.Status.Conditions[i]
		}
	}
	return nil
}
