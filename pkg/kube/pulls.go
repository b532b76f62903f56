package kube

import (
	"context"
	"crypto/rand"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// pullTimeout is how long image pulls may keep failing. Registry errors can be transient, and the kubelet retries.
const pullTimeout = time.Minute

// Pulls tracks a pod's image pull failures across polls.
type Pulls struct{ failing time.Time }

// Trouble returns the reason why a container is waiting for its image, or "" if none is. final is true if the
// kubelet will not retry or has been retrying for a minute.
func (p *Pulls) Trouble(pod *corev1.Pod) (why string, final bool) {
	for _, c := range slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses) {
		if c.State.Waiting == nil {
			continue
		}
		switch c.State.Waiting.Reason {
		case "ErrImagePull", "ImagePullBackOff":
			if p.failing.IsZero() {
				p.failing = time.Now()
			}
			final = time.Since(p.failing) > pullTimeout
		case "CreateContainerConfigError":
			if message := strings.ToLower(c.State.Waiting.Message); strings.Contains(message, "configmap") || strings.Contains(message, "secret") {
				continue // the kubelet retries until it can read the source of a variable
			}
			final = true
		case "ErrImageNeverPull", "InvalidImageName":
			final = true
		default:
			continue
		}
		return fmt.Sprintf("cannot start image %s (%s): load the image into the cluster or specify another one",
			c.Image, strings.TrimSpace(c.State.Waiting.Reason+" "+c.State.Waiting.Message)), final
	}
	return "", false
}

// PullFailed reports whether the kubelet has given up on a container's image, or is backing off from pulling it.
func PullFailed(c corev1.ContainerStatus) bool {
	return c.State.Waiting != nil && slices.Contains([]string{"ImagePullBackOff", "ErrImageNeverPull", "InvalidImageName"}, c.State.Waiting.Reason)
}

// A pod can only use the pull secrets of its own namespace, and its list of them is immutable. A helper pod in another
// namespace than Vault's therefore lists the names of copies that do not exist yet, which the kubelet ignores. The
// copies are created only if a pull fails, so registry credentials leave their namespace only when a node needs them.
const pullCopyPrefix = "vaultproof-pull-"

// pullCopyName matches the name of a copy, and captures the name of the original.
var pullCopyName = regexp.MustCompile(`^` + pullCopyPrefix + `[a-z0-9]{8}-(.+)$`)

// addPullSecrets adds the pull secrets of the placement to a pod.
func (h Helpers) addPullSecrets(ctx context.Context, spec *corev1.PodSpec) {
	if len(h.Placement.PullSecrets) == 0 {
		return
	}
	add := func(name string) {
		if ref := (corev1.LocalObjectReference{Name: name}); !slices.Contains(spec.ImagePullSecrets, ref) {
			spec.ImagePullSecrets = append(spec.ImagePullSecrets, ref)
		}
	}
	id := strings.ToLower(rand.Text()[:8])
	for _, name := range h.Placement.PullSecrets {
		add(name) // the namespace may have its own Secret of that name
		if h.Namespace != h.Placement.PullSecretNamespace {
			add(pullCopyPrefix + id + "-" + name)
		}
	}
	// Admission adds the pull secrets of the service account only to a pod that has none. Reading them is optional.
	if account, err := h.Client.CoreV1().ServiceAccounts(h.Namespace).Get(ctx, "default", metav1.GetOptions{}); err == nil {
		for _, ref := range account.ImagePullSecrets {
			add(ref.Name)
		}
	}
}

// copyPullSecrets creates the copies that a pod lists. The pod owns them, so Kubernetes deletes them with it.
func (h Helpers) copyPullSecrets(ctx context.Context, pod *corev1.Pod) error {
	from := h.Placement.PullSecretNamespace
	for _, ref := range pod.Spec.ImagePullSecrets {
		match := pullCopyName.FindStringSubmatch(ref.Name)
		if match == nil || !slices.Contains(h.Placement.PullSecrets, match[1]) {
			continue
		}
		secret, err := h.Client.CoreV1().Secrets(from).Get(ctx, match[1], metav1.GetOptions{})
		if apierrors.IsNotFound(err) || err == nil && secret.Type != corev1.SecretTypeDockerConfigJson && secret.Type != corev1.SecretTypeDockercfg {
			continue // the kubelet ignores these too
		}
		if err == nil {
			_, err = h.Client.CoreV1().Secrets(h.Namespace).Create(ctx, &corev1.Secret{
				Name: ref.Name, Labels: map[string]string{ManagedByLabel: ManagedBy},
				OwnerReferences: []metav1.OwnerReference{{APIVersion: "v1", Kind: "Pod", Name: pod.Name, UID: pod.UID}},
				Type:            secret.Type, Data: secret.Data,
			}, metav1.CreateOptions{})
		}
		if err != nil && !apierrors.IsAlreadyExists(err) { // the pods of a Job share their copies
			return fmt.Errorf("cannot copy pull secret %s/%s (%w): create a Secret of that name in namespace %s", from, match[1], err, h.Namespace)
		}
	}
	return nil
}

// pullFailing reports whether a pull of one of the pod's images has failed and will be retried.
func pullFailing(pod *corev1.Pod) bool {
	return slices.ContainsFunc(slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses), func(c corev1.ContainerStatus) bool {
		return c.State.Waiting != nil && (c.State.Waiting.Reason == "ErrImagePull" || c.State.Waiting.Reason == "ImagePullBackOff")
	})
}
