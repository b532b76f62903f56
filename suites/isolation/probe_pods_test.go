package isolation

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	kubetesting "k8s.io/client-go/testing"

	"github.com/vaultproof/vaultproof/pkg/target"
)

// fakeProbeSet returns a probeSet with a fake cluster that applies become to each pod as it is created.
func fakeProbeSet(t *testing.T, become func(*corev1.Pod)) (*probeSet, *fake.Clientset) {
	t.Helper()
	client := fake.NewClientset()
	client.PrependReactor("create", "pods", func(action kubetesting.Action) (bool, runtime.Object, error) {
		become(action.(kubetesting.CreateAction).GetObject().(*corev1.Pod))
		return false, nil, nil
	})
	var mu sync.Mutex
	var undo []func(context.Context) error
	t.Cleanup(func() {
		for _, f := range undo {
			if err := f(context.Background()); err != nil {
				t.Error(err)
			}
		}
		left, err := client.CoreV1().Pods("").List(context.Background(), metav1.ListOptions{})
		if err != nil || len(left.Items) > 0 {
			t.Errorf("%d probe pods are left behind (%v)", len(left.Items), err)
		}
	})
	return &probeSet{client: client, check: "iso-05", run: "r1", image: "registry.test/prober", cleanup: func(f func(context.Context) error) {
		mu.Lock()
		defer mu.Unlock()
		undo = append(undo, f)
	}}, client
}

func TestProbePodIsUnprivilegedAndNeverServed(t *testing.T) {
	p, _ := fakeProbeSet(t, func(*corev1.Pod) {})
	pod := p.manifest(probePod{role: "peer", namespace: "vault", labels: map[string]string{"component": "server"}, endpoints: []endpoint{endpointAt("x", "10.0.0.9", 8200, expectBlocked)}},
		probePod{endpoints: []endpoint{endpointAt("x", "10.0.0.9", 8200, expectBlocked)}}.args()...)
	spec := pod.Spec
	if len(spec.ReadinessGates) != 1 || *spec.AutomountServiceAccountToken || pod.Labels[target.RunLabel] != "r1" || pod.Labels["component"] != "server" {
		t.Errorf("probe pod %+v", pod)
	}
	if !slices.Equal(spec.Containers[0].Args, []string{"matrix", "shut=10.0.0.9:8200"}) || len(pod.Name) > 63 {
		t.Errorf("probe pod %s has arguments %v", pod.Name, spec.Containers[0].Args)
	}
	if mayTrace(spec.Containers[0].SecurityContext) != "" || !*spec.SecurityContext.RunAsNonRoot {
		t.Errorf("probe pod %+v is not restricted", spec)
	}
}

func TestHost(t *testing.T) { synctest.Test(t, testHost) }

func testHost(t *testing.T) {
	p, _ := fakeProbeSet(t, func(pod *corev1.Pod) {
		pod.Status.Phase, pod.Status.PodIP = corev1.PodRunning, "10.0.0.7"
	})
	if ip, err := p.host(t.Context(), []int32{8200, 8201}); err != nil || ip != "10.0.0.7" {
		t.Errorf("host at %q (%v)", ip, err)
	}
	failed, _ := fakeProbeSet(t, func(pod *corev1.Pod) {
		pod.Status.Phase = corev1.PodFailed
		pod.Status.ContainerStatuses = []corev1.ContainerStatus{{State: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: 2}}}}
	})
	_, err := failed.host(t.Context(), []int32{8200})
	expectError(t, "a host that ended", err, "vaultproof-iso-05-host-r1", "exited with code 2")
	bare, _ := fakeProbeSet(t, func(pod *corev1.Pod) {
		pod.Status.ContainerStatuses = []corev1.ContainerStatus{{State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "ImagePullBackOff", Message: "Back-off"}}}}
	})
	_, err = bare.host(t.Context(), []int32{8200})
	expectError(t, "a host without its image", err, "-prober-image", "Back-off")
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	stuck, _ := fakeProbeSet(t, func(pod *corev1.Pod) {
		pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodScheduled, Status: corev1.ConditionFalse, Message: "0/4 nodes are available"}}
	})
	_, err = stuck.host(ctx, []int32{8200})
	expectError(t, "a host without a node", err, "0/4 nodes are available")
}

func TestVisit(t *testing.T) { synctest.Test(t, testVisit) }

func testVisit(t *testing.T) {
	endpoints := []endpoint{endpointAt("vault-0", "10.0.0.9", 8200, expectBlocked)}
	p, client := fakeProbeSet(t, func(pod *corev1.Pod) { pod.Status.Phase, pod.Status.HostIP = corev1.PodSucceeded, "172.18.0.3" })
	probePods := []probePod{
		{role: "stranger", who: "a stranger", namespace: elsewhere("vault", ""), endpoints: endpoints},
		{role: "neighbour", who: "a neighbour", namespace: "vault", endpoints: endpoints, outbound: true},
	}
	// The fake cluster's logs are always "fake logs".
	for _, g := range probePods {
		_, err := p.visit(t.Context(), []probePod{g})
		expectError(t, "a prober without results", err, "reported no results", "fake logs")
	}
	policies, err := client.NetworkingV1().NetworkPolicies("vault").List(t.Context(), metav1.ListOptions{})
	if err != nil || len(policies.Items) != 1 {
		t.Fatalf("%d policies (%v), want one", len(policies.Items), err)
	}
	for _, policy := range policies.Items {
		if policy.Spec.PodSelector.MatchLabels[probePodLabel] != "iso-05-neighbour" || len(policy.OwnerReferences) != 1 || policy.Spec.Ingress != nil {
			t.Errorf("policy %+v, want an egress policy for this probe pod that the pod owns", policy)
		}
	}
	refused, client := fakeProbeSet(t, func(*corev1.Pod) {})
	client.PrependReactor("create", "pods", func(kubetesting.Action) (bool, runtime.Object, error) {
		return true, nil, errors.New("exceeded quota")
	})
	_, err = refused.visit(t.Context(), probePods[:1])
	expectError(t, "a rejected probe pod", err, "creating the test pod default/vaultproof-iso-05-stranger-r1", "exceeded quota")
}

func TestAProbeWhoseControlTimedOutIsRepeatedOnce(t *testing.T) {
	endpoints := []endpoint{endpointAt("vault-0", "10.0.0.9", 8200, expectBlocked), endpointAt("a pod", "10.0.0.7", 8200, open)}
	log := func(vault, control bool) string {
		return fmt.Sprintf(`{"doors":[{"address":"10.0.0.9:8200","want":"shut","open":%t},`+
			`{"address":"10.0.0.7:8200","want":"open","open":%t,"error":"i/o timeout"}]}`, vault, control)
	}
	for name, c := range map[string]struct {
		logs                         []string
		controlsReachable, intrusion bool
	}{
		"the control works":             {logs: []string{log(false, true)}, controlsReachable: true},
		"the control works on a repeat": {logs: []string{log(false, false), log(false, true)}, controlsReachable: true},
		"the control never works":       {logs: []string{log(false, false), log(false, false)}},
		"an intrusion is kept":          {logs: []string{log(true, false), log(false, true)}, controlsReachable: true, intrusion: true},
		"the repeat is refused":         {logs: []string{log(true, false)}, intrusion: true},
	} {
		t.Run(name, func(t *testing.T) {
			p, client := fakeProbeSet(t, func(pod *corev1.Pod) { pod.Status.Phase = corev1.PodSucceeded })
			reads := 0
			client.PrependReactor("create", "pods", func(kubetesting.Action) (bool, runtime.Object, error) {
				return reads == len(c.logs) && c.intrusion, nil, errors.New("exceeded quota")
			})
			client.PrependReactor("get", "pods", func(action kubetesting.Action) (bool, runtime.Object, error) {
				if action.GetSubresource() != "log" {
					return false, nil, nil
				}
				reads++
				return true, &runtime.Unknown{Raw: []byte(c.logs[min(reads, len(c.logs))-1])}, nil
			})
			all, err := p.visit(t.Context(), []probePod{{role: "stranger", who: "a stranger", namespace: "default", endpoints: endpoints}})
			if err != nil || reads != len(c.logs) {
				t.Fatalf("%d pods ran (%v), want %d", reads, err, len(c.logs))
			}
			if got := controlsReachable(all); (got == nil) != c.controlsReachable {
				t.Errorf("the control gives %v", got)
			}
			if got := resultOf(all, blockForbiddenEndpoints("")); (got != nil) != c.intrusion {
				t.Errorf("the finding is %v", got)
			}
		})
	}
}

func TestConnectionsAreTestedFromOutsideVaultsNamespace(t *testing.T) {
	for _, c := range [][3]string{{"vault", "", "default"}, {"vault", "tools", "tools"}, {"vault", "vault", "default"}, {"default", "default", "kube-public"}} {
		if got := elsewhere(c[0], c[1]); got != c[2] {
			t.Errorf("with Vault in %q and helpers in %q, the namespace is %s, want %s", c[0], c[1], got, c[2])
		}
	}
}
