package places

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/record/leak"
	"github.com/vaultproof/vaultproof/pkg/target"
)

const (
	// restartTimeout bounds the wait for the planted container's second start. Kubernetes itself waits 10 s before it.
	restartTimeout = 90 * time.Second
	removeTimeout  = 30 * time.Second
	// controlDeadline is the maximum duration of a search. After it, Kubernetes terminates the pod of a killed search.
	controlDeadline = time.Hour
	controlUser     = 65534 // the conventional unprivileged UID

	controlContainer = "control"
	controlFile      = "/dev/shm/control" // writable by every user of a container
)

// control is a secret that the search generates and plants in several places of the cluster.
type control struct {
	needle leak.Needle
	text   []byte // the needle in all encodings and all supported containers
	target *target.Target
	name   string // name of every planted object
	// onDisks means that it must also be found on a node's disk.
	onDisks bool
	// cleanups delete the planted objects other than the pod.
	cleanups []func(context.Context) error
}

func newControl(opts Options) (*control, error) {
	random := make([]byte, 36)
	_, _ = rand.Read(random) // it never returns an error
	value := []byte(base64.RawURLEncoding.EncodeToString(random[:30]))
	text, err := leak.Plant(value)
	if err != nil {
		return nil, fmt.Errorf("creating the positive control: %w", err)
	}
	return &control{
		needle: leak.Needle{Name: "positive control of the places", Value: value}, text: text,
		target: opts.Target, onDisks: opts.Disks != nil, name: fmt.Sprintf("leak-control-%x", random[30:]),
	}, nil
}

func (c *control) meta() metav1.ObjectMeta {
	return metav1.ObjectMeta{
		Name: c.name, Namespace: c.target.Namespace,
		Labels: map[string]string{kube.ManagedByLabel: kube.ManagedBy, target.RunLabel: c.name},
	}
}

// plant puts the control into a Secret, a ConfigMap, an event and a pod. The pod has it in its environment and in a file,
// and writes it to its log and its termination message. plant waits until the pod's container has a previous log.
func (c *control) plant(ctx context.Context) error {
	core := c.target.Client.CoreV1()
	namespace := c.target.Namespace
	value := string(c.needle.Value)
	pod, err := c.pod(ctx)
	if err != nil {
		return err
	}
	if pod, err = c.helpers().CreatePod(ctx, pod); err != nil {
		return err
	}
	// A killed search cannot clean up, so let Kubernetes garbage-collect the objects with the pod.
	owned := c.meta()
	owned.OwnerReferences = []metav1.OwnerReference{{APIVersion: "v1", Kind: "Pod", Name: pod.Name, UID: pod.UID}}
	secret := &corev1.Secret{ObjectMeta: owned, Data: map[string][]byte{"all": c.text}}
	if err := create(ctx, c, core.Secrets(namespace), secret); err != nil {
		return fmt.Errorf("planting the positive control in a Secret: %w", err)
	}
	config := &corev1.ConfigMap{ObjectMeta: owned, Data: map[string]string{"raw": value}, BinaryData: map[string][]byte{"all": c.text}}
	if err := create(ctx, c, core.ConfigMaps(namespace), config); err != nil {
		return fmt.Errorf("planting the positive control in a ConfigMap: %w", err)
	}
	event := &corev1.Event{ // Kubernetes removes events after an hour
		ObjectMeta: c.meta(), Type: corev1.EventTypeNormal, Reason: "LeakControl", Message: value,
		InvolvedObject: corev1.ObjectReference{Kind: "Secret", Namespace: namespace, Name: c.name},
	}
	if err := create(ctx, c, core.Events(namespace), event); err != nil {
		return fmt.Errorf("planting the positive control in an event: %w", err)
	}
	_, err = c.helpers().WaitPod(ctx, c.name, restartTimeout, func(pod *corev1.Pod) (bool, error) {
		return slices.ContainsFunc(pod.Status.ContainerStatuses, func(s corev1.ContainerStatus) bool { return s.RestartCount > 0 && s.State.Running != nil }), nil
	})
	return err
}

// creator is a typed client.
type creator[T kube.Object] interface {
	kube.Resource[T]
	Create(context.Context, T, metav1.CreateOptions) (T, error)
}

// create creates an object, and registers its deletion.
func create[T kube.Object](ctx context.Context, c *control, resource creator[T], object T) error {
	created, err := resource.Create(ctx, object, metav1.CreateOptions{})
	if err == nil {
		c.cleanups = append(c.cleanups, func(ctx context.Context) error { return kube.DeleteOwned(ctx, resource, created) })
	}
	return err
}

// controlScript prints the control, exits, and prints it again on the container's second run. That run keeps running,
// because the kubelet removes the logs of a container that exits repeatedly.
const controlScript = `printf '%s' "$CONTROL" > ` + controlFile + `
printf '%s\n' "$CONTROL"
[ ! -e /state/once ] || exec sleep 3600
printf '%s' "$CONTROL" > /dev/termination-log
: > /state/once
exit 1`

// pod returns a pod that prints the control in two runs. It uses Vault's image, which is already on the nodes.
func (c *control) pod(ctx context.Context) (*corev1.Pod, error) {
	vault, err := c.target.Template(ctx)
	if err != nil {
		return nil, fmt.Errorf("finding an image for the positive control: %w", err)
	}
	original := kube.Container(vault.Spec, c.target.Container)
	if original.Name == "" {
		return nil, fmt.Errorf("%s has no container %s whose image could run the positive control", c.target.Workload(), c.target.Container)
	}
	template := vault.Spec
	user, grace, deadline := int64(controlUser), int64(0), int64(controlDeadline/time.Second)
	security := kube.RestrictedPod(&user)
	security.FSGroup = &user
	meta := c.meta()
	meta.Annotations = kube.NeededFor(controlDeadline)
	return &corev1.Pod{
		ObjectMeta: meta,
		Spec: corev1.PodSpec{
			RestartPolicy: corev1.RestartPolicyAlways, AutomountServiceAccountToken: new(false), ActiveDeadlineSeconds: &deadline,
			ImagePullSecrets: template.ImagePullSecrets, Tolerations: template.Tolerations, TerminationGracePeriodSeconds: &grace,
			SecurityContext: security,
			Volumes:         []corev1.Volume{{Name: "state", EmptyDir: &corev1.EmptyDirVolumeSource{}}},
			Containers: []corev1.Container{{
				Name: controlContainer, Image: original.Image, ImagePullPolicy: corev1.PullIfNotPresent,
				Command:         []string{"/bin/sh", "-c", controlScript},
				Env:             []corev1.EnvVar{{Name: "CONTROL", Value: string(c.needle.Value)}},
				Resources:       kube.SmallRequests(),
				VolumeMounts:    []corev1.VolumeMount{{Name: "state", MountPath: "/state"}},
				SecurityContext: kube.RestrictedContainer(),
			}},
		},
	}, nil
}

func (c *control) helpers() kube.Helpers {
	return kube.Helpers{Client: c.target.Client, Namespace: c.target.Namespace, Purpose: "positive control"}
}

// remove deletes the planted objects.
func (c *control) remove(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, removeTimeout)
	defer cancel()
	for _, cleanup := range append(c.cleanups, c.helpers().PodCleanup(c.name)) {
		if err := cleanup(ctx); err != nil {
			slog.Warn("cannot delete an object created for the positive control",
				"name", c.name, "namespace", c.target.Namespace, "error", err.Error())
		}
	}
}

// ErrControl means that the search did not find its own planted secret, so the absence of findings proves nothing.
var ErrControl = errors.New("the search did not find its positive control")

// evaluate removes the control's findings from the report, and returns an error if one is missing. On a disk, the control
// is in etcd's files or in a log on the node where the pod ran.
func (c *control) evaluate(report *leak.Report) error {
	seen := map[string][]leak.Match{}
	report.Findings = slices.DeleteFunc(report.Findings, func(f leak.Match) bool {
		if f.Needle != c.needle.Name {
			return false
		}
		seen[f.Place] = append(seen[f.Place], f)
		return true
	})
	in := container{c.target.Namespace, c.name, controlContainer}
	object := c.target.Namespace + "/" + c.name
	planted := map[string][]string{
		"Kubernetes objects":   {"secrets/" + object, "configmaps/" + object, "events/" + object, "pods/" + object},
		"termination messages": {"the termination message of " + in.String()},
		"container logs":       {"the log of " + in.String(), "the previous log of " + in.String()},
		containersPlace:        {"the processes of " + in.String(), filesOf(in) + controlFile},
	}
	var errs []error
	for i := range report.Places {
		place := &report.Places[i]
		if place.Name == DisksPlace && c.onDisks {
			place.Control = slices.ContainsFunc(slices.Collect(maps.Keys(seen)), func(item string) bool { return strings.HasPrefix(item, nodePrefix) })
			if !place.Control {
				errs = append(errs, errors.New("the planted secret was not found on any node's disk, although a pod logged it"))
			}
		}
		for _, item := range planted[place.Name] {
			place.Control = len(seen[item]) > 0
			if !place.Control {
				errs = append(errs, fmt.Errorf("the secret planted in %s was not found there", item))
				break
			}
		}
	}
	scanner, err := leak.New(c.needle)
	if err != nil {
		return fmt.Errorf("evaluating the positive control: %w", err)
	}
	wanted := scanner.ScanBytes(c.text)
	for _, item := range planted["Kubernetes objects"][:2] {
		errs = append(errs, complete(item, seen[item], wanted))
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("%w: %w", ErrControl, err)
	}
	return nil
}

// complete returns an error if an encoding in the planted text was not found in an object that holds the text as base64.
func complete(item string, seen, wanted []leak.Match) error {
	for _, want := range wanted {
		if !slices.ContainsFunc(seen, func(f leak.Match) bool {
			return f.Encoding == want.Encoding && (f.Within == "base64" && want.Within == "" || f.Within == want.Within+" in base64")
		}) {
			return fmt.Errorf("the positive control in %s was not found in the encoding %s", item, strings.TrimSpace(want.Encoding+" "+want.Within))
		}
	}
	return nil
}
