package backup

import (
	"context"
	"slices"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

// drillCronJob restores the sidecar's snapshots.
const drillCronJob = "vault-restore-drill"

// Drill evaluates the Jobs of the stack's restore drill. The sidecar reports only the results that a drill has stored
// with the snapshots, and so not a drill that cannot start or cannot reach them.
func (v Vault) Drill(ctx context.Context, client kubernetes.Interface) (result assess.Result) {
	var drill *batchv1.CronJob
	_, err := walk.List(ctx, "CronJobs", client.BatchV1().CronJobs(v.Namespace).List, metav1.ListOptions{}, func(c *batchv1.CronJob) error {
		if c.Name == drillCronJob {
			drill = c
		}
		return nil
	})
	result.Unchecked("the restore drill", err)
	if drill == nil {
		return result
	}
	jobs, _, err := jobsOf(ctx, client, drill)
	result.Unchecked("the Jobs of the restore drill", err)
	source := cronJobSource(drill, slices.DeleteFunc(jobs, testsAChosenSnapshot))
	switch {
	case source.Suspended:
	case source.Failure != "":
		result.Fail(backupFails.Of(source.Name), "%s cannot test the snapshots: %s", source.Name, source.Failure)
	case source.Caveat != "":
		result.WarnOf(uncertain.Of(source.Name), "%s: %s", source.Name, source.Caveat)
	}
	return result
}

// testsAChosenSnapshot reports whether an operator created the Job to test one snapshot, as before a restore.
func testsAChosenSnapshot(job *batchv1.Job) bool {
	return slices.ContainsFunc(job.Spec.Template.Spec.Containers, func(c corev1.Container) bool {
		return podspec.LiteralVariable(c, "FROM") != ""
	})
}
