package kube

import (
	"errors"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes/fake"
	k8stesting "k8s.io/client-go/testing"
)

// A ResourceQuota rejects a pod without resources, and a LimitRange may reject one with them.
func TestCreatePodAddsResourcesOnlyIfRequired(t *testing.T) {
	refused := func(why string) error {
		return apierrors.NewForbidden(schema.GroupResource{Resource: "pods"}, "p", errors.New(why))
	}
	for name, c := range map[string]struct {
		errWithoutResources, errWithResources error // the responses to a pod without resources and to one with them
		want                                  error
		wantResources                         bool
	}{
		"no rules": {errWithResources: refused("minimum memory usage per Container is 256Mi")},
		"a quota":  {errWithoutResources: refused("failed quota: small: must specify limits.cpu for: prober"), wantResources: true},
		"a policy": {errWithoutResources: apierrors.NewBadRequest("admission webhook denied the request: set limits"), wantResources: true},
		"never":    {errWithoutResources: refused("PodSecurity"), errWithResources: refused("PodSecurity"), want: refused("PodSecurity")},
		"broken":   {errWithoutResources: errors.New("no route to host"), want: errors.New("no route to host")},
	} {
		client := fake.NewClientset()
		client.PrependReactor("create", "pods", func(a k8stesting.Action) (bool, runtime.Object, error) {
			needs := a.(k8stesting.CreateAction).GetObject().(*corev1.Pod).Spec.Containers[0].Resources
			err := c.errWithoutResources
			if !needs.Requests.Cpu().IsZero() && !needs.Requests.Memory().IsZero() && !needs.Limits.Cpu().IsZero() && !needs.Limits.Memory().IsZero() {
				err = c.errWithResources
			}
			return err != nil, nil, err
		})
		pod := &corev1.Pod{Name: "p", Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "prober"}}}}
		made, err := CreatePod(t.Context(), client.CoreV1().Pods("vault"), pod, metav1.CreateOptions{})
		if (err == nil) != (c.want == nil) || err != nil && err.Error() != c.want.Error() {
			t.Errorf("%s: error %v, want %v", name, err, c.want)
		}
		if err == nil && (len(made.Spec.Containers[0].Resources.Requests) > 0) != c.wantResources {
			t.Errorf("%s: the pod's resources are %v", name, made.Spec.Containers[0].Resources)
		}
	}
}
