package kube

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	k8stesting "k8s.io/client-go/testing"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func TestPlacementOfPodsAndJobs(t *testing.T) {
	node := func(name, pool, taint string) *corev1.Node {
		return &corev1.Node{
			Name: name, Labels: map[string]string{"pool": pool, RoleLabel: RoleServices},
			Spec: corev1.NodeSpec{Taints: []corev1.Taint{{Key: taint, Effect: corev1.TaintEffectNoSchedule}}},
		}
	}
	h := Helpers{Client: fake.NewClientset(node("other", "a", "team")), Namespace: "ns", Placement: Placement{
		NodeSelector: map[string]string{"pool": "a"}, Tolerations: []corev1.Toleration{{Key: "team"}}, ExcludedNodes: []string{"vault-0", "vault-1"},
	}}
	pod, err := h.CreatePod(t.Context(), &corev1.Pod{})
	testutil.WantError(t, t.Name(), err, "")
	job, err := h.CreateJob(t.Context(), &batchv1.Job{})
	testutil.WantError(t, t.Name(), err, "")
	for n, want := range map[*corev1.Node]bool{
		node("other", "a", "team"): true, node("vault-1", "a", "team"): false, node("pool-b", "b", "team"): false, node("gpu", "a", "gpu"): false,
	} {
		if TakesPods(n, pod.Spec) != want || TakesPods(n, job.Spec.Template.Spec) != want {
			t.Errorf("node %s takes the helpers: %t, want %t", n.Name, !want, want)
		}
	}
	// The kubelet rejects a bound pod whose selector or affinity does not match.
	bound, err := h.CreatePod(t.Context(), &corev1.Pod{Name: "bound", Spec: corev1.PodSpec{NodeName: "vault-0"}})
	if err != nil || bound.Spec.Affinity != nil || bound.Spec.NodeSelector != nil {
		t.Errorf("a pod that is bound to a node is %+v (%v)", bound, err)
	}
	if selector, err := h.Placement.ServicesNode(t.Context(), h.Client); err != nil || selector == nil {
		t.Errorf("a tolerated services node is not selected (%v)", err)
	}
	if selector, err := (Placement{}).ServicesNode(t.Context(), h.Client); err != nil || selector != nil {
		t.Errorf("a services node with an untolerated taint is selected (%v)", err)
	}
}

func TestPullSecretsAreCopiedOnlyIfAPullFails(t *testing.T) {
	for name, c := range map[string]struct {
		reason, want string
		forbidden    bool
		copies       int
	}{
		"the pull works":       {reason: "ContainerCreating", want: "ContainerCreating"},
		"the pull fails":       {reason: "ErrImagePull", copies: 1},
		"copying is forbidden": {reason: "ImagePullBackOff", forbidden: true, want: "create a Secret of that name in namespace ns"},
	} {
		synctest.Test(t, func(t *testing.T) {
			client := fake.NewClientset(
				&corev1.Secret{Namespace: "vault", Name: "mirror", Type: corev1.SecretTypeDockerConfigJson, Data: map[string][]byte{"k": {1}}},
				&corev1.Secret{Namespace: "vault", Name: "unseal-keys"},
				&corev1.ServiceAccount{Namespace: "ns", Name: "default", ImagePullSecrets: []corev1.LocalObjectReference{{Name: "own"}}},
			)
			client.PrependReactor("create", "secrets", func(k8stesting.Action) (bool, runtime.Object, error) {
				return c.forbidden, nil, errors.New("forbidden")
			})
			h := Helpers{Client: client, Namespace: "ns", Placement: Placement{PullSecrets: []string{"absent", "unseal-keys", "mirror"}, PullSecretNamespace: "vault"}}
			pod, err := h.CreatePod(t.Context(), &corev1.Pod{Name: "p", UID: "uid", Status: waitingStatus(c.reason, "")})
			testutil.WantError(t, t.Name(), err, "")
			lists := func(name string) bool {
				return slices.Contains(pod.Spec.ImagePullSecrets, corev1.LocalObjectReference{Name: name})
			}
			var copies *corev1.SecretList
			_, err = h.WaitPod(t.Context(), "p", 2*time.Minute, func(*corev1.Pod) (_ bool, err error) {
				copies, err = client.CoreV1().Secrets("ns").List(t.Context(), metav1.ListOptions{})
				return len(copies.Items) > 0, err
			})
			testutil.WantError(t, t.Name(), err, c.want)
			if len(copies.Items) != c.copies || !lists("own") || !lists("mirror") {
				t.Fatalf("%s: %d copies for a pod with %v, want %d", name, len(copies.Items), pod.Spec.ImagePullSecrets, c.copies)
			}
			for _, s := range copies.Items {
				if !lists(s.Name) || len(s.Data) != 1 || s.OwnerReferences[0].UID != "uid" {
					t.Errorf("%s: the pod does not list or own the copy %+v", name, s.ObjectMeta)
				}
			}
		})
	}
}

func TestSmallRequestsAdaptToTheNamespace(t *testing.T) {
	for refusal, admits := range map[string]func(corev1.ResourceRequirements) bool{
		"failed quota: small: must specify limits.cpu": func(r corev1.ResourceRequirements) bool { return len(r.Limits) == 2 && len(r.Requests) == 2 },
		"minimum memory usage per Container is 256Mi":  func(r corev1.ResourceRequirements) bool { return len(r.Limits)+len(r.Requests) == 0 },
	} {
		client := fake.NewClientset()
		client.PrependReactor("create", "pods", func(a k8stesting.Action) (bool, runtime.Object, error) {
			spec := a.(k8stesting.CreateAction).GetObject().(*corev1.Pod).Spec
			return !admits(spec.Containers[0].Resources) || !admits(spec.InitContainers[0].Resources), nil, apierrors.NewForbidden(corev1.Resource("pods"), "p", errors.New(refusal))
		})
		small := []corev1.Container{{Resources: SmallRequests()}}
		_, err := Helpers{Client: client}.CreatePod(t.Context(), &corev1.Pod{Spec: corev1.PodSpec{InitContainers: small, Containers: small}})
		testutil.WantError(t, t.Name(), err, "")
	}
}

func TestWaitJobReportsARefusalWithinSeconds(t *testing.T) {
	const timeout = 5 * time.Minute
	for _, c := range []struct {
		event    string
		podAfter time.Duration // when the Job's pod was created, relative to the event
		takes    time.Duration
	}{
		{"forbidden: exceeded quota: small", -time.Second, 10 * time.Second},
		{`ValidatingAdmissionPolicy 'p' with binding 'b' denied request: no`, -time.Second, 10 * time.Second},
		{"forbidden: exceeded quota: small", time.Second, timeout},
		{`forbidden: error looking up service account ns/default`, -time.Second, timeout},
	} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			h := Helpers{Namespace: "ns", Client: fake.NewClientset(
				&corev1.Event{Namespace: "ns", Name: "e", Message: c.event, LastTimestamp: metav1.NewTime(start)},
				&corev1.Pod{Namespace: "ns", Name: "p", Labels: map[string]string{"job-name": "j"}, CreationTimestamp: metav1.NewTime(start.Add(c.podAfter))},
			)}
			err := h.WaitJob(t.Context(), "j", timeout, func(context.Context, []corev1.Pod) (bool, error) { return false, nil })
			testutil.WantError(t, t.Name(), err, c.event)
			if got := time.Since(start).Truncate(time.Second); got != c.takes {
				t.Errorf("%+v: the wait took %s", c, got)
			}
		})
	}
}
