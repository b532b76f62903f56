package stack

import (
	"errors"
	"fmt"
	"log"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clienttesting "k8s.io/client-go/testing"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func TestPreflightRefusesToEvictOtherPods(t *testing.T) {
	const refusal = "would evict other pods to make room for Vault (node node-1 has 100m of cpu left"
	ownPod := func(p *corev1.Pod) {
		p.Namespace = testOptions().Namespace
		p.OwnerReferences = []metav1.OwnerReference{{Kind: "StatefulSet", Name: statefulSetName, Controller: new(true)}}
	}
	for name, test := range map[string]struct {
		nodes   int
		edit    func(*corev1.Pod)
		listErr error
		want    string
	}{
		"a full node":              {nodes: 3, want: refusal},
		"a spare node":             {nodes: 4},
		"Vault's own pod":          {nodes: 3, edit: ownPod},
		"the pod of another Vault": {nodes: 3, edit: func(p *corev1.Pod) { ownPod(p); p.Namespace = "other" }, want: refusal},
		"a completed pod":          {nodes: 3, edit: func(p *corev1.Pod) { p.Status.Phase = corev1.PodSucceeded }},
		"a placeholder":            {nodes: 3, edit: func(p *corev1.Pod) { p.Spec.Priority = new(int32(-10)) }},
		"no permission":            {nodes: 3, listErr: apierrors.NewForbidden(corev1.Resource("pods"), "", errors.New("denied"))},
		"a failed request":         {nodes: 3, listErr: errors.New("timeout"), want: "listing the pods of node node-0: timeout"},
	} {
		t.Run(name, func(t *testing.T) {
			var nodes []runtime.Object
			for i := range test.nodes {
				n := node(i)
				n.Status.Allocatable = corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("4")}
				nodes = append(nodes, n)
			}
			requests := corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("3900m")}
			pod := corev1.Pod{Spec: corev1.PodSpec{Containers: []corev1.Container{{Resources: corev1.ResourceRequirements{Requests: requests}}}}}
			pod.Spec.NodeName = "node-1"
			if test.edit != nil {
				test.edit(&pod)
			}
			c := client("", nodes...)
			c.PrependReactor("list", "pods", func(action clienttesting.Action) (bool, runtime.Object, error) {
				onNode, byNode := action.(clienttesting.ListAction).GetListRestrictions().Fields.RequiresExactMatch("spec.nodeName")
				pods := &corev1.PodList{}
				if onNode == "node-1" {
					pods.Items = append(pods.Items, pod)
				}
				return byNode, pods, test.listErr
			})
			err := preflight(t.Context(), c, testOptions())
			if test.want == "" && err != nil {
				t.Errorf("got %v, want no error", err)
			}
			if test.want != "" && (err == nil || !strings.Contains(err.Error(), test.want)) {
				t.Errorf("got %v, want %q", err, test.want)
			}
		})
	}
}

func TestPreflightWithAnAutoscalerWarnsOfEviction(t *testing.T) {
	var logged strings.Builder
	defer log.SetOutput(log.Writer())
	log.SetOutput(&logged)
	full := node(2)
	full.Status.Allocatable = corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("2")}
	pod := &corev1.Pod{Spec: corev1.PodSpec{NodeName: full.Name, Containers: []corev1.Container{{
		Resources: corev1.ResourceRequirements{Requests: full.Status.Allocatable},
	}}}}
	opts := testOptions()
	opts.Overlay, opts.Autoscaled = overlayGKE, true
	testutil.Must(t, preflight(t.Context(), client("", node(0), node(1), full, pod), opts))
	if !strings.Contains(logged.String(), "evicts pods of lower priority") {
		t.Errorf("got %q, want a warning about evictions", &logged)
	}
	if strings.Contains(logged.String(), "stays pending") {
		t.Errorf("got %q, want no warning about missing nodes", &logged)
	}
}

func TestNodeMustFitInitContainers(t *testing.T) {
	small := node(0)
	small.Status.Allocatable = corev1.ResourceList{corev1.ResourceMemory: resource.MustParse("1Gi")}
	requests := corev1.ResourceList{corev1.ResourceMemory: resource.MustParse("2Gi")}
	pod := corev1.PodSpec{InitContainers: []corev1.Container{{Resources: corev1.ResourceRequirements{Requests: requests}}}}
	got := fmt.Sprint(nodeProblems([]corev1.Node{*small}, pod, "", Options{}))
	if !strings.Contains(got, "has 1Gi of memory left, and the pod requests 2Gi") {
		t.Errorf("got %q, want that the node is too small", got)
	}
}
