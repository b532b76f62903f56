package probe

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strconv"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

// jobTTL is how long the Job of a fleet whose suite died is kept after its pods have ended. They either exit by
// themselves or are deleted by fault.Recover, and are not replaced.
const jobTTL = 10 * time.Second

// run creates the Job, waits until a pod of each index is running, and returns the pod names by index. On error it
// deletes the Job.
func (f *Fleet) run(ctx context.Context, size int) ([]string, error) {
	if err := kube.EnsureNamespace(ctx, f.client, f.opts.Namespace); err != nil {
		return nil, err
	}
	job, err := f.client.BatchV1().Jobs(f.opts.Namespace).Create(ctx, jobManifest(f.opts, size), metav1.CreateOptions{})
	if err != nil {
		return nil, fmt.Errorf("creating a Job with %d probers in %s: %w", size, f.opts.Namespace, err)
	}
	f.job = job.Name
	pods, err := f.awaitPods(ctx, size)
	if err != nil {
		return nil, errors.Join(err, f.remove(context.WithoutCancel(ctx)))
	}
	return pods, nil
}

// jobManifest returns an indexed Job whose pods are identical to a standalone prober pod.
func jobManifest(opts Options, size int) *batchv1.Job {
	pod := podManifest(opts, maps.Clone(opts.NodeSelector))
	count, none := int32(size), int32(0)
	remains := int32(jobTTL / time.Second)
	indexed := batchv1.IndexedCompletion
	// Spreading is best effort: a node may take several probers if the other nodes are full.
	pod.Spec.TopologySpreadConstraints = []corev1.TopologySpreadConstraint{{
		MaxSkew: 1, TopologyKey: corev1.LabelHostname, WhenUnsatisfiable: corev1.ScheduleAnyway,
		LabelSelector: &metav1.LabelSelector{MatchLabels: map[string]string{labelName: "prober", labelRun: opts.RunID}},
	}}
	return &batchv1.Job{
		ObjectMeta: metav1.ObjectMeta{GenerateName: "probers-", Namespace: opts.Namespace, Labels: maps.Clone(pod.Labels)},
		Spec: batchv1.JobSpec{
			Parallelism: &count, Completions: &count, CompletionMode: &indexed,
			// A prober that exits loses its records, so it is not restarted. The others continue.
			BackoffLimitPerIndex: &none, MaxFailedIndexes: &count,
			ActiveDeadlineSeconds: pod.Spec.ActiveDeadlineSeconds, TTLSecondsAfterFinished: &remains,
			Template: corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: pod.Labels, Annotations: pod.Annotations}, Spec: pod.Spec},
		},
	}
}

// awaitPods waits until there is a running pod of each index.
func (f *Fleet) awaitPods(ctx context.Context, size int) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, podStartTimeout)
	defer cancel()
	pods := make([]string, size)
	missing := size
	err := wait.PollUntilContextCancel(ctx, 250*time.Millisecond, true, func(ctx context.Context) (bool, error) {
		list, err := f.client.CoreV1().Pods(f.opts.Namespace).List(ctx, metav1.ListOptions{LabelSelector: batchv1.JobNameLabel + "=" + f.job})
		if err != nil {
			return false, nil // the API server may be busy; ctx bounds the wait
		}
		for _, pod := range list.Items {
			index, err := strconv.Atoi(pod.Annotations[batchv1.JobCompletionIndexAnnotation])
			if err == nil && index < size && pods[index] == "" {
				pods[index] = pod.Name
				missing--
			}
		}
		return missing == 0, nil
	})
	if err != nil {
		return nil, fmt.Errorf("waiting for the probers of Job %s/%s: %d of %d have no pod: %w", f.opts.Namespace, f.job, missing, size, err)
	}
	for _, name := range pods {
		if err := awaitRunning(ctx, f.client, f.opts.Namespace, name); err != nil {
			return nil, err
		}
	}
	return pods, nil
}

// remove deletes the Job with its pods.
func (f *Fleet) remove(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), deleteTimeout)
	defer cancel()
	background := metav1.DeletePropagationBackground
	err := f.client.BatchV1().Jobs(f.opts.Namespace).Delete(ctx, f.job, metav1.DeleteOptions{PropagationPolicy: &background})
	if err != nil && !apierrors.IsNotFound(err) {
		return fmt.Errorf("deleting prober Job %s/%s: %w", f.opts.Namespace, f.job, err)
	}
	return nil
}
