package stack

import (
	"context"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/version"
	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

const (
	vaultContainer = "vault"
	// labelVersion is set by Vault's service registration.
	labelVersion = "vault-version"
)

// Installed describes the Vault that runs in a namespace, or that last used its PVCs.
type Installed struct {
	Image   string
	Version string
}

// deployedSet returns the stack's StatefulSet, or nil if it does not exist.
func deployedSet(ctx context.Context, client kubernetes.Interface, namespace string) (*appsv1.StatefulSet, error) {
	live, err := client.AppsV1().StatefulSets(namespace).Get(ctx, statefulSetName, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("reading StatefulSet %s/%s: %w", namespace, statefulSetName, err)
	}
	return live, nil
}

// Running returns the stack's Vault in a namespace. It returns the zero value if there is none or
// its version cannot be determined.
func Running(ctx context.Context, client kubernetes.Interface, namespace string) (Installed, error) {
	image, ran, err := running(ctx, client, namespace)
	if err != nil || ran == nil {
		return Installed{}, err
	}
	return Installed{Image: image, Version: ran.String()}, nil
}

// running returns the image and version of the newest Vault known to have used the data. The version is nil if
// there is none.
func running(ctx context.Context, client kubernetes.Interface, namespace string) (string, *version.Version, error) {
	live, err := deployedSet(ctx, client, namespace)
	if err != nil {
		return "", nil, err
	}
	image, newest, err := newestPod(ctx, client, namespace, "")
	if err != nil {
		return "", nil, err
	}
	if live != nil {
		// If two images have the same version, prefer the one being rolled out.
		next, ran, err := newestPod(ctx, client, namespace, imageOf(live.Spec.Template.Spec))
		if err != nil || ran != nil && (newest == nil || !ran.LessThan(newest)) {
			return next, ran, err
		}
		if newest == nil {
			image, newest = settledImage(live)
		}
	}
	left, ran, err := imageFromPVCs(ctx, client, namespace)
	if err != nil || ran != nil && (newest == nil || newest.LessThan(ran)) {
		return left, ran, err
	}
	return image, newest, nil
}

// settledImage returns the image that all Vault pods last ran and the version in its tag. The version is nil if the
// tag has none or Vault is not known to have started with that image. It is known to have started if Vault was
// scaled to zero, or if a rollout of the image has completed. Call it only if no pod reports a version: the pods are
// then new and unable to start. A recreated StatefulSet counts as rolled out before it replaces any pod, but in
// that case the old pods report their version.
func settledImage(live *appsv1.StatefulSet) (image string, ran *version.Version) {
	stopped := live.Spec.Replicas != nil && *live.Spec.Replicas == 0
	status := live.Status
	rolledOut := status.CurrentRevision != "" && status.CurrentRevision == status.UpdateRevision && status.ObservedGeneration >= live.Generation
	if !stopped && !rolledOut {
		return "", nil
	}
	image = imageOf(live.Spec.Template.Spec)
	ran, err := versionOf(image)
	if err != nil {
		return "", nil
	}
	return image, ran
}

// newestPod returns the image and version of the Vault pod with the newest version. The version is nil if no pod
// reports one. If only is not empty, pods with other images are ignored.
func newestPod(ctx context.Context, client kubernetes.Interface, namespace, only string) (image string, newest *version.Version, err error) {
	pods, err := client.CoreV1().Pods(namespace).List(ctx, metav1.ListOptions{LabelSelector: podSelector})
	if err != nil {
		return "", nil, fmt.Errorf("listing the pods of namespace %s: %w", namespace, err)
	}
	for i := range pods.Items {
		running, err := version.ParseGeneric(pods.Items[i].Labels[labelVersion])
		has := imageOf(pods.Items[i].Spec)
		if err == nil && (only == "" || has == only) && (newest == nil || newest.LessThan(running)) {
			image, newest = has, running
		}
	}
	return image, newest, nil
}

// versionOf returns the version in an image's tag, ignoring any digest.
func versionOf(image string) (*version.Version, error) {
	_, tag := kube.SplitTag(image)
	return version.ParseGeneric(tag)
}

func imageOf(spec corev1.PodSpec) string { return kube.Container(spec, vaultContainer).Image }

// replaceImage replaces an image in every container of the objects.
func replaceImage(objects kube.Objects, from, to string) {
	for _, container := range containersOf(objects) {
		if container["image"] == from {
			container["image"] = to
		}
	}
}

// containersOf returns the containers in the objects, at any depth. They are not copies.
func containersOf(objects kube.Objects) (all []map[string]any) {
	for _, object := range objects {
		all = append(all, kube.Maps(object.Object)...)
	}
	return slices.DeleteFunc(all, func(fields map[string]any) bool { return fields["image"] == nil })
}
