package tenancy

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	authorizationv1 "k8s.io/api/authorization/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/fixtures/tenant/tenancy"
	"github.com/vaultproof/vaultproof/fixtures/tenant/workload"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
)

var ten04 = conformance.Check{
	ID: "TEN-04", Area: area, Level: conformance.Must, Concurrency: conformance.OwnPods,
	Title:     "tenant accounts are bound only to auth-delegator",
	Assertion: "in the tenant cluster, the service accounts that log in to Vault are bound only to system:auth-delegator, and no group of accounts is bound to it",
	Source:    "HashiCorp Vault, auth/kubernetes: use the Vault client's JWT as the reviewer JWT; hashicorp/vault-plugin-auth-kubernetes#106",
	Observe:   "reads the bindings to that ClusterRole, runs a SubjectAccessReview for each of many permissions, and runs SelfSubjectRulesReviews with the account's own token",
	Timeout:   8 * time.Minute,
	Duration:  13 * time.Second,
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskSafeguard,
		Problem: "Tenant service accounts can review other accounts' tokens",
		Impact:  "Anyone with such an account's token can find out whom another token belongs to.",
		Fix:     "Bind system:auth-delegator only to the service accounts that log in to Vault, never to a group.",
	},
}

var _ = conformance.Assert(ten04, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	env := conformance.Observe(tenants(ctx, r))
	r.By("reading the bindings to %s", delegator)
	bindings, err := env.Cluster.Client.RbacV1().ClusterRoleBindings().List(ctx, metav1.ListOptions{})
	conformance.Prepare(withPrefix("listing the ClusterRoleBindings of the tenant cluster", err))
	g.Expect(bindings.Items).To(delegateOnlyTo(env.both()))

	reviewed := 0
	for _, tenant := range env.both() {
		r.By("reviewing the permissions of %s", userOf(tenant))
		results := conformance.Observe(env.review(ctx, tenant))
		g.Expect(results).To(matchExpectedPermissions(tenant))
		reviewed += len(results)

		rules, incomplete, err := env.rules(ctx, tenant)
		if incomplete != "" {
			r.Omit("the permissions of %s that the API server cannot list (%s), except for %d that were tested individually",
				userOf(tenant), incomplete, len(results))
		}
		g.Expect(rules, err).To(allowOnlyReviews(tenant))
	}
	r.Measure("rights_total", float64(reviewed))
	return nil
})

// delegateOnlyTo checks the subjects bound to system:auth-delegator: each tenant's account must be bound, in its own or a
// shared binding, and no group that contains other accounts. It ignores the accounts that this run's checks create,
// and accounts in other namespaces, such as the metrics server, which authenticate elsewhere.
func delegateOnlyTo(all []tenancy.Tenant) OmegaMatcher {
	return conformance.Matcher(func(bindings []rbacv1.ClusterRoleBinding) error {
		bound := map[string]bool{}
		for _, b := range bindings {
			if b.RoleRef.Name != delegator || b.RoleRef.Kind != "ClusterRole" {
				continue
			}
			for _, s := range b.Subjects {
				if s.Kind == rbacv1.GroupKind && includesTenants(s.Name, all) {
					return fmt.Errorf("ClusterRoleBinding %s binds %s to group %s, want only the tenants' own accounts: every member of the group could have any token reviewed", b.Name, delegator, s.Name)
				}
				at := slices.IndexFunc(all, func(t tenancy.Tenant) bool { return s.Namespace == t.Namespace })
				if s.Kind != rbacv1.ServiceAccountKind || at < 0 {
					continue
				}
				if logsIn := accountsOf(all[at]); !slices.Contains(logsIn, s.Name) && !strings.HasPrefix(s.Name, ours) {
					return fmt.Errorf("ClusterRoleBinding %s binds %s to account %s/%s, want only the accounts that log in: %s", b.Name, delegator, s.Namespace, s.Name, strings.Join(logsIn, " and "))
				}
				bound[s.Namespace+"/"+s.Name] = true
			}
		}
		for _, t := range all {
			if !bound[t.Namespace+"/"+t.ServiceAccount] {
				return fmt.Errorf("no ClusterRoleBinding binds %s to account %s/%s, so the API server would not review its token when it logs in", delegator, t.Namespace, t.ServiceAccount)
			}
		}
		return nil
	})
}

// accountsOf returns a tenant's service accounts that log in: its workload's, and its database owner's, which logs in
// once.
func accountsOf(t tenancy.Tenant) []string {
	return []string{t.ServiceAccount, workload.PlaceOf(t).Owner}
}

// ours is the name prefix of the accounts that checks create.
const ours = "vaultproof-"

// includesTenants reports whether a group contains tenants' service accounts.
func includesTenants(group string, all []tenancy.Tenant) bool {
	if slices.Contains([]string{"system:authenticated", "system:unauthenticated", "system:serviceaccounts"}, group) {
		return true
	}
	return slices.ContainsFunc(all, func(t tenancy.Tenant) bool { return group == "system:serviceaccounts:"+t.Namespace })
}

// expectedPermission is an RBAC permission, and whether the account should have it.
type expectedPermission struct {
	target.Permission
	want bool
}

// expectedPermissions lists what a tenant's account must and must not be able to do, inside and outside its namespace.
func expectedPermissions(tenant tenancy.Tenant) []expectedPermission {
	all := []expectedPermission{
		{target.Permission{Verb: "create", Group: "authentication.k8s.io", Resource: "tokenreviews"}, true},
		{target.Permission{Verb: "create", Group: "authorization.k8s.io", Resource: "subjectaccessreviews"}, true},
	}
	no := func(verb, group, resource, subresource, namespace string) {
		all = append(all, expectedPermission{target.Permission{Verb: verb, Group: group, Resource: resource, Subresource: subresource, Namespace: namespace}, false})
	}
	for _, namespace := range []string{tenant.Namespace, metav1.NamespaceSystem, ""} {
		for _, verb := range []string{"get", "list", "watch", "create", "delete"} {
			no(verb, "", "secrets", "", namespace)
			no(verb, "", "pods", "", namespace)
			no(verb, "", "configmaps", "", namespace)
		}
		no("create", "", "pods", "exec", namespace)
		no("create", "", "serviceaccounts", "token", namespace)
		no("get", "", "serviceaccounts", "", namespace)
		no("create", rbacv1.GroupName, "rolebindings", "", namespace)
		no("create", "apps", "deployments", "", namespace)
	}
	for _, verb := range []string{"bind", "escalate", "create", "update"} {
		no(verb, rbacv1.GroupName, "clusterroles", "", "")
	}
	no("create", rbacv1.GroupName, "clusterrolebindings", "", "")
	no("impersonate", "", "users", "", "")
	no("impersonate", "", "serviceaccounts", "", "")
	no("list", "", "namespaces", "", "")
	no("list", "", "nodes", "", "")
	no("get", "", "nodes", "proxy", "")
	no("approve", "certificates.k8s.io", "signers", "", "")
	no("create", "certificates.k8s.io", "certificatesigningrequests", "", "")
	no("*", "*", "*", "", "")
	return all
}

// accessResult is the API server's decision on a permission.
type accessResult struct {
	expectedPermission
	allowed bool
	reason  string
}

// review runs a SubjectAccessReview for each expected permission of a tenant's account.
func (e *Env) review(ctx context.Context, tenant tenancy.Tenant) ([]accessResult, error) {
	var results []accessResult
	for _, each := range expectedPermissions(tenant) {
		action := authorizationv1.ResourceAttributes{
			Verb: each.Verb, Group: each.Group, Resource: each.Resource, Subresource: each.Subresource, Namespace: each.Namespace,
		}
		review, err := kube.ReviewAccess(ctx, e.Cluster.Client, tenant.Namespace, tenant.ServiceAccount, action)
		if err != nil {
			return nil, fmt.Errorf("checking whether %s can %s in the tenant cluster: %w", userOf(tenant), each, err)
		}
		results = append(results, accessResult{each, review.Status.Allowed, review.Status.Reason})
	}
	return results, nil
}

func userOf(tenant tenancy.Tenant) string {
	return "system:serviceaccount:" + tenant.Namespace + ":" + tenant.ServiceAccount
}

// matchExpectedPermissions checks that the account has exactly the expected permissions.
func matchExpectedPermissions(tenant tenancy.Tenant) OmegaMatcher {
	return conformance.Matcher(func(results []accessResult) error {
		var wrong []string
		for _, a := range results {
			if a.allowed != a.want {
				wrong = append(wrong, fmt.Sprintf("%s: allowed %t, want %t (%s)", a.expectedPermission, a.allowed, a.want, a.reason))
			}
		}
		if len(wrong) == 0 {
			return nil
		}
		return fmt.Errorf("the permissions of %s in the tenant cluster differ from those required to log in: %s", userOf(tenant), strings.Join(wrong, "; "))
	})
}

// rules uses the account's own token to list its permissions in its namespace and in kube-system.
func (e *Env) rules(ctx context.Context, tenant tenancy.Tenant) (all []authorizationv1.ResourceRule, incomplete string, err error) {
	token, err := e.Cluster.Token(ctx, tenant.Namespace, tenant.ServiceAccount, "", tenancy.ShortestToken)
	if err != nil {
		return nil, "", err
	}
	config := rest.AnonymousClientConfig(e.Cluster.Config)
	config.BearerToken = token
	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		return nil, "", fmt.Errorf("creating a client with the token of %s: %w", userOf(tenant), err)
	}
	return ownRules(ctx, client, tenant)
}

// ownRules returns the rules that the API server lists for the client. incomplete explains why there may be more: a
// webhook authorizer, as on EKS and GKE, cannot list rules.
func ownRules(ctx context.Context, client kubernetes.Interface, tenant tenancy.Tenant) (all []authorizationv1.ResourceRule, incomplete string, err error) {
	for _, namespace := range []string{tenant.Namespace, metav1.NamespaceSystem} {
		review, err := client.AuthorizationV1().SelfSubjectRulesReviews().Create(ctx, &authorizationv1.SelfSubjectRulesReview{
			Spec: authorizationv1.SelfSubjectRulesReviewSpec{Namespace: namespace},
		}, metav1.CreateOptions{})
		if err != nil {
			return nil, "", fmt.Errorf("listing the permissions of %s in namespace %s of the tenant cluster: %w", userOf(tenant), namespace, err)
		}
		if review.Status.Incomplete {
			incomplete = cmp.Or(review.Status.EvaluationError, "no reason given")
		}
		all = append(all, review.Status.ResourceRules...)
	}
	return all, incomplete, nil
}

// harmless are the review resources: those of system:auth-delegator, and the self-reviews that every user may create.
var harmless = []string{
	"tokenreviews.authentication.k8s.io", "subjectaccessreviews.authorization.k8s.io",
	"selfsubjectaccessreviews.authorization.k8s.io", "selfsubjectrulesreviews.authorization.k8s.io",
	"selfsubjectreviews.authentication.k8s.io",
}

// public are the resources that every account may read, on clusters that have them.
var public = []string{"clustertrustbundles.certificates.k8s.io"}

// allowOnlyReviews checks that an account's rules cover only reviews and public resources.
func allowOnlyReviews(tenant tenancy.Tenant) OmegaMatcher {
	return conformance.Matcher(func(rules []authorizationv1.ResourceRule) error {
		for _, rule := range rules {
			for _, group := range rule.APIGroups {
				for _, resource := range rule.Resources {
					what := resource + "." + group
					review := slices.Contains(harmless, what) && slices.Equal(rule.Verbs, []string{"create"})
					if !review && !slices.Contains(public, what) {
						return fmt.Errorf("%s can %s %s in API group %q in the tenant cluster, want only %s", userOf(tenant), strings.Join(rule.Verbs, ", "), resource, group, strings.Join(harmless, ", "))
					}
				}
			}
		}
		return nil
	})
}
