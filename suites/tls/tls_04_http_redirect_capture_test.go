package tls

import (
	"errors"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	kubetesting "k8s.io/client-go/testing"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func TestOnlyARefusalOfHostAccessOmitsTheCapture(t *testing.T) {
	for name, c := range map[string]struct {
		refuses           func(pod *corev1.Pod, request int) bool
		created, unusable bool
	}{
		"no policy":           {refuses: func(*corev1.Pod, int) bool { return false }, created: true},
		"no host network":     {refuses: func(pod *corev1.Pod, _ int) bool { return pod.Spec.HostNetwork }, unusable: true},
		"no permission":       {refuses: func(*corev1.Pod, int) bool { return true }},
		"a transient refusal": {refuses: func(_ *corev1.Pod, request int) bool { return request <= 2 }, created: true},
	} {
		client, requests := fake.NewClientset(), 0
		client.PrependReactor("create", "pods", func(action kubetesting.Action) (bool, runtime.Object, error) {
			pod := action.(kubetesting.CreateAction).GetObject().(*corev1.Pod)
			if requests++; c.refuses(pod, requests) {
				return true, nil, apierrors.NewBadRequest("denied by policy")
			}
			return true, pod, nil
		})
		helpers := probe.Pods{Client: client, Namespace: "ns", Placement: kube.Placement{Image: "vault"}}
		pod, err := createCapturePod(t.Context(), helpers, (&capture{namespace: "ns"}).manifest(&corev1.Pod{}, nil, "canary"))
		if (err == nil) != c.created || errors.Is(err, errHostAccessRefused) != c.unusable || err == nil && !pod.Spec.HostNetwork {
			t.Errorf("%s: got error %v", name, err)
		}
		if err != nil {
			testutil.WantError(t, name, err, "denied by policy")
		}
	}
}
