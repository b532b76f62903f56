package probe

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/util/exec"

	"github.com/vaultproof/vaultproof/pkg/base/released"
	"github.com/vaultproof/vaultproof/pkg/kube"
)

const (
	shell = "/bin/sh"
	// streamVolume, mounted at streamDir, receives the prober. The root filesystem is read-only.
	streamVolume = "vaultproof-prober"
	streamDir    = "/vaultproof"
	// streamUser replaces the user of Vault's image, which is root or a name. The kubelet accepts neither as non-root.
	streamUser = 65532

	// uploadTimeout limits one upload, of about 9 MB.
	uploadTimeout = 5 * time.Minute
	// uploadRetries is how long failed uploads are retried. The API server may not reach a new node at once.
	uploadRetries = 20 * time.Second

	// useImage is the fix for every error that is specific to streaming.
	useImage = "pass a prober image with --prober-image (`vaultproof images push` pushes one to your registry)"
)

// The scripts get the directory as $0. They use only commands that the Alpine and UBI images of Vault have.
const (
	// waitScript replaces itself with the prober, which thereby gets the container's arguments, signals and log. It
	// gives up after at least ten minutes, in case vaultproof was killed.
	waitScript = `n=0
until [ -e "$0/prober" ]; do
  n=$((n + 1)); [ $n -le 6000 ] || exit 124
  sleep 0.1 2>/dev/null || sleep 1 || exit 127
done
exec "$0/prober" "$@"`
	// uploadScript writes its input to the file $1. It renames the file only if it has the size $2, because a broken
	// connection looks like the end of the input.
	uploadScript = `set -e
cat >"$0/$1"
size=$(wc -c <"$0/$1")
[ $size -eq "$2" ] || { rm "$0/$1"; echo "received $size of $2 bytes" >&2; exit 75; }
chmod 755 "$0/$1"
mv "$0/$1" "$0/prober"
echo installed`

	// exitNotFound is the exit code of a shell for a command that does not exist.
	exitNotFound = 127
)

// architectures maps the output of uname -m to Go's names.
var architectures = map[string]string{"x86_64": "amd64", "aarch64": "arm64", "ppc64le": "ppc64le", "s390x": "s390x"}

// execRefusal matches a refusal by RBAC or by admission. client-go returns only its message, without the status.
var execRefusal = regexp.MustCompile(`is forbidden|denied (the )?request`)

// Pods starts helper pods that run the prober. A container without an image runs Vault's image instead, and waits
// until [Pods.Deliver] has streamed the prober into it.
type Pods struct {
	kube.Helpers
	Config *rest.Config

	program func(ctx context.Context, arch string) ([]byte, error) // replaces released.Prober
}

// CreatePod creates a pod. Call [Pods.Deliver] with the result.
func (p Pods) CreatePod(ctx context.Context, pod *corev1.Pod) (*corev1.Pod, error) {
	pod = pod.DeepCopy()
	if err := p.prepare(&pod.Spec); err != nil {
		return nil, err
	}
	return p.Helpers.CreatePod(ctx, pod)
}

// prepare makes the containers without an image wait for the prober in Vault's image.
func (p Pods) prepare(spec *corev1.PodSpec) error {
	if !slices.ContainsFunc(spec.Containers, func(c corev1.Container) bool { return c.Image == "" }) {
		return nil
	}
	if p.Placement.Image == "" {
		return errors.New("there is no Vault pod whose image could run the prober: " + useImage)
	}
	PrepareStream(spec, p.Placement.Image)
	// OpenShift assigns no user in its built-in namespaces.
	assigned := p.Placement.AssignsUsers && p.Namespace != metav1.NamespaceDefault && p.Namespace != metav1.NamespacePublic
	if s := spec.SecurityContext; !assigned && s != nil && s.RunAsNonRoot != nil && *s.RunAsNonRoot && s.RunAsUser == nil {
		s.RunAsUser, s.RunAsGroup = new(int64(streamUser)), new(int64(streamUser))
	}
	return nil
}

// PrepareStream gives the container that has no image, if there is one, an image with a shell, and makes it wait for
// [Pods.Deliver]. The container's arguments become the prober's.
func PrepareStream(spec *corev1.PodSpec, image string) {
	i := slices.IndexFunc(spec.Containers, func(c corev1.Container) bool { return c.Image == "" })
	if i < 0 {
		return
	}
	c := &spec.Containers[i]
	c.Image, c.Command = image, []string{shell, "-c", waitScript, streamDir}
	c.VolumeMounts = append(c.VolumeMounts, corev1.VolumeMount{Name: streamVolume, MountPath: streamDir})
	spec.Volumes = append(spec.Volumes, corev1.Volume{Name: streamVolume, EmptyDir: &corev1.EmptyDirVolumeSource{}})
}

// Deliver waits up to timeout for the container that awaits the prober, and streams the prober into it. It does nothing
// if the pod runs a prober image.
func (p Pods) Deliver(ctx context.Context, pod *corev1.Pod, timeout time.Duration) error {
	i := slices.IndexFunc(pod.Spec.Containers, func(c corev1.Container) bool { return slices.Contains(c.Command, waitScript) })
	if i < 0 {
		return nil
	}
	d := delivery{Pods: p, container: pod.Spec.Containers[i]}
	_, err := p.WaitPod(ctx, pod.Name, timeout, func(pod *corev1.Pod) (bool, error) { return d.advance(ctx, pod) })
	if err != nil && d.failure != nil && !errors.Is(err, d.failure) {
		return fmt.Errorf("%w; streaming the prober failed: %w", err, d.failure)
	}
	return err
}

// delivery is the state of streaming the prober into one container.
type delivery struct {
	Pods
	container    corev1.Container
	uploaded     bool  // an upload was started, and may have succeeded
	failure      error // of the last attempt
	firstFailure time.Time
}

// advance reports whether the container has the prober, and uploads it if the container is running.
func (d *delivery) advance(ctx context.Context, pod *corev1.Pod) (bool, error) {
	status, _ := kube.ContainerStatus(pod, d.container.Name)
	switch {
	case lacksShell(status):
		return false, d.noShell()
	case status.State.Terminated != nil && d.uploaded && pod.Status.Reason == "" && status.State.Terminated.ExitCode <= 2:
		return true, nil // these are the prober's exit codes: it finished, which ended the upload's session too
	case status.State.Running == nil:
		return false, nil
	}
	retry, err := d.upload(ctx, pod.Name)
	if err == nil || !retry || ctx.Err() != nil {
		d.failure = nil
		return err == nil, err
	}
	d.failure = err
	if d.firstFailure.IsZero() {
		d.firstFailure = time.Now()
	}
	if time.Since(d.firstFailure) > uploadRetries {
		return false, fmt.Errorf("streaming the prober failed (%w): %s", err, useImage)
	}
	return false, nil
}

// upload streams the prober for the container's architecture. retry is true if another attempt may succeed.
func (d *delivery) upload(ctx context.Context, pod string) (retry bool, err error) {
	client, err := kubernetes.NewForConfig(d.Config)
	if err != nil {
		return false, fmt.Errorf("creating a Kubernetes client: %w", err)
	}
	run := func(input []byte, args ...string) (string, error) {
		ctx, cancel := context.WithTimeout(ctx, uploadTimeout)
		defer cancel()
		command := kube.Command{Namespace: d.Namespace, Pod: pod, Container: d.container.Name, Args: append([]string{shell, "-c"}, args...)}
		if input != nil {
			command.Stdin = bytes.NewReader(input)
		}
		return command.Output(ctx, d.Config, client)
	}
	machine, err := run(nil, "uname -m")
	if err != nil {
		return d.classify(err)
	}
	arch, known := architectures[strings.TrimSpace(machine)]
	if !known {
		return machine == "", fmt.Errorf("there is no prober for the node's architecture %.40q", strings.TrimSpace(machine))
	}
	obtain := d.program
	if obtain == nil {
		obtain = released.Prober
	}
	program, err := obtain(ctx, arch)
	if err != nil {
		return false, WithImageHint(err)
	}
	d.uploaded = true
	out, err := run(program, uploadScript, streamDir, "upload-"+rand.Text(), strconv.Itoa(len(program)))
	if err != nil {
		return d.classify(err)
	}
	if strings.TrimSpace(out) != "installed" { // client-go reports success if the connection closes without a status
		return true, errors.New("the connection was closed during the upload")
	}
	return false, nil
}

// classify explains the error of a command in the container, and reports whether it may be transient.
func (d *delivery) classify(err error) (retry bool, _ error) {
	var exit exec.CodeExitError
	switch exited := errors.As(err, &exit); {
	case exited && exit.Code == exitNotFound:
		return false, d.noShell()
	case !exited && execRefusal.MatchString(err.Error()):
		return false, fmt.Errorf("streaming the prober requires pods/exec in namespace %s, "+
			"which was refused (%w): allow it, or %s", d.Namespace, err, useImage)
	}
	return true, err
}

func (d *delivery) noShell() error {
	return fmt.Errorf("image %s has no shell with basic commands, so the prober cannot be streamed into it: %s", d.container.Image, useImage)
}

// lacksShell reports whether a container failed for lack of a shell or of a command. containerd reports a missing
// program as a terminated container, and CRI-O as a waiting one.
func lacksShell(c corev1.ContainerStatus) bool {
	if w := c.State.Waiting; w != nil && strings.Contains(w.Message, shell) {
		return true
	}
	return slices.ContainsFunc([]*corev1.ContainerStateTerminated{c.State.Terminated, c.LastTerminationState.Terminated},
		func(t *corev1.ContainerStateTerminated) bool {
			return t != nil && (t.ExitCode == exitNotFound || strings.Contains(t.Message, shell))
		})
}

// WithImageHint adds the alternative of a prober image to an error of [released.Prober].
func WithImageHint(err error) error { return fmt.Errorf("%w; alternatively, %s", err, useImage) }
