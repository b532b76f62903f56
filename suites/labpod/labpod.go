// Package labpod runs a lab experiment in a separate pod. The lab starts real Vault servers of the
// target's version, which are independent of the target.
// Not intended for use outside vaultproof.
package labpod

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/fixtures/lab"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
)

const (
	// image contains the lab command and the sidecar built with failpoints. Vault comes from the target's image.
	image = "vaultproof/lab:v0.4.0"
	// startTimeout is how long the lab's pod may take to start: a cluster may have to add a node first.
	startTimeout = 8 * time.Minute
	// pollInterval is how often the pod's status is read.
	pollInterval = 500 * time.Millisecond
)

// Run runs an experiment with the given flags of the lab command, and returns its result as JSON. The lab's progress is
// added to the timeline. The pod is deleted when the check ends or times out.
func Run(ctx context.Context, r *conformance.Case, question string, flags ...string) ([]byte, error) {
	pods := r.Target.Client.CoreV1().Pods(target.SystemNamespace)
	if err := kube.EnsureNamespace(ctx, r.Target.Client, target.SystemNamespace); err != nil {
		return nil, err
	}
	placement, err := kube.ServicesNode(ctx, r.Target.Client)
	if err != nil {
		return nil, err
	}
	vault, err := vaultImage(ctx, r.Target)
	if err != nil {
		return nil, err
	}
	pod, err := pods.Create(ctx, manifest(r, append(flags, question), vault, placement), metav1.CreateOptions{})
	if err != nil {
		return nil, fmt.Errorf("creating the lab pod: %w", err)
	}
	r.DeferCleanup(func(ctx context.Context) error {
		if err := pods.Delete(ctx, pod.Name, metav1.DeleteOptions{}); err != nil && !apierrors.IsNotFound(err) {
			return fmt.Errorf("deleting the lab pod: %w", err)
		}
		return nil
	})
	starting, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	if err := await(starting, r.Target.Client, pod.Name, started()); err != nil {
		return nil, err
	}
	follow(ctx, r, pod.Name)
	if err := await(ctx, r.Target.Client, pod.Name, ended); err != nil {
		return nil, err
	}
	return awaitResult(ctx, r.Target.Client, pod.Name)
}

// logLag is how long after a pod ends its log may be complete.
const logLag = 10 * time.Second

// awaitResult reads the result of a lab that has ended.
func awaitResult(ctx context.Context, client kubernetes.Interface, pod string) (result []byte, err error) {
	lagCtx, cancel := context.WithTimeout(ctx, logLag)
	defer cancel()
	_ = wait.PollUntilContextCancel(lagCtx, 250*time.Millisecond, true, func(context.Context) (bool, error) {
		// Use the caller's context, so that the last attempt reports its own error and not a timeout.
		result, err = readResult(ctx, client, pod)
		return err == nil, nil
	})
	return result, err
}

func readResult(ctx context.Context, client kubernetes.Interface, pod string) ([]byte, error) {
	log, err := client.CoreV1().Pods(target.SystemNamespace).GetLogs(pod, &corev1.PodLogOptions{}).Stream(ctx)
	if err != nil {
		return nil, fmt.Errorf("reading the lab pod's log: %w", err)
	}
	defer log.Close()
	return resultIn(log)
}

// follow adds each line of the lab's progress to the timeline until the log ends. The stream may end early, which is
// harmless because the result is read afterward.
func follow(ctx context.Context, r *conformance.Case, pod string) {
	log, err := r.Target.Client.CoreV1().Pods(target.SystemNamespace).GetLogs(pod, &corev1.PodLogOptions{Follow: true}).Stream(ctx)
	if err != nil {
		r.Note("cannot stream the lab pod's log: %v", err)
		return
	}
	defer log.Close()
	for lines := bufio.NewReader(log); ; {
		line, err := lines.ReadString('\n')
		if line = strings.TrimSpace(line); line != "" && !strings.HasPrefix(line, lab.Marker) {
			r.Note("%s", line)
		}
		if err != nil {
			return
		}
	}
}

// resultIn finds the result in a lab's log. If it is missing, the error includes the last line.
func resultIn(log io.Reader) ([]byte, error) {
	var last string
	for lines := bufio.NewReader(log); ; {
		line, err := lines.ReadString('\n')
		if raw, ok := strings.CutPrefix(line, lab.Marker); ok && strings.HasSuffix(line, "\n") {
			return []byte(raw), nil
		}
		if strings.TrimSpace(line) != "" {
			last = strings.TrimSpace(line)
		}
		switch {
		case errors.Is(err, io.EOF):
			return nil, fmt.Errorf("the lab pod exited without a result; its log ends with %q", last)
		case err != nil:
			return nil, fmt.Errorf("reading the lab pod's log: %w", err)
		}
	}
}

// stage reports whether a pod has reached a state. Otherwise it returns why not yet, or an error if it never will.
type stage func(*corev1.Pod) (there bool, why string, err error)

func await(ctx context.Context, client kubernetes.Interface, name string, until stage) error {
	state := "its status was never read"
	err := wait.PollUntilContextCancel(ctx, pollInterval, true, func(ctx context.Context) (bool, error) {
		pod, err := client.CoreV1().Pods(target.SystemNamespace).Get(ctx, name, metav1.GetOptions{})
		if apierrors.IsNotFound(err) {
			return false, errors.New("it was deleted")
		}
		if err != nil {
			state = err.Error()
			return false, nil // the API server may be busy; ctx bounds the wait
		}
		state = "its phase is " + string(pod.Status.Phase)
		there, why, err := until(pod)
		state = cmp.Or(why, state)
		return there, err
	})
	if err != nil && ctx.Err() != nil {
		err = fmt.Errorf("%s (%w)", state, err)
	}
	if err != nil {
		return fmt.Errorf("waiting for the lab pod %s/%s: %w", target.SystemNamespace, name, err)
	}
	return nil
}

func started() stage {
	var pulls kube.Pulls
	return func(pod *corev1.Pod) (bool, string, error) {
		why, final := pulls.Trouble(pod)
		if final {
			return false, "", errors.New(why)
		}
		return pod.Status.Phase != corev1.PodPending && pod.Status.Phase != "", why, nil
	}
}

// ended is also true for a failed pod, because the lab exits with an error when it finds a problem.
func ended(pod *corev1.Pod) (bool, string, error) {
	if pod.Status.Reason != "" {
		return false, "", fmt.Errorf("it was terminated: %s %s", pod.Status.Reason, pod.Status.Message)
	}
	return pod.Status.Phase == corev1.PodSucceeded || pod.Status.Phase == corev1.PodFailed, "", nil
}

// vaultImage returns the image of the Vault under test.
func vaultImage(ctx context.Context, t *target.Target) (string, error) {
	pods, err := t.Pods(ctx)
	if err != nil {
		return "", err
	}
	for _, pod := range pods {
		for _, c := range pod.Spec.Containers {
			if c.Name == t.Container {
				return c.Image, nil
			}
		}
	}
	return "", fmt.Errorf("cannot determine the Vault image for the lab pod: no pod of StatefulSet %s has a container named %s", t.StatefulSet, t.Container)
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
func manifest(r *conformance.Case, asked []string, vault string, placement map[string]string) *corev1.Pod {
	yes, no := true, false
	user, grace, deadline := int64(65532), int64(1), int64(r.Check.Timeout.Seconds())
	memory := resource.MustParse("1Gi")
	restricted := &corev1.SecurityContext{
		AllowPrivilegeEscalation: &no, ReadOnlyRootFilesystem: &yes,
		Capabilities: &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
	}
	return &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{
			GenerateName: "lab-", Namespace: target.SystemNamespace,
			Labels:      map[string]string{target.ManagedBy: target.ManagedByValue, target.NameLabel: "lab", target.RunLabel: r.ID},
			Annotations: kube.MustStay(),
		},
		Spec: corev1.PodSpec{
			RestartPolicy:                 corev1.RestartPolicyNever,
			ActiveDeadlineSeconds:         &deadline,
			TerminationGracePeriodSeconds: &grace,
			AutomountServiceAccountToken:  &no,
			EnableServiceLinks:            &no,
			NodeSelector:                  placement,
			SecurityContext: &corev1.PodSecurityContext{
				RunAsNonRoot: &yes, RunAsUser: &user, RunAsGroup: &user, FSGroup: &user,
				SeccompProfile: &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault},
			},
			Volumes: []corev1.Volume{
				{Name: "work", VolumeSource: corev1.VolumeSource{
					EmptyDir: &corev1.EmptyDirVolumeSource{Medium: corev1.StorageMediumMemory, SizeLimit: &memory},
				}},
				{Name: "vault", VolumeSource: corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}}},
				{Name: "loader", VolumeSource: corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}}},
			},
			InitContainers: []corev1.Container{{
				Name: "vault", Image: vault, ImagePullPolicy: corev1.PullIfNotPresent,
				Command:         []string{"/bin/sh", "-c", copyVault},
				VolumeMounts:    []corev1.VolumeMount{{Name: "vault", MountPath: "/lab"}, {Name: "loader", MountPath: "/loader"}},
				SecurityContext: restricted,
			}},
			Containers: []corev1.Container{{
				Name: "lab", Image: r.Image(image), ImagePullPolicy: corev1.PullIfNotPresent,
				Args: append([]string{"-vault", "/lab/vault", "-dir", "/work", "-json", "-"}, asked...),
				VolumeMounts: []corev1.VolumeMount{
					{Name: "work", MountPath: "/work"}, {Name: "vault", MountPath: "/lab", ReadOnly: true},
					{Name: "loader", MountPath: "/lib64", ReadOnly: true}, {Name: "loader", MountPath: "/lib", ReadOnly: true},
				},
				// Request almost no CPU, so that the Vault under test takes priority.
				Resources: corev1.ResourceRequirements{
					Requests: corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("1m"), corev1.ResourceMemory: resource.MustParse("512Mi")},
					Limits:   corev1.ResourceList{corev1.ResourceMemory: resource.MustParse("5Gi")},
				},
				SecurityContext: restricted,
			}},
		},
	}
}
