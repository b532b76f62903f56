package rollout

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/target"
)

// revisions caches the template image of each StatefulSet revision.
type revisions map[string]string

// imageOf returns the image in the pod's StatefulSet revision. The pod's own image may differ, because admission can
// add a digest or a mirror. It is the fallback if the revision cannot be read.
func (r revisions) imageOf(ctx context.Context, t *target.Target, pod *corev1.Pod) (string, error) {
	own, name := t.ImageIn(pod.Spec), pod.Labels[appsv1.ControllerRevisionHashLabelKey]
	if image, known := r[name]; known || name == "" {
		return cmp.Or(image, own), nil
	}
	revision, err := t.Client.AppsV1().ControllerRevisions(t.Namespace).Get(ctx, name, metav1.GetOptions{})
	switch {
	case apierrors.IsForbidden(err) || apierrors.IsNotFound(err):
		return own, nil
	case err != nil:
		return "", fmt.Errorf("reading the revision of StatefulSet %s/%s used by pod %s: %w", t.Namespace, t.StatefulSet, pod.Name, err)
	}
	var of appsv1.StatefulSet // a revision holds only the pod template
	if err := json.Unmarshal(revision.Data.Raw, &of); err != nil {
		return "", fmt.Errorf("revision %s/%s is not a valid StatefulSet revision: %w", t.Namespace, name, err)
	}
	r[name] = t.ImageIn(of.Spec.Template.Spec)
	return cmp.Or(r[name], own), nil
}
