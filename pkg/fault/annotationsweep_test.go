package fault

import (
	"encoding/json"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"
	ctrlfake "sigs.k8s.io/controller-runtime/pkg/client/fake"
)

// marked is the metadata of an object with one annotation.
func marked(name, annotation, value string) metav1.ObjectMeta {
	meta := labelled(name, nil)
	meta.Annotations = map[string]string{annotation: value}
	return meta
}

// cutRole returns a Role with the rules now, whose annotation records the rules before.
func cutRole(t *testing.T, name string, before, now []rbacv1.PolicyRule) *rbacv1.Role {
	t.Helper()
	text, err := json.Marshal(before)
	if err != nil {
		t.Fatal(err)
	}
	return &rbacv1.Role{ObjectMeta: marked(name, rulesAnnotation, string(text)), Rules: now}
}

// markedCluster has nodes, pods and Roles that runs and operators have changed.
func markedCluster(t *testing.T) *fake.Clientset {
	t.Helper()
	whole, cut := []rbacv1.PolicyRule{rule("get", "patch")}, []rbacv1.PolicyRule{rule("get")}
	ours := &corev1.Node{ObjectMeta: marked("ours", cordonAnnotation, runAnnotation("r1")), Spec: corev1.NodeSpec{Unschedulable: true}}
	theirs := &corev1.Node{Name: "theirs", Spec: corev1.NodeSpec{Unschedulable: true}}
	ours.Namespace = ""
	return fake.NewClientset(ours, theirs,
		&corev1.Pod{ObjectMeta: marked("vault-0", HoldAnnotation, runAnnotation("r1"))},
		&corev1.Pod{ObjectMeta: marked("vault-1", HoldAnnotation, "why")},
		cutRole(t, "registration", whole, cut),
		cutRole(t, "widened", append(slices.Clone(whole), rule("*")), cut),
		&rbacv1.Role{ObjectMeta: labelled("whole", nil), Rules: cut},
	)
}

// The journal is lost when its workspace is deleted.
func TestRecoverFindsMarksWithoutAJournal(t *testing.T) {
	client := markedCluster(t)
	r := &recovery{client: client, chaos: ctrlfake.NewClientBuilder().WithScheme(chaosScheme(t)).Build()}
	done, err := r.all(t.Context(), t.TempDir())
	if want := []string{"Cordon ours", "Hold vault/vault-0", "Role vault/registration"}; err != nil || !slices.Equal(done.Removed, want) {
		t.Errorf("undid %v (%v), want %v", done.Removed, err, want)
	}
	person, err := client.CoreV1().Pods("vault").Get(t.Context(), "vault-1", metav1.GetOptions{})
	if err != nil || person.Annotations[HoldAnnotation] != "why" {
		t.Errorf("a person's hold is now %q (%v)", person.Annotations[HoldAnnotation], err)
	}
	nodes, err := client.CoreV1().Nodes().List(t.Context(), metav1.ListOptions{})
	if err != nil {
		t.Fatal(err)
	}
	for _, n := range nodes.Items {
		if n.Spec.Unschedulable != (n.Name == "theirs") {
			t.Errorf("node %s is cordoned: %t", n.Name, n.Spec.Unschedulable)
		}
	}
}

func TestRecoverContinuesWithoutListPermissions(t *testing.T) {
	client := markedCluster(t)
	for _, resource := range []string{"nodes", "roles"} {
		client.PrependReactor("list", resource, func(clienttesting.Action) (bool, runtime.Object, error) {
			return true, nil, apierrors.NewForbidden(schema.GroupResource{Resource: resource}, "", nil)
		})
	}
	r := &recovery{client: client, chaos: ctrlfake.NewClientBuilder().WithScheme(chaosScheme(t)).Build()}
	done, err := r.all(t.Context(), t.TempDir())
	if want := []string{"Hold vault/vault-0"}; err != nil || !slices.Equal(done.Removed, want) {
		t.Errorf("undid %v (%v), want %v", done.Removed, err, want)
	}
}

// Permission to annotate a Role must not allow privilege escalation.
func TestAnnotationRestoresOnlyThePodPatchPermission(t *testing.T) {
	others := rbacv1.PolicyRule{APIGroups: []string{""}, Resources: []string{"pods", "secrets"}, Verbs: []string{"patch"}}
	for name, test := range map[string]struct {
		before, now []rbacv1.PolicyRule
		want        bool
	}{
		"restricted by a run":     {[]rbacv1.PolicyRule{rule("get", "patch")}, []rbacv1.PolicyRule{rule("get")}, true},
		"nothing left":            {[]rbacv1.PolicyRule{rule("patch")}, nil, true},
		"another permission":      {[]rbacv1.PolicyRule{rule("get", "patch", "delete")}, []rbacv1.PolicyRule{rule("get")}, false},
		"all permissions":         {[]rbacv1.PolicyRule{rule("get", "patch"), rule("*")}, []rbacv1.PolicyRule{rule("get")}, false},
		"more than pods":          {[]rbacv1.PolicyRule{others}, nil, false},
		"changed in the meantime": {[]rbacv1.PolicyRule{rule("get", "patch")}, []rbacv1.PolicyRule{rule("get", "patch", "list")}, false},
	} {
		if got := lacksPatch(cutRole(t, "r", test.before, test.now)); got != test.want {
			t.Errorf("%s: %t, want %t", name, got, test.want)
		}
	}
}
