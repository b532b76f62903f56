package tls

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/testpod"
)

const (
	// nowhere is an address on which nothing listens.
	nowhere = "127.0.0.1:1"
	// impostorDeadline is the deadline of an impostor pod, in seconds, in case it is never deleted. The next run deletes
	// the terminated pod by its label.
	impostorDeadline = int64(300)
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
	helpers := probe.Pods{Client: r.Target.Client, Namespace: r.Target.Namespace, Purpose: "test", Config: r.Target.Config}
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
	pod := testpod.New(i.target, template, name, run, i.adaptContainer)
	pod.Spec.ActiveDeadlineSeconds = new(impostorDeadline)
	probe.PrepareStream(&pod.Spec, i.target.ImageIn(template.Spec))
	return pod
}

// adaptContainer replaces Vault with the mock, and disconnects the sidecar from its peers and the key store.
func (i *impostor) adaptContainer(c *corev1.Container) {
	// The pod is idle, and a node that is sized for Vault may have no room for Vault's requests a second time.
	c.Resources.Requests = kube.SmallRequests().Requests
	testpod.CapRequests(c, c.Resources.Limits)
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
			testpod.SetEnv(c, corev1.EnvVar{Name: name, Value: value})
		}
		c.Lifecycle, c.LivenessProbe = nil, nil
	}
}

// unselectedLabels removes one label so that no Service or StatefulSet selects the impostor. It tries the instance
// label first and then the others, because bank-vaults uses different labels.
func (i *impostor) unselectedLabels(marks map[string]string, services []corev1.Service) (map[string]string, error) {
	keys := []string{testpod.InstanceLabel}
	for _, key := range slices.Sorted(maps.Keys(marks)) {
		if key != kube.ManagedByLabel && key != target.RunLabel {
			keys = append(keys, key)
		}
	}
	var last error
	for _, key := range keys {
		fewer := maps.Clone(marks)
		delete(fewer, key)
		last = testpod.Unselected(i.target, fewer, services)
		if last == nil {
			return fewer, nil
		}
	}
	return marks, fmt.Errorf("%w, regardless of which label is removed", last)
}

// refresh updates d with the pod's current readiness and logs.
func (i *impostor) refresh(ctx context.Context, d *impostorResult) error {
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
		d.sidecar, err = i.log(ctx, i.target.SidecarContainer)
	}
	return err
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
