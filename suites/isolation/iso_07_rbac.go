package isolation

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	authorizationv1 "k8s.io/api/authorization/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

// unrelatedPod is the name of a pod that does not belong to Vault.
const unrelatedPod = "vaultproof-nobody"

var iso07 = conformance.Check{
	ID: "ISO-07", Area: area, Level: conformance.Must, Concurrency: conformance.ReadOnly,
	Title:     "Vault's service account has minimal permissions",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick,
	Assertion: "Vault's service account can change labels on the Vault pods, and only on them, and cannot read Secrets, exec into containers or escalate its permissions",
	Source:    "vault-on-gke terraform/k8s.tf, resource_names; vault-helm's discovery role covers all pods of the namespace",
	Observe: "runs SubjectAccessReviews for the service account of the Vault pods, including one for each Secret in the namespace that the pods do not already use. " +
		"If retry_join has auto_join with provider=k8s, list on pods is allowed, and its absence is a warning",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskSafeguard,
		Problem: "Vault's service account has excessive permissions",
		Impact:  "An attacker who compromises a Vault pod can move further through the Kubernetes API.",
		Fix: "A sidecar or an unsealer that shares the service account loses its other permissions, and a pod that " +
			"the Role does not name cannot set its label. Allow the account only to get and patch the Vault pods, by " +
			"name, and keep its binding to system:auth-delegator.",
		Example: `rules:
  - {apiGroups: [""], resources: [pods], resourceNames: [vault-0, vault-1, vault-2], verbs: [get, patch]}
`,
	},
}

var excessivePermissions = conformance.Cause{ID: "excessive-rbac-permissions", Legacy: true}

var _ = conformance.Assert(iso07, conformance.Conformance, func(ctx ginkgo.SpecContext, _ Gomega, r *conformance.Case) error {
	r.By("reading the service account of the Vault pods")
	conformance.Prepare(r.Requires(ctx, "the permissions of Vault's service account",
		target.Permission{Verb: "create", Group: authorizationv1.GroupName, Resource: "subjectaccessreviews"}))
	template := conformance.Observe(r.Target.Template(ctx))
	pods := conformance.Observe(r.Target.Pods(ctx))
	account := cmp.Or(template.Spec.ServiceAccountName, "default")
	activeLabel := cmp.Or(conformance.Observe(r.Target.Traits(ctx)).ActiveLabel, target.ActiveLabel)

	r.By("reviewing its permissions")
	reviews := conformance.Observe(reviewAll(ctx, r.Target, account, accessRequests(r.Target.Namespace, activeLabel, pods)))
	byName, err := reviewSecrets(ctx, r, account, template.Spec, reviews)
	r.Unchecked("whether "+account+" can read individual Secrets by name", err)
	reviews = markAutoJoin(ctx, r, append(reviews, byName...), true)
	r.Measure("access_questions_total", float64(len(reviews)))
	failure := r.Proven(r.Intercept(ctx, func(g Gomega) { g.Expect(reviews).To(allowOnlyOwnLabels(r.Target.Namespace + "/" + account)) }))
	// The reviews above cover the pods that have the label.
	unlabeled := slices.DeleteFunc(pods, func(p corev1.Pod) bool { return p.Labels[activeLabel] != "" })
	return errors.Join(failure, checkRegistration(ctx, r, unlabeled, "", true))
})

var _ = conformance.Lint(iso07, conformance.Static{
	Body: staticPermissions, Remaining: "roles and bindings that are not in the manifests", Settings: []string{"rules", "roleRef", "automountServiceAccountToken"},
})

func staticPermissions(ctx context.Context, r *conformance.Case) error {
	pods, err := r.Pods(ctx)
	if err != nil {
		return err
	}
	if r.Target.LiveTemplate() != nil { // the API server knows all roles, and only a missing permission blocks a restart
		return checkRegistration(ctx, r, pods, "", true)
	}
	spec := pods[0].Spec
	account := cmp.Or(spec.ServiceAccountName, "default")
	all := slices.DeleteFunc(accessRequests(r.Target.Namespace, target.ActiveLabel, pods), func(q accessRequest) bool { return q.may })
	reviews := conformance.Observe(reviewAll(ctx, r.Target, account, all))
	single := conformance.Observe(reviewSecrets(ctx, r, account, spec, reviews))
	role, complete := declaredPodRole(ctx, r.Target, account)
	return errors.Join(
		checkRegistration(ctx, r, pods, role, complete),
		checkPermissions(r.Target.Namespace+"/"+account, markAutoJoin(ctx, r, append(reviews, single...), complete)),
	)
}

// accessRequest is an action to review for the service account, and whether it should be allowed.
type accessRequest struct {
	authorizationv1.ResourceAttributes
	may bool
}

// String formats the request like the arguments of kubectl auth can-i.
func (q accessRequest) String() string { return q.Verb + " " + q.object() }

// object describes the resource, without the verb.
func (q accessRequest) object() string {
	what := q.Resource
	if q.Subresource != "" {
		what += "/" + q.Subresource
	}
	if q.Group != "" {
		what += "." + q.Group
	}
	switch q.Name {
	case "":
	case unrelatedPod:
		what += " with any name"
	default:
		what += " " + q.Name
	}
	if q.Namespace == "" {
		return what + " in all namespaces"
	}
	return what + " in " + q.Namespace
}

// labelRequests returns the actions with which Vault updates the labels of its pod.
func labelRequests(namespace, pod string) (all []accessRequest) {
	for _, verb := range []string{"get", "patch"} {
		all = append(all, accessRequest{authorizationv1.ResourceAttributes{Namespace: namespace, Verb: verb, Resource: "pods", Name: pod}, true})
	}
	return all
}

// accessRequests returns the actions that Vault needs to update its own labels, and those that an attacker in a Vault pod
// would try next. active is the label of the active pod.
func accessRequests(namespace, active string, pods []corev1.Pod) []accessRequest {
	var all []accessRequest
	add := func(a authorizationv1.ResourceAttributes, verbs ...string) {
		for _, v := range verbs {
			a.Verb = v
			all = append(all, accessRequest{a, false})
		}
	}
	entered := []string{unrelatedPod}
	for _, p := range pods {
		entered = append(entered, p.Name)
		if _, published := p.Labels[active]; published {
			all = append(all, labelRequests(namespace, p.Name)...)
		}
	}
	// Other pods, by name and as a collection.
	add(authorizationv1.ResourceAttributes{Namespace: namespace, Resource: "pods", Name: unrelatedPod}, "get", "patch", "update", "delete")
	add(authorizationv1.ResourceAttributes{Namespace: namespace, Resource: "pods"}, "list", "watch", "create", "patch", "update", "delete", "deletecollection")
	// Access to containers, including Vault's own.
	for _, p := range entered {
		for _, way := range []string{"exec", "attach", "portforward"} {
			add(authorizationv1.ResourceAttributes{Namespace: namespace, Resource: "pods", Subresource: way, Name: p}, "create", "get")
		}
		add(authorizationv1.ResourceAttributes{Namespace: namespace, Resource: "pods", Subresource: "ephemeralcontainers", Name: p}, "patch", "update")
	}
	// Secrets in any namespace, and the tokens of other service accounts.
	for _, ns := range []string{namespace, metav1.NamespaceSystem, ""} {
		add(authorizationv1.ResourceAttributes{Namespace: ns, Resource: "secrets"}, "get", "list", "watch")
	}
	add(authorizationv1.ResourceAttributes{Namespace: namespace, Resource: "serviceaccounts", Subresource: "token"}, "create")
	// Privilege escalation.
	const rbac = "rbac.authorization.k8s.io"
	for _, kind := range []string{"roles", "rolebindings"} {
		add(authorizationv1.ResourceAttributes{Namespace: namespace, Group: rbac, Resource: kind}, "create", "patch", "update")
		add(authorizationv1.ResourceAttributes{Group: rbac, Resource: "cluster" + kind}, "create", "patch", "update")
	}
	add(authorizationv1.ResourceAttributes{Namespace: namespace, Group: rbac, Resource: "roles"}, "bind", "escalate")
	add(authorizationv1.ResourceAttributes{Group: rbac, Resource: "clusterroles"}, "bind", "escalate")
	// Workloads, whose pods can use any service account in the namespace.
	for _, w := range []struct{ group, resource string }{{"apps", "deployments"}, {"apps", "daemonsets"}, {"apps", "statefulsets"}, {"batch", "jobs"}, {"batch", "cronjobs"}} {
		add(authorizationv1.ResourceAttributes{Namespace: namespace, Group: w.group, Resource: w.resource}, "create")
	}
	add(authorizationv1.ResourceAttributes{Resource: "users"}, "impersonate")
	add(authorizationv1.ResourceAttributes{Resource: "serviceaccounts"}, "impersonate")
	add(authorizationv1.ResourceAttributes{Resource: "nodes", Subresource: "proxy"}, "get", "create")
	// Vault's own workload, configuration and network policies.
	add(authorizationv1.ResourceAttributes{Namespace: namespace, Group: "apps", Resource: "statefulsets"}, "patch", "update", "delete")
	add(authorizationv1.ResourceAttributes{Namespace: namespace, Resource: "configmaps"}, "patch", "update")
	add(authorizationv1.ResourceAttributes{Namespace: namespace, Group: "networking.k8s.io", Resource: "networkpolicies"}, "create", "patch", "delete")
	return all
}

// accessReview is the result of an access review, with the rule that caused it.
type accessReview struct {
	accessRequest
	allowed bool
	reason  string
	// everywhere means that an excessive permission in one namespace is also granted in all others.
	everywhere bool
	// autoJoin marks the request with which auto_join finds the other pods.
	autoJoin bool
}

// reviewAll runs the access reviews concurrently and returns the results in the order of the requests.
func reviewAll(ctx context.Context, t *target.Target, account string, all []accessRequest) ([]accessReview, error) {
	review := func(ctx context.Context, q accessRequest) (accessReview, error) {
		return reviewAccess(ctx, t, account, q)
	}
	reviews, _, err := walk.Sample(ctx, nil, "access reviews", all, len(all), review)
	return reviews, err
}

func reviewAccess(ctx context.Context, t *target.Target, account string, q accessRequest) (accessReview, error) {
	review, err := kube.ReviewAccess(ctx, t.Client, t.Namespace, account, q.ResourceAttributes)
	if err != nil {
		return accessReview{}, fmt.Errorf("checking whether service account %s/%s can %s: %w", t.Namespace, account, q, err)
	}
	result := accessReview{accessRequest: q, allowed: review.Status.Allowed, reason: review.Status.Reason}
	if result.allowed && !q.may && q.Namespace != "" {
		q.Namespace = ""
		wider, err := reviewAccess(ctx, t, account, q)
		result.everywhere = wider.allowed
		return result, err
	}
	return result, nil
}

// allowOnlyOwnLabels is the matcher for checkPermissions, which lint also uses.
func allowOnlyOwnLabels(account string) OmegaMatcher {
	return conformance.Matcher(func(reviews []accessReview) error { return checkPermissions(account, reviews) })
}

// checkPermissions verifies that a service account has the required permissions and no others.
func checkPermissions(account string, reviews []accessReview) error {
	var wrong []error
	excess := map[string][]accessReview{} // by the rule that allows it
	for _, a := range reviews {
		switch {
		case a.allowed && !a.may:
			excess[a.reason] = append(excess[a.reason], a)
		case !a.allowed && a.may:
			cause := cannotLabel
			cause.Legacy = true // for pods that have the label
			wrong = append(wrong, cause.Errorf("", "cannot %s, which Vault needs to publish its state", a))
		}
	}
	cause, want, needed := excessivePermissions, "want", "get and patch on the Vault pods, limited by resourceNames"
	if slices.ContainsFunc(reviews, func(a accessReview) bool { return a.allowed && a.Subresource == "token" }) {
		want = "except for what the Kubernetes secrets engine needs, want"
		cause.Fix = "If you use the Kubernetes secrets engine, keep its permissions, but bind them only in the namespaces that it serves, " +
			"or to its own service account (service_account_jwt). Otherwise allow only get and patch on the Vault pods, by name."
	}
	if slices.ContainsFunc(reviews, func(a accessReview) bool { return a.autoJoin }) {
		needed += ", and list on pods for auto_join"
		cause.Fix = cmp.Or(cause.Fix, iso07.Remediation.Fix) + " " + cannotListPods.Fix
		cause.Example = iso07.Remediation.Example + autoJoinRule
	}
	for _, reason := range slices.Sorted(maps.Keys(excess)) {
		// The cause still counts the permission for auto_join, because accepted files identify the whole set.
		all := excess[reason]
		unneeded := slices.DeleteFunc(slices.Clone(all), accessReview.onlyForAutoJoin)
		if len(unneeded) > 0 {
			wrong = append(wrong, cause.Of(digestOf(all)).With(scopeOf(all)).Errorf("", "can %s (%s)", grouped(unneeded), cmp.Or(reason, "no reason given")))
		}
	}
	if len(wrong) == 0 {
		return nil
	}
	return fmt.Errorf("Vault's service account %s %w; %s only %s (in HashiCorp's chart, set server.serviceAccount.serviceDiscovery.enabled=false and bind your own Role)", account, conformance.Join("; ", wrong...), want, needed)
}

// digestOf identifies a set of permissions, so that an acceptance does not cover one that is added later. It ignores the
// names of the namespace and the pods.
func digestOf(all []accessReview) string {
	var permissions []string
	for _, a := range all {
		if a.Resource == "pods" {
			a.Name = ""
		}
		permissions = append(permissions, fmt.Sprintln(a.Verb, a.Group, a.Resource, a.Subresource, a.Name, a.Namespace == ""))
	}
	slices.Sort(permissions)
	digest := sha256.Sum256([]byte(strings.Join(slices.Compact(permissions), "")))
	return hex.EncodeToString(digest[:4])
}

// scopeOf returns the widest reach of a set of permissions, which digestOf ignores.
func scopeOf(all []accessReview) string {
	switch {
	case slices.ContainsFunc(all, func(a accessReview) bool { return a.Namespace == "" }):
		return "cluster"
	case slices.ContainsFunc(all, func(a accessReview) bool { return a.Namespace == metav1.NamespaceSystem }):
		return metav1.NamespaceSystem
	case slices.ContainsFunc(all, func(a accessReview) bool { return a.Name == "" || a.Name == unrelatedPod }):
		return "namespace"
	}
	return "resourceNames"
}

// grouped lists each object once, with all verbs that are allowed on it.
func grouped(all []accessReview) string {
	objectOf := func(a accessReview) string {
		if a.everywhere { // only in the message, because accepted files identify a finding by its requests
			a.Namespace = ""
		}
		return a.object()
	}
	var clauses []string
	for _, object := range groupBy(all, objectOf) {
		verbs := distinct(object.items, func(a accessReview) string { return a.Verb })
		clauses = append(clauses, strings.Join(verbs, ", ")+" "+object.key)
	}
	return strings.Join(clauses, "; ")
}

// maxSecrets is the number of Secrets above which reviewSecrets samples them. Each takes one access review.
const maxSecrets = 200

// reviewSecrets reviews whether the service account may read each Secret in Vault's namespace that its pods do not use.
// RBAC matches a rule with resourceNames only to a review that names one. It does nothing if reviews show that the
// account may read all Secrets.
func reviewSecrets(ctx context.Context, r *conformance.Case, account string, spec corev1.PodSpec, reviews []accessReview) ([]accessReview, error) {
	t := r.Target
	get := authorizationv1.ResourceAttributes{Namespace: t.Namespace, Verb: "get", Resource: "secrets"}
	if slices.ContainsFunc(reviews, func(a accessReview) bool { return a.allowed && a.ResourceAttributes == get }) {
		return nil, nil
	}
	used := podspec.SecretNames(spec)
	var all []accessRequest
	listed, err := walk.List(ctx, "Secrets in namespace "+t.Namespace, t.Client.CoreV1().Secrets(t.Namespace).List, metav1.ListOptions{Limit: 50}, func(s *corev1.Secret) error {
		if !slices.Contains(used, s.Name) {
			get.Name = s.Name
			all = append(all, accessRequest{ResourceAttributes: get})
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	single, coverage, err := walk.Sample(ctx, r.Rand, listed.What, all, maxSecrets, func(ctx context.Context, q accessRequest) (accessReview, error) {
		return reviewAccess(ctx, t, account, q)
	})
	coverage.Total += listed.Total - listed.Checked
	r.Cover(coverage)
	return single, err
}
