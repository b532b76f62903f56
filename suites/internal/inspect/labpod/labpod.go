// Package labpod runs a lab experiment in a separate pod. The lab starts real Vault servers of the
// target's version, which are independent of the target.
package labpod

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/vaultproof/vaultproof/fixtures/lab"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
)

const (
	// image contains the lab command and the sidecar built with failpoints. Vault comes from the target's image.
	image = "vaultproof/lab:v0.13.0"
	// startTimeout is how long the lab's pod may take to start: a cluster may have to add a node first.
	startTimeout = 8 * time.Minute
)

// Run runs an experiment with the given flags of the lab command, and returns its result as JSON. The lab's progress is
// added to the timeline. The pod is deleted when the check ends or times out.
func Run(ctx context.Context, r *conformance.Case, experiment string, flags ...string) ([]byte, error) {
	pods, err := r.HelperPods(ctx, cmp.Or(r.Target.HelperNamespace(), target.SystemNamespace), "lab")
	if err != nil {
		return nil, err
	}
	vault := pods.Placement.Image
	if vault == "" {
		return nil, fmt.Errorf("cannot determine the Vault image for the lab pod: no pod of %s has a container named %s", r.Target.Workload(), r.Target.Container)
	}
	if err := pods.Placement.EnsureNamespace(ctx, pods.Client, pods.Namespace); err != nil {
		return nil, err
	}
	placement, err := pods.Placement.ServicesNode(ctx, pods.Client)
	if err != nil {
		return nil, err
	}
	pod, err := pods.CreatePod(ctx, manifest(r, append(flags, experiment), vault, placement))
	if err != nil {
		return nil, err
	}
	r.DeferCleanup(pods.PodCleanup(pod.Name))
	if _, err := pods.WaitPod(ctx, pod.Name, startTimeout, started); err != nil {
		return nil, err
	}
	follow(ctx, r, pods.Namespace, pod.Name)
	if _, err := pods.WaitPod(ctx, pod.Name, 0, ended); err != nil {
		return nil, err
	}
	var result []byte
	err = pods.ParseLog(ctx, pod.Name, math.MaxInt64, func(log string) (err error) {
		result, err = resultIn(log)
		return err
	})
	return result, err
}

// follow adds each line of the lab's progress to the timeline until the log ends. The stream may end early, which is
// harmless because the result is read afterward.
func follow(ctx context.Context, r *conformance.Case, namespace, pod string) {
	log, err := r.Target.Client.CoreV1().Pods(namespace).GetLogs(pod, &corev1.PodLogOptions{Follow: true}).Stream(ctx)
	if err != nil {
		r.Note("cannot stream the lab pod's log: %v", err)
		return
	}
	defer log.Close()
	for lines := bufio.NewReader(log); ; {
		line, err := lines.ReadString('\n')
		line = strings.TrimSpace(line)
		if line != "" && !strings.HasPrefix(line, lab.Marker) {
			r.Note("%s", line)
		}
		if err != nil {
			return
		}
	}
}

// resultIn finds the result in a lab's log. If it is missing, the error includes the last line.
func resultIn(log string) ([]byte, error) {
	var last string
	for line := range strings.Lines(log) {
		if raw, ok := strings.CutPrefix(line, lab.Marker); ok && strings.HasSuffix(line, "\n") {
			return []byte(raw), nil
		}
		last = cmp.Or(strings.TrimSpace(line), last)
	}
	return nil, fmt.Errorf("the lab pod exited without a result; its log ends with %q", last)
}

func started(pod *corev1.Pod) (bool, error) {
	for _, c := range pod.Status.ContainerStatuses {
		if c.State.Waiting != nil && c.State.Waiting.Reason == "ErrImageNeverPull" {
			return false, fmt.Errorf("this check requires the image %s: push it with `vaultproof images push REGISTRY`, and pass --registry REGISTRY", image)
		}
	}
	return pod.Status.Phase != corev1.PodPending && pod.Status.Phase != "", nil
}

// ended is also true for a failed pod, because the lab exits with an error when it finds a problem.
func ended(pod *corev1.Pod) (bool, error) {
	if pod.Status.Reason != "" {
		return false, errors.New(kube.DescribePod(pod))
	}
	return kube.PodEnded(pod), nil
}

// copyVault copies Vault out of its image, with the dynamic loader if there is one: conda-forge's build
// requires it, and the lab's image has none.
const copyVault = `set -e
cp "$(command -v vault)" /lab/vault
for loader in /lib64/ld-linux-x86-64.so.2 /lib/ld-linux-aarch64.so.1; do
  [ ! -e "$loader" ] || cp "$loader" /loader/
done`

// manifest returns a pod that runs one lab experiment and exits. It needs only loopback networking, and no permissions.
// Its run label lets the next run delete it if this run is killed.
func manifest(r *conformance.Case, args []string, vault string, placement map[string]string) *corev1.Pod {
	security := kube.RestrictedPod(new(int64(65532)))
	security.FSGroup = security.RunAsUser
	memory := resource.MustParse("1Gi")
	// Request almost no CPU, so that the Vault under test takes priority.
	requests := corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("1m"), corev1.ResourceMemory: resource.MustParse("512Mi")}
	return &corev1.Pod{
		GenerateName: "lab-",
		Labels:       map[string]string{kube.ManagedByLabel: kube.ManagedBy, target.NameLabel: "lab", target.RunLabel: r.ID},
		Annotations:  kube.MustStay(),
		Spec: corev1.PodSpec{
			RestartPolicy:                 corev1.RestartPolicyNever,
			ActiveDeadlineSeconds:         new(int64(r.Check.Timeout.Seconds())),
			TerminationGracePeriodSeconds: new(int64(1)),
			AutomountServiceAccountToken:  new(false),
			EnableServiceLinks:            new(false),
			NodeSelector:                  placement,
			SecurityContext:               security,
			Volumes: []corev1.Volume{
				{Name: "work",
					EmptyDir: &corev1.EmptyDirVolumeSource{Medium: corev1.StorageMediumMemory, SizeLimit: &memory}},
				{Name: "vault", EmptyDir: &corev1.EmptyDirVolumeSource{}},
				{Name: "loader", EmptyDir: &corev1.EmptyDirVolumeSource{}},
			},
			InitContainers: []corev1.Container{{
				Name: "vault", Image: vault, ImagePullPolicy: corev1.PullIfNotPresent,
				Command:         []string{"/bin/sh", "-c", copyVault},
				VolumeMounts:    []corev1.VolumeMount{{Name: "vault", MountPath: "/lab"}, {Name: "loader", MountPath: "/loader"}},
				Resources:       corev1.ResourceRequirements{Requests: requests},
				SecurityContext: kube.RestrictedContainer(),
			}},
			Containers: []corev1.Container{{
				Name: "lab", Image: r.Image(image), ImagePullPolicy: kube.OwnPullPolicy(r.Registry),
				Args: append([]string{"-vault", "/lab/vault", "-dir", "/work", "-json", "-"}, args...),
				VolumeMounts: []corev1.VolumeMount{
					{Name: "work", MountPath: "/work"}, {Name: "vault", MountPath: "/lab", ReadOnly: true},
					{Name: "loader", MountPath: "/lib64", ReadOnly: true}, {Name: "loader", MountPath: "/lib", ReadOnly: true},
				},
				Resources: corev1.ResourceRequirements{
					Requests: requests,
					Limits:   corev1.ResourceList{corev1.ResourceMemory: resource.MustParse("5Gi")},
				},
				SecurityContext: kube.RestrictedContainer(),
			}},
		},
	}
}
