// Package retrieve copies the results of nightly runs from the volumes of their CronJobs.
package retrieve

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

const (
	// runnerName is the name of the CronJob's container.
	runnerName = "suites"
	// volumeName is the name of its volume with the runs. It also names the helper's container and mount point.
	volumeName = "artifacts"
	// startTimeout includes attaching the volume and pulling the image.
	startTimeout = 5 * time.Minute
	// podLifetime ends the helper pod if this process is killed, so that it releases the volume.
	podLifetime = 30 * time.Minute
)

// Source is a cluster with the CronJobs.
type Source struct {
	Client    kubernetes.Interface
	Namespace string // if set, selects the CronJobs of that Vault
	// Exec runs a command in a pod.
	Exec func(ctx context.Context, command kube.Command, stdout io.Writer) error
}

// From returns the Source for a cluster.
func From(config *rest.Config) (Source, error) {
	client, err := kubernetes.NewForConfig(config)
	return Source{Client: client, Exec: func(ctx context.Context, command kube.Command, stdout io.Writer) error {
		return command.Run(ctx, config, client, stdout)
	}}, err
}

// Copy copies the reports of each run of a Vault's jobs, or all its files, to dir. It returns the IDs of the runs, oldest
// first.
func (s Source) Copy(ctx context.Context, dir string, allFiles bool) (runs []string, _ error) {
	cronJobs, err := s.cronJobs(ctx)
	if err != nil {
		return nil, fmt.Errorf("reading the CronJobs in namespace %s: %w; check --context and -n", target.SystemNamespace, err)
	}
	for _, cronJob := range cronJobs {
		copied, err := s.copyVolume(ctx, &cronJob, dir, allFiles)
		if err != nil {
			return nil, fmt.Errorf("CronJob %s: %w", cronJob.Name, err)
		}
		runs = append(runs, copied...)
	}
	slices.SortFunc(runs, func(a, b string) int { return strings.Compare(runStart.FindString(a), runStart.FindString(b)) })
	return runs, nil
}

func (s Source) copyVolume(ctx context.Context, cronJob *batchv1.CronJob, dir string, allFiles bool) (runs []string, err error) {
	pod, err := s.helperPod(ctx, cronJob)
	if err != nil {
		return nil, err
	}
	helpers := kube.Helpers{Client: s.Client, Namespace: target.SystemNamespace, Purpose: "retrieval"}
	pod, err = helpers.CreatePod(ctx, pod)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, helpers.DeletePod(ctx, pod.Name)) }()
	running := func(p *corev1.Pod) (bool, error) { return kube.ContainersRunning(p), nil }
	if _, err := helpers.WaitPod(ctx, pod.Name, startTimeout, running); err != nil {
		return nil, err
	}

	command := kube.Command{Namespace: pod.Namespace, Pod: pod.Name, Container: volumeName}
	command.Args = []string{"/proc/1/exe", "archive", "/" + volumeName}
	if !allFiles {
		command.Args = append(command.Args, report.JSONFile, report.HTMLFile, report.JUnitFile)
	}
	streaming, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, stdout := io.Pipe()
	defer stream.Close()
	go func() { stdout.CloseWithError(s.Exec(streaming, command, stdout)) }()
	return extract(stream, dir, defaultLimits)
}

// helperPod returns a pod that mounts the CronJob's volume read-only. It has the user, the placement and the pull
// secrets of the CronJob's pods, and none of their tokens or variables.
func (s Source) helperPod(ctx context.Context, cronJob *batchv1.CronJob) (_ *corev1.Pod, err error) {
	spec := cronJob.Spec.JobTemplate.Spec.Template.Spec
	runner := kube.Container(spec, runnerName)
	image := lastFlag(cronJob, "prober-image")
	i := slices.IndexFunc(spec.Volumes, func(v corev1.Volume) bool { return v.Name == volumeName && v.PersistentVolumeClaim != nil })
	if i < 0 || image == "" {
		return nil, fmt.Errorf("it requires a container %q with -prober-image=IMAGE, and a volume %q with a PVC: "+
			"compare it with deploy/nightly/base/cronjob.yaml", runnerName, volumeName)
	}
	spec.NodeName, err = s.nodeUsing(ctx, spec.Volumes[i].PersistentVolumeClaim.ClaimName)
	if err != nil {
		return nil, err
	}
	spec.Volumes, spec.InitContainers = spec.Volumes[i:i+1], nil
	spec.AutomountServiceAccountToken = new(false)
	spec.ActiveDeadlineSeconds, spec.TerminationGracePeriodSeconds = new(int64(podLifetime.Seconds())), new(int64(1))
	spec.Containers = []corev1.Container{{
		Name: volumeName, Image: image, Args: []string{"sleep"},
		Resources: kube.SmallRequests(), SecurityContext: runner.SecurityContext,
		VolumeMounts: []corev1.VolumeMount{{Name: volumeName, MountPath: "/" + volumeName, ReadOnly: true}},
	}}
	return &corev1.Pod{Spec: spec,
		GenerateName: "retrieve-", Namespace: target.SystemNamespace,
		// With these, the next run deletes a pod that was left behind.
		Labels:      map[string]string{kube.ManagedByLabel: kube.ManagedBy, target.RunLabel: "retrieve"},
		Annotations: kube.NeededFor(podLifetime)}, nil
}

// nodeUsing returns the node of a pod that uses the PVC, or "". A ReadWriteOnce volume attaches to only one node.
func (s Source) nodeUsing(ctx context.Context, claim string) (string, error) {
	pods, err := s.Client.CoreV1().Pods(target.SystemNamespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return "", fmt.Errorf("searching for an active run: %w", err)
	}
	isClaim := func(v corev1.Volume) bool {
		return v.PersistentVolumeClaim != nil && v.PersistentVolumeClaim.ClaimName == claim
	}
	for _, pod := range pods.Items {
		if !kube.PodEnded(&pod) && slices.ContainsFunc(pod.Spec.Volumes, isClaim) {
			return pod.Spec.NodeName, nil
		}
	}
	return "", nil
}
