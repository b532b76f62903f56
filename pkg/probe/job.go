package probe

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// jobTTL is how long the Job of a fleet whose suite died is kept after its pods have ended. They either exit by
// themselves or are deleted by fault.Recover, and are not replaced.
const jobTTL = 10 * time.Second

// run creates the Job, waits until a pod of each index is running, and returns the pod names by index. On error it
// deletes the Job.
func (f *Fleet) run(ctx context.Context, size int) ([]string, error) {
	if err := f.opts.Placement.EnsureNamespace(ctx, f.client, f.opts.Namespace); err != nil {
		return nil, err
	}
	job, probers := jobManifest(f.opts, size), f.opts.pods(f.client)
	if err := probers.prepare(&job.Spec.Template.Spec); err != nil {
		return nil, err
	}
	job, err := probers.CreateJob(ctx, job)
	if err != nil {
		return nil, err
	}
	f.job = job
	pods, err := f.awaitPods(ctx, size)
	if err != nil {
		return nil, errors.Join(err, f.remove(ctx))
	}
	return pods, nil
}

// jobManifest returns an indexed Job whose pods are identical to a standalone prober pod.
func jobManifest(opts Options, size int) *batchv1.Job {
	pod := podManifest(opts)
	count := int32(size)
	// Spreading is best effort: a node may take several probers if the other nodes are full.
	pod.Spec.TopologySpreadConstraints = []corev1.TopologySpreadConstraint{{
		MaxSkew: 1, TopologyKey: corev1.LabelHostname, WhenUnsatisfiable: corev1.ScheduleAnyway,
		LabelSelector: &metav1.LabelSelector{MatchLabels: map[string]string{labelName: "prober", labelRun: opts.RunID}},
	}}
	return &batchv1.Job{
		GenerateName: "probers-", Namespace: opts.Namespace, Labels: maps.Clone(pod.Labels),
		Spec: batchv1.JobSpec{
			Parallelism: &count, Completions: &count, CompletionMode: new(batchv1.IndexedCompletion),
			// A prober that exits loses its records, so it is not restarted. The others continue.
			BackoffLimitPerIndex: new(int32(0)), MaxFailedIndexes: &count,
			ActiveDeadlineSeconds: pod.Spec.ActiveDeadlineSeconds, TTLSecondsAfterFinished: new(int32(jobTTL / time.Second)),
			Template: corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: pod.Labels, Annotations: pod.Annotations}, Spec: pod.Spec},
		},
	}
}

// awaitPods waits until there is a running pod of each index.
func (f *Fleet) awaitPods(ctx context.Context, size int) ([]string, error) {
	deadline := time.Now().Add(podStartTimeout)
	pods := make([]string, size)
	missing := size
	err := helpers(f.client, f.opts.Namespace).WaitJob(ctx, f.job.Name, podStartTimeout, func(_ context.Context, created []corev1.Pod) (bool, error) {
		for _, pod := range created {
			index, err := strconv.Atoi(pod.Annotations[batchv1.JobCompletionIndexAnnotation])
			if err == nil && index < size && pods[index] == "" {
				pods[index] = pod.Name
				missing--
			}
		}
		return missing == 0, nil
	})
	if err != nil {
		return nil, fmt.Errorf("waiting for the probers of Job %s/%s: %d of %d have no pod: %w", f.opts.Namespace, f.job.Name, missing, size, err)
	}
	if f.opts.Image == "" {
		deadline = deadline.Add(uploadTimeout)
	}
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	starting, ctx := errgroup.WithContext(ctx)
	for _, name := range pods {
		starting.Go(func() error { return awaitRunning(ctx, f.opts.pods(f.client), name) })
	}
	return pods, starting.Wait()
}

// remove deletes the Job with its pods.
func (f *Fleet) remove(ctx context.Context) error {
	return helpers(f.client, f.opts.Namespace).DeleteCreatedJob(ctx, f.job, metav1.DeletePropagationBackground)
}
