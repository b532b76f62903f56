package target

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

func TestHelperPlacement(t *testing.T) {
	node := func(name, taint string) *corev1.Node {
		n := &corev1.Node{Name: name, Status: corev1.NodeStatus{Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}}}
		if taint != "" {
			n.Spec.Taints = []corev1.Taint{{Key: taint, Effect: corev1.TaintEffectNoSchedule}}
		}
		return n
	}
	pod := func(name, image string, ready corev1.ConditionStatus) *corev1.Pod {
		return &corev1.Pod{
			Namespace: "vault", Name: name,
			Spec: corev1.PodSpec{
				NodeName: "a", Containers: []corev1.Container{{Name: "sidecar"}, {Name: "vault", Image: image}}, ImagePullSecrets: []corev1.LocalObjectReference{{Name: "mirror"}},
				Tolerations: []corev1.Toleration{{Key: "team"}, {Key: corev1.TaintNodeUnreachable, TolerationSeconds: new(int64(5))}},
			},
			Status: corev1.PodStatus{Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: ready}}},
		}
	}
	team, cordoned := []corev1.Toleration{{Key: "team"}}, node("b", "")
	cordoned.Spec.Unschedulable = true
	for name, c := range map[string]struct {
		other *corev1.Node
		file  FileHelpers
		want  kube.Placement
	}{
		"an untainted node":          {other: node("b", "")},
		"every node is tainted":      {other: node("b", "team"), want: kube.Placement{Tolerations: team, ExcludedNodes: []string{"a"}}},
		"only Vault's node is ready": {other: cordoned, want: kube.Placement{Tolerations: team}},
		"a taint of another team":    {other: node("b", "gpu"), want: kube.Placement{Tolerations: team}},
		"the target file": {
			other: node("b", "gpu"), file: FileHelpers{Namespace: "tools", Tolerations: []FileToleration{{Key: "gpu"}}, ImagePullSecrets: []string{"mine"}},
			want: kube.Placement{Namespace: "tools", Tolerations: []corev1.Toleration{{Key: "gpu"}}, ExcludedNodes: []string{"a"}, PullSecrets: []string{"mine", "mirror"}},
		},
		"its tolerations admit no node": {
			other: node("b", "team"), file: FileHelpers{Tolerations: []FileToleration{{Key: "gpu"}}},
			want: kube.Placement{Tolerations: []corev1.Toleration{{Key: "gpu"}, {Key: "team"}}, ExcludedNodes: []string{"a"}},
		},
		"empty lists": {
			other: node("b", "team"), file: FileHelpers{Tolerations: []FileToleration{}, ImagePullSecrets: []string{}},
			want: kube.Placement{PullSecrets: []string{}},
		},
	} {
		vault := &Target{
			Client:    fake.NewClientset(node("a", "team"), c.other, pod("vault-0", "unpullable", corev1.ConditionFalse), pod("vault-1", "vault:1", corev1.ConditionTrue)),
			Namespace: "vault", Container: "vault", Selector: labels.Everything(), explicit: File{Helpers: c.file},
		}
		c.want.Image, c.want.PullSecretNamespace = "vault:1", "vault"
		if c.want.PullSecrets == nil {
			c.want.PullSecrets = []string{"mirror"}
		}
		if got, err := vault.HelperPlacement(t.Context()); err != nil || !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: got %+v (%v), want %+v", name, got, err, c.want)
		}
	}
}

func TestHelpersInTheTargetFile(t *testing.T) {
	f, _, err := fileFormat.Parse("f", []byte("helpers: {namespace: tools, nodeSelector: {pool: a}, tolerations: [{operator: Exists}], imagePullSecrets: [mirror]}"))
	if err != nil || f.Helpers.NodeSelector["pool"] != "a" || !slices.Equal(f.Helpers.Tolerations, []FileToleration{{Operator: "Exists"}}) {
		t.Errorf("got %+v (%v)", f.Helpers, err)
	}
	for text, want := range map[string]string{
		"namespace: My Tools":                    "invalid helpers.namespace",
		"nodeSelector: {a b: c}":                 "in helpers.nodeSelector",
		"tolerations: [{key: a, effect: Never}]": "invalid toleration effect",
		"imagePullSecrets: [vault/mirror]":       "helpers.imagePullSecrets[0]",
	} {
		if _, _, err := fileFormat.Parse("f", []byte("helpers:\n  "+text)); err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), "line 2") {
			t.Errorf("%s: got error %v, want %q and the line", text, err, want)
		}
	}
}
