package tls

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/target"
)

const (
	// instanceLabel is removed from the impostor so that, with the common charts, Services, the PodDisruptionBudget
	// and the StatefulSet do not select it.
	instanceLabel = "app.kubernetes.io/instance"
	// nowhere is an address on which nothing listens.
	nowhere = "127.0.0.1:1"
	// impostorLife is the deadline of an impostor pod, in seconds, in case it is never deleted. The next run deletes
	// the terminated pod by its label.
	impostorLife = int64(300)
	// maxLog is how much of a log is read, in bytes.
	maxLog = 1 << 20
)

// impostor is a test pod created from Vault's pod template, in which Vault is replaced by a mock that appears healthy
// but has a certificate from another CA. No client or peer connects to it, and its sidecar has no key store.
type impostor struct {
	target *target.Target
	image  string // the prober image; empty if the prober is streamed
	pod    *corev1.Pod
}

// startImpostor creates the pod and waits until its containers are running.
func startImpostor(ctx context.Context, r *conformance.Case, template corev1.PodTemplateSpec) (*impostor, error) {
	i := &impostor{target: r.Target, image: r.ProberImage}
	i.pod = i.manifest(template, "vaultproof-tls-08-"+r.ID, r.ID)
	services, err := r.Target.Client.CoreV1().Services(r.Target.Namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, r.ObservationError(fmt.Errorf("listing the Services that might select the test pod: %w", err))
	}
	if i.pod.Labels, err = i.unselectedLabels(i.pod.Labels, services.Items); err != nil {
		return nil, r.Inconclusive("%w", err)
	}
	helpers := probe.Pods{Helpers: kube.Helpers{Client: r.Target.Client, Namespace: r.Target.Namespace, Purpose: "test"}, Config: r.Target.Config}
	r.DeferCleanup(helpers.PodCleanup(i.pod.Name))
	if _, err := helpers.CreatePod(ctx, i.pod); err != nil {
		return nil, r.ObservationError(err)
	}
	if err := helpers.Deliver(ctx, i.pod, impostorStart); err != nil {
		return nil, r.ObservationError(err)
	}
	_, err = helpers.WaitPod(ctx, i.pod.Name, impostorStart, func(pod *corev1.Pod) (bool, error) {
		return kube.ContainersRunning(pod), target.Unpullable(pod)
	})
	return i, r.ObservationError(err)
}

// manifest builds the impostor pod.
func (i *impostor) manifest(template corev1.PodTemplateSpec, name, run string) *corev1.Pod {
	marks := map[string]string{}
	maps.Copy(marks, template.Labels)
	marks[target.ManagedBy], marks[target.RunLabel] = target.ManagedByValue, run
	spec := template.Spec.DeepCopy()
	// The impostor may share a node with a Vault pod, and must not preempt other pods.
	spec.Affinity, spec.TopologySpreadConstraints, spec.PriorityClassName = nil, nil, ""
	grace, life := int64(1), impostorLife
	spec.TerminationGracePeriodSeconds, spec.ActiveDeadlineSeconds = &grace, &life
	for n := range spec.Containers {
		i.adaptContainer(&spec.Containers[n])
	}
	for n := range spec.InitContainers { // includes native sidecars
		i.adaptContainer(&spec.InitContainers[n])
	}
	probe.PrepareStream(spec, i.target.ImageIn(template.Spec))
	for _, volume := range target.Unclaimed(*spec) {
		spec.Volumes = append(spec.Volumes, corev1.Volume{Name: volume, VolumeSource: corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}}})
	}
	return &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Name: name + "-0", Namespace: i.target.Namespace, Labels: marks, Annotations: maps.Clone(template.Annotations)},
		Spec:       *spec,
	}
}

// adaptContainer replaces Vault with the mock, and disconnects the sidecar from its peers and the key store.
func (i *impostor) adaptContainer(c *corev1.Container) {
	// The pod is idle, and a node that is sized for Vault may have no room for Vault's requests a second time.
	c.Resources.Requests = kube.SmallRequests().Requests
	for name, limit := range c.Resources.Limits {
		if limit.Cmp(c.Resources.Requests[name]) < 0 {
			c.Resources.Requests[name] = limit
		}
	}
	switch c.Name {
	case i.target.Container:
		readiness := c.ReadinessProbe
		if readiness != nil && readiness.Exec != nil { // the command requires Vault's image and configuration
			readiness = nil
		}
		*c = corev1.Container{
			Name: c.Name, Image: i.image, ImagePullPolicy: corev1.PullIfNotPresent,
			Args:  []string{"impostor", "-listen", fmt.Sprintf(":%d", i.target.Port())},
			Ports: c.Ports, ReadinessProbe: readiness, Resources: c.Resources, SecurityContext: c.SecurityContext,
		}
	case i.target.SidecarContainer:
		for name, value := range map[string]string{"PEERS": "", "FENCE": "false", "CUSTODY_ENDPOINT": nowhere} {
			flag := strings.ToLower(strings.ReplaceAll(name, "_", "-"))
			c.Args = slices.DeleteFunc(c.Args, func(arg string) bool { return strings.HasPrefix(strings.TrimLeft(arg, "-"), flag+"=") })
			c.Env = slices.DeleteFunc(c.Env, func(e corev1.EnvVar) bool { return e.Name == name })
			c.Env = append(c.Env, corev1.EnvVar{Name: name, Value: value})
		}
		c.Lifecycle, c.LivenessProbe = nil, nil
	}
}

// unselectedLabels removes one label so that no Service or StatefulSet selects the impostor. It tries instanceLabel
// first and then the others, because bank-vaults uses different labels.
func (i *impostor) unselectedLabels(marks map[string]string, services []corev1.Service) (map[string]string, error) {
	keys := []string{instanceLabel}
	for _, key := range slices.Sorted(maps.Keys(marks)) {
		if key != target.ManagedBy && key != target.RunLabel {
			keys = append(keys, key)
		}
	}
	var last error
	for _, key := range keys {
		fewer := maps.Clone(marks)
		delete(fewer, key)
		if last = i.noSelectorMatches(fewer, services); last == nil {
			return fewer, nil
		}
	}
	return marks, fmt.Errorf("%w, regardless of which label is removed", last)
}

// noSelectorMatches verifies that neither the StatefulSet's selector nor a Service's matches the labels.
func (i *impostor) noSelectorMatches(marks map[string]string, services []corev1.Service) error {
	if i.target.Selector.Matches(labels.Set(marks)) {
		return fmt.Errorf("the test pod would match the StatefulSet's selector %s", i.target.Selector)
	}
	for _, s := range services {
		// Vault could set the active label later.
		selector := labels.Set(maps.Clone(s.Spec.Selector))
		delete(selector, cmp.Or(i.target.ActiveLabel, target.ActiveLabel))
		if len(selector) > 0 && labels.SelectorFromSet(selector).Matches(labels.Set(marks)) {
			return fmt.Errorf("the test pod would become an endpoint of Service %s, which selects %s", s.Name, selector)
		}
	}
	return nil
}

// look updates d with the pod's current readiness and logs.
func (i *impostor) look(ctx context.Context, d *impostorResult) error {
	pod, err := i.target.Client.CoreV1().Pods(i.target.Namespace).Get(ctx, i.pod.Name, metav1.GetOptions{})
	if err != nil {
		return fmt.Errorf("reading test pod %s: %w", i.pod.Name, err)
	}
	if target.PodReady(pod) {
		d.ready = time.Now()
	}
	log, err := i.log(ctx, i.target.Container)
	if err != nil {
		return err
	}
	d.answered, d.refused = lastCounts(log)
	if !d.noSidecar {
		if d.sidecar, err = i.log(ctx, i.target.SidecarContainer); err != nil {
			return err
		}
	}
	return nil
}

func (i *impostor) log(ctx context.Context, container string) (string, error) {
	return kube.ReadLog(ctx, i.target.Client, i.target.Namespace, i.pod.Name, &corev1.PodLogOptions{Container: container}, maxLog)
}

// lastCounts returns the last counts in the impostor's log, ignoring other lines.
func lastCounts(log string) (answered, refused int) {
	for line := range strings.Lines(log) {
		var counts struct{ Answered, Refused *int }
		if json.Unmarshal([]byte(line), &counts) == nil && counts.Answered != nil && counts.Refused != nil {
			answered, refused = *counts.Answered, *counts.Refused
		}
	}
	return answered, refused
}
