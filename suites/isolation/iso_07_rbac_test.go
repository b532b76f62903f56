package isolation

import (
	"errors"
	"slices"
	"strings"
	"testing"

	authorizationv1 "k8s.io/api/authorization/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	kubetesting "k8s.io/client-go/testing"

	"github.com/vaultproof/vaultproof/pkg/target"
)

func labeledPod(name string) corev1.Pod {
	p := pod("vault", name, "a", "")
	p.Labels = map[string]string{target.ActiveLabel: "false"}
	return p
}

// answered returns the review results of an API server that authorizes by rule.
func answered(rule func(accessRequest) bool) (all []accessReview) {
	for _, q := range accessRequests("vault", target.ActiveLabel, []corev1.Pod{labeledPod("vault-0"), labeledPod("vault-1")}) {
		all = append(all, accessReview{accessRequest: q, allowed: rule(q), reason: `allowed by RoleBinding "discovery/vault"`})
	}
	return all
}

// byName simulates the stack's own Role.
func byName(q accessRequest) bool {
	return q.Resource == "pods" && q.Subresource == "" && strings.HasPrefix(q.Name, "vault-") && slices.Contains([]string{"get", "patch", "delete"}, q.Verb)
}

func TestCheckPermissions(t *testing.T) {
	expectError(t, "by name", checkPermissions("vault/vault", answered(byName)))
	for name, c := range map[string]struct {
		more func(accessRequest) bool
		want []string
	}{
		"all pods": {func(q accessRequest) bool {
			return q.Resource == "pods" && q.Subresource == "" && slices.Contains([]string{"get", "list", "patch"}, q.Verb)
		},
			[]string{"service account vault/vault", "can get, patch pods with any name in vault; list, patch pods in vault (", "RoleBinding \"discovery/vault\""}},
		"exec":  {func(q accessRequest) bool { return q.Subresource == "exec" }, []string{"create, get pods/exec vault-0 in vault"}},
		"debug": {func(q accessRequest) bool { return q.Subresource == "ephemeralcontainers" }, []string{"patch, update pods/ephemeralcontainers vault-1"}},
		"secrets": {func(q accessRequest) bool {
			return q.Resource == "secrets" && q.Namespace == "vault" && q.Verb == "get"
		}, []string{"can get secrets in vault ("}},
		"all secrets":    {func(q accessRequest) bool { return q.Resource == "secrets" }, []string{"get, list, watch secrets in all namespaces", "get, list, watch secrets in kube-system"}},
		"tokens":         {func(q accessRequest) bool { return q.Subresource == "token" }, []string{"create serviceaccounts/token in vault"}},
		"escalation":     {func(q accessRequest) bool { return q.Verb == "escalate" || q.Verb == "bind" }, []string{"escalate roles.rbac.authorization.k8s.io"}},
		"all escalation": {func(q accessRequest) bool { return q.Resource == "clusterrolebindings" }, []string{"create, patch, update clusterrolebindings.rbac.authorization.k8s.io in all namespaces"}},
		"workloads":      {func(q accessRequest) bool { return q.Group == "batch" }, []string{"create jobs.batch in vault", "create cronjobs.batch"}},
		"nodes":          {func(q accessRequest) bool { return q.Resource == "nodes" }, []string{"get, create nodes/proxy"}},
		"policies":       {func(q accessRequest) bool { return q.Resource == "networkpolicies" }, []string{"delete networkpolicies"}},
		"everything":     {func(accessRequest) bool { return true }, []string{"impersonate users", "delete statefulsets.apps"}},
	} {
		expectError(t, name, checkPermissions("vault/vault", answered(func(q accessRequest) bool { return byName(q) || c.more(q) })), c.want...)
	}
	expectError(t, "nothing", checkPermissions("vault/vault", answered(func(accessRequest) bool { return false })), "cannot patch pods vault-1 in vault, which Vault needs")
}

// A Vault that does not set pod labels needs no permission to do so.
func TestOnlyPublishedPodsNeedPermissions(t *testing.T) {
	for _, q := range accessRequests("vault", target.ActiveLabel, []corev1.Pod{pod("vault", "vault-0", "a", "")}) {
		if q.may {
			t.Errorf("%s is required", q)
		}
	}
}

func TestReviewAccess(t *testing.T) {
	client := fake.NewClientset()
	var broken error
	client.PrependReactor("create", "subjectaccessreviews", func(action kubetesting.Action) (bool, runtime.Object, error) {
		review := action.(kubetesting.CreateAction).GetObject().(*authorizationv1.SubjectAccessReview)
		if review.Spec.User != "system:serviceaccount:vault:vault" || !slices.Contains(review.Spec.Groups, "system:serviceaccounts:vault") {
			t.Errorf("asked for %s %v", review.Spec.User, review.Spec.Groups)
		}
		review.Status.Allowed = review.Spec.ResourceAttributes.Verb == "get"
		return true, review, broken
	})
	vault := &target.Target{Namespace: "vault", Client: client}
	for _, verb := range []string{"get", "patch"} {
		q := accessRequest{Verb: verb, Resource: "pods", Name: "vault-0", Namespace: "vault"}
		if a, err := reviewAccess(t.Context(), vault, "vault", q); err != nil || a.allowed != (verb == "get") {
			t.Errorf("%s: %+v (%v)", verb, a, err)
		}
	}
	broken = errors.New("no etcd")
	_, err := reviewAccess(t.Context(), vault, "vault", accessRequest{Verb: "get", Resource: "secrets"})
	expectError(t, "a broken cluster", err, "vault/vault can get secrets in all namespaces", "no etcd")
}
