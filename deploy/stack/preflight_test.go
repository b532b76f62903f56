package stack

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	authorizationv1 "k8s.io/api/authorization/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
)

func node(i int) *corev1.Node {
	return &corev1.Node{
		Name: fmt.Sprintf("node-%d", i), Labels: map[string]string{"dedicated": "vault", zoneLabel: fmt.Sprintf("zone-%d", i)},
		Status: corev1.NodeStatus{Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}},
	}
}

// client returns a fake cluster that allows access to every resource except refused.
func client(refused string, objects ...runtime.Object) *fake.Clientset {
	standard := &storagev1.StorageClass{Name: "standard", Annotations: map[string]string{defaultClass: "true"}}
	google := &storagev1.StorageClass{Name: "premium-rwo"}
	c := fake.NewClientset(append(objects, standard, google)...)
	c.PrependReactor("create", "selfsubjectaccessreviews", func(action clienttesting.Action) (bool, runtime.Object, error) {
		review := action.(clienttesting.CreateAction).GetObject().(*authorizationv1.SelfSubjectAccessReview)
		review.Status.Allowed = review.Spec.ResourceAttributes.Resource != refused
		return true, review, nil
	})
	return c
}

func TestPreflight(t *testing.T) {
	ours := &corev1.Namespace{Name: "vault", Labels: map[string]string{kube.ManagedByLabel: kube.ManagedBy}}
	if err := preflight(t.Context(), client("", node(0), node(1), node(2), ours), testOptions()); err != nil {
		t.Error(err)
	}
	cordoned, down := node(1), node(2)
	cordoned.Spec.Unschedulable = true
	down.Status.Conditions[0].Status = corev1.ConditionFalse
	foreign := &corev1.Namespace{Name: "vault"}
	for want, c := range map[string]*fake.Clientset{
		"no node has the label dedicated=vault":                               client(""),
		"kubectl --context CONTEXT label node NAME dedicated=vault":           client(""),
		"2 of the 3 nodes that Vault needs":                                   client("", node(0), node(1)),
		"and run `kubectl --context CONTEXT uncordon node-1`":                 client("", node(0), cordoned, node(2)),
		"node node-2 is not Ready":                                            client("", node(0), node(1), down),
		"update statefulsets in namespace vault":                              client("statefulsets", node(0), node(1), node(2)),
		"lacks permission to create, get, patch, update namespaces in the cl": client("namespaces", node(0), node(1), node(2)),
		"namespace vault already exists and is not managed by vaultproof":     client("", node(0), node(1), node(2), foreign),
	} {
		if err := preflight(t.Context(), c, testOptions()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// A rollout to an image that cannot start would stop at its first pod.
func TestPreflightRefusesImagesThatCannotStart(t *testing.T) {
	opts := testOptions()
	opts.Overlay, opts.Disposable = "minimal", true
	objects, err := build(opts)
	if err != nil {
		t.Fatal(err)
	}
	set := objects.Find("StatefulSet", statefulSetName)
	containers, _, err := unstructured.NestedSlice(set.Object, "spec", "template", "spec", "containers")
	if err != nil {
		t.Fatal(err)
	}
	for image, instead := range map[string]string{"hashicorp/vault:2.0.1": "2.0.2", "mirror:5000/hashicorp/vault-enterprise:1.21.6-ent": "1.21.7", "hashicorp/vault:latest": ""} {
		for _, c := range containers {
			if c := c.(map[string]any); c["name"] == "vault" {
				c["image"] = image
			}
		}
		if err := unstructured.SetNestedSlice(set.Object, containers, "spec", "template", "spec", "containers"); err != nil {
			t.Fatal(err)
		}
		c := client("", node(0), node(1), node(2))
		found, err := preflightProblems(t.Context(), c, opts, objects)
		err = errors.Join(append(found, err)...)
		switch {
		case instead == "" && err != nil:
			t.Errorf("%s: %v", image, err)
		case instead != "" && (err == nil || !strings.Contains(err.Error(), image) || !strings.Contains(err.Error(), instead) || len(c.Actions()) > 0):
			t.Errorf("%s: error %v after %d requests; want one that names %s, before any request", image, err, len(c.Actions()), instead)
		}
	}
}

// The minimal overlay does not require dedicated nodes.
func TestPreflightWithoutAPool(t *testing.T) {
	opts := testOptions()
	opts.Overlay = "minimal"
	var ordinary []runtime.Object
	for i := range Pods {
		n := node(i)
		n.Labels = nil
		ordinary = append(ordinary, n)
	}
	if err := preflight(t.Context(), client("", ordinary...), opts); err != nil {
		t.Error(err)
	}
	if err := preflight(t.Context(), client("statefulsets", ordinary...), opts); err == nil {
		t.Error("a missing permission was not detected")
	}
	if err := preflight(t.Context(), client("", ordinary[:2]...), opts); err == nil || !strings.Contains(err.Error(), "2 of the 3 nodes") {
		t.Errorf("got %v, want an error about a missing node", err)
	}
}

// A deployment and an upgrade that replace pods concurrently could cause quorum loss.
func TestPreflightRejectsAnUpgradeInProgress(t *testing.T) {
	const earlier, later = "hashicorp/vault:1.21.1", "hashicorp/vault:2.0.4"
	for name, c := range map[string]struct {
		ended    bool   // the annotation was removed
		taken    bool   // an earlier deployment restored the rolling update strategy
		template string // image of the next pods
		pods     [3]string
		want     string
	}{
		"in progress":                {template: later, pods: [3]string{earlier, earlier, later}, want: "pod vault-0 runs " + earlier},
		"no pod replaced yet":        {template: later, pods: [3]string{earlier, earlier, earlier}, want: "--to " + later},
		"stopped":                    {template: earlier, pods: [3]string{earlier, earlier, later}, want: "--to " + later},
		"rolled back":                {template: earlier, pods: [3]string{earlier, earlier, earlier}},
		"completed, annotation left": {template: later, pods: [3]string{later, later, later}},
		"completed":                  {ended: true, template: later, pods: [3]string{later, later, later}},
		"a normal rollout":           {ended: true, template: later, pods: [3]string{earlier, earlier, later}},
		"taken over earlier":         {taken: true, template: later, pods: [3]string{earlier, earlier, later}},
	} {
		set := &appsv1.StatefulSet{Name: statefulSetName, Namespace: "vault"}
		set.Spec.Template.Spec.Containers = []corev1.Container{{Name: "vault", Image: c.template}}
		if !c.ended {
			set.Annotations = map[string]string{target.UpgradeNote: `{"type":"RollingUpdate"}`}
		}
		if !c.ended && !c.taken {
			set.Spec.UpdateStrategy.Type = appsv1.OnDeleteStatefulSetStrategyType
		}
		there := []runtime.Object{node(0), node(1), node(2), set}
		for i, image := range c.pods {
			pod := vaultPod(fmt.Sprintf("vault-%d", i), true)
			pod.Spec.Containers = []corev1.Container{{Name: "vault", Image: image}}
			there = append(there, pod)
		}
		err := preflight(t.Context(), client("", there...), testOptions())
		if (err != nil) != (c.want != "") || err != nil && (!strings.Contains(err.Error(), c.want) || !strings.Contains(err.Error(), "upgrade run")) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
}

// Preflight reports all problems together, one line each.
func TestPreflightReportsAllProblems(t *testing.T) {
	opts := testOptions()
	opts.Overlay, opts.Zones, opts.StorageClass, opts.GivenNamespace = "minimal", 3, "fast", true
	opts.NodeSelector = map[string]string{"pool": "secrets"}
	var nodes []runtime.Object
	for i := range Pods {
		n := node(i)
		n.Labels = map[string]string{"pool": "secrets", zoneLabel: fmt.Sprintf("zone-%d", i%2)}
		nodes = append(nodes, n)
	}
	given := &corev1.Namespace{Name: "vault"}
	web := &corev1.Pod{Name: "web", Namespace: "vault"}
	objects, err := build(opts)
	if err != nil {
		t.Fatal(err)
	}
	found, err := preflightProblems(t.Context(), client("roles", append(nodes, given, web)...), opts, objects)
	if err != nil {
		t.Fatal(err)
	}
	for i, want := range []string{
		"the current user lacks permission to create, get, patch, update roles in namespace vault",
		`its Pod Security level is "", want restricted`,
		"namespace vault contains other pods, such as web",
		"Vault's nodes span 2 zones (zone-0, zone-1), but 3 are required",
		"no storage class fast for Vault's PVCs: specify one of premium-rwo, standard",
	} {
		if i >= len(found) || !strings.Contains(found[i].Error(), want) || strings.Contains(found[i].Error(), "\n") {
			t.Errorf("problem %d of %v is not %q", i, found, want)
		}
	}
	if len(found) != 5 {
		t.Errorf("%d problems were reported, want 5: %v", len(found), found)
	}
	tainted := node(0)
	tainted.Labels, tainted.Spec.Taints = map[string]string{"pool": "secrets"}, []corev1.Taint{{Key: "gpu", Effect: corev1.TaintEffectNoSchedule}}
	err = preflight(t.Context(), client("", tainted, nodes[1], nodes[2]), Options{Overlay: "minimal", Namespace: "vault", NodeSelector: opts.NodeSelector})
	if err == nil || !strings.Contains(err.Error(), "node node-0 has the taint gpu:NoSchedule") {
		t.Errorf("got %v, want the taint", err)
	}
}

// An autoscaler scales up an empty node pool for pending pods.
func TestPreflightAllowsAnAutoscaledPool(t *testing.T) {
	opts := testOptions()
	opts.Overlay, opts.Autoscaled = overlayGKE, true
	for name, c := range map[string]*fake.Clientset{"scaled to nothing": client(""), "scaled down": client("", node(0))} {
		if err := preflight(t.Context(), c, opts); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	blind := client("")
	blind.PrependReactor("list", "nodes", func(clienttesting.Action) (bool, runtime.Object, error) { return true, nil, errors.New("no answer") })
	if err := preflight(t.Context(), blind, opts); err == nil || !strings.Contains(err.Error(), "no answer") {
		t.Errorf("got %v, want an error about listing the nodes", err)
	}
}
