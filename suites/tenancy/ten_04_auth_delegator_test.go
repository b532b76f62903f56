package tenancy

import (
	"strings"
	"testing"

	authorizationv1 "k8s.io/api/authorization/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	kubetesting "k8s.io/client-go/testing"

	"github.com/vaultproof/vaultproof/fixtures/tenant/tenancy"
)

var pair = []tenancy.Tenant{tenancy.NewTenant("a"), tenancy.NewTenant("b")}

func TestWrongDelegatorBindingIsDetected(t *testing.T) {
	a, b := *bindingOf("tenant-a", "app", "r"), *bindingOf("tenant-b", "app", "r")
	binding := func(subjects ...rbacv1.Subject) rbacv1.ClusterRoleBinding {
		return rbacv1.ClusterRoleBinding{RoleRef: rbacv1.RoleRef{Kind: "ClusterRole", Name: delegator}, Subjects: subjects}
	}
	account := func(namespace, name string) rbacv1.Subject {
		return rbacv1.Subject{Kind: rbacv1.ServiceAccountKind, Namespace: namespace, Name: name}
	}
	group := func(name string) rbacv1.Subject { return rbacv1.Subject{Kind: rbacv1.GroupKind, Name: name} }
	for name, c := range map[string]struct {
		all  []rbacv1.ClusterRoleBinding
		want string // in the error; empty for none
	}{
		"as it should be": {[]rbacv1.ClusterRoleBinding{a, b, binding(account("kube-system", "metrics-server")), binding(account("tenant-a", "vaultproof-other"))}, ""},
		"another account": {[]rbacv1.ClusterRoleBinding{a, b, binding(account("tenant-b", "default"))}, "tenant-b/default"},
		"all accounts":    {[]rbacv1.ClusterRoleBinding{a, b, binding(group("system:serviceaccounts"))}, "group system:serviceaccounts"},
		"a namespace":     {[]rbacv1.ClusterRoleBinding{a, b, binding(group("system:serviceaccounts:tenant-a"))}, "group system:serviceaccounts:tenant-a"},
		"not bound":       {[]rbacv1.ClusterRoleBinding{a}, "account tenant-b/app"},
	} {
		err := matchResult(c.all, delegateOnlyTo(pair))
		if c.want == "" && err != nil || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
}

func TestExtraOrMissingPermissionIsDetected(t *testing.T) {
	a := pair[0]
	var answers []accessResult
	for _, each := range expectedPermissions(a) {
		answers = append(answers, accessResult{expectedPermission: each, allowed: each.want})
	}
	if err := matchResult(answers, matchExpectedPermissions(a)); err != nil {
		t.Errorf("the expected permissions: %v", err)
	}
	for i := range answers {
		answers[i].allowed = !answers[i].allowed
		err := matchResult(answers, matchExpectedPermissions(a))
		if err == nil || !strings.Contains(err.Error(), answers[i].Permission.String()) || !strings.Contains(err.Error(), "tenant-a:app") {
			t.Errorf("%s, allowed %t: %v", answers[i].expectedPermission, answers[i].allowed, err)
		}
		answers[i].allowed = !answers[i].allowed
	}
}

// EKS and GKE have an authorizer that cannot list its rules. The other authorizers' rules are still checked.
func TestIncompleteRulesAreStillChecked(t *testing.T) {
	client := fake.NewClientset()
	status := authorizationv1.SubjectRulesReviewStatus{ResourceRules: []authorizationv1.ResourceRule{{Verbs: []string{"get"}, APIGroups: []string{""}, Resources: []string{"secrets"}}}}
	client.PrependReactor("create", "selfsubjectrulesreviews", func(action kubetesting.Action) (bool, runtime.Object, error) {
		review := action.(kubetesting.CreateAction).GetObject().(*authorizationv1.SelfSubjectRulesReview)
		review.Status = status
		return true, review, nil
	})
	for _, why := range []string{"", "webhook authorizer does not support user rule resolution"} {
		status.Incomplete, status.EvaluationError = why != "", why
		rules, incomplete, err := ownRules(t.Context(), client, pair[0])
		if err != nil || len(rules) != 2 || incomplete != why {
			t.Errorf("%d rules, incomplete because %q (%v), want one for each namespace, and %q", len(rules), incomplete, err, why)
		}
		if err := matchResult(rules, allowOnlyReviews(pair[0])); err == nil {
			t.Errorf("access to Secrets was not detected (incomplete: %q)", why)
		}
	}
}

func TestExtraRuleIsDetected(t *testing.T) {
	rule := func(group, resource string, verbs ...string) authorizationv1.ResourceRule {
		return authorizationv1.ResourceRule{APIGroups: []string{group}, Resources: []string{resource}, Verbs: verbs}
	}
	usual := []authorizationv1.ResourceRule{
		rule("authentication.k8s.io", "tokenreviews", "create"), rule("authorization.k8s.io", "selfsubjectrulesreviews", "create"),
		rule("certificates.k8s.io", "clustertrustbundles", "get", "list", "watch"),
	}
	if err := matchResult(usual, allowOnlyReviews(pair[0])); err != nil {
		t.Errorf("the usual rules: %v", err)
	}
	for name, more := range map[string]authorizationv1.ResourceRule{
		"secrets":    rule("", "secrets", "get"),
		"everything": rule("*", "*", "*"),
		"more verbs": rule("authentication.k8s.io", "tokenreviews", "create", "delete"),
	} {
		if matchResult(append(usual[:len(usual):len(usual)], more), allowOnlyReviews(pair[0])) == nil {
			t.Errorf("%s is not seen", name)
		}
	}
}
