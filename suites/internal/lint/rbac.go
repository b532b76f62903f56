package lint

import (
	"cmp"
	"encoding/json"
	"fmt"
	"path"
	"slices"

	authorizationv1 "k8s.io/api/authorization/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/component-helpers/auth/rbac/validation"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
)

// grant is a role together with one of its bindings.
type grant struct {
	namespace     string // empty for a ClusterRoleBinding
	subjects      []rbacv1.Subject
	rules         []rbacv1.PolicyRule
	role, binding string // each as its kind and name
	shared        bool   // the ClusterRole is defined elsewhere
}

var (
	editRules = []rbacv1.PolicyRule{{
		APIGroups: []string{"", "apps", "batch"}, Verbs: []string{"*"},
		Resources: []string{"pods", "pods/exec", "pods/attach", "pods/portforward", "secrets", "configmaps", "deployments", "statefulsets", "daemonsets", "jobs", "cronjobs"},
	}}
	// defaultRoles holds the rules of the default ClusterRoles, as far as they matter to the checks.
	defaultRoles = map[string][]rbacv1.PolicyRule{
		"cluster-admin": {{APIGroups: []string{"*"}, Resources: []string{"*"}, Verbs: []string{"*"}}},
		"admin":         editRules,
		"edit":          editRules,
		"view":          {{APIGroups: []string{""}, Resources: []string{"pods", "configmaps"}, Verbs: []string{"get", "list", "watch"}}},
	}
)

// readGrants resolves every binding. One to a role that is neither in the manifests nor a default grants nothing.
func (s *store) readGrants() error {
	for _, resource := range []string{"rolebindings", "clusterrolebindings"} {
		for _, o := range s.objects[schema.GroupResource{Group: rbacv1.GroupName, Resource: resource}] {
			var binding rbacv1.RoleBinding
			if err := json.Unmarshal(o.json, &binding); err != nil {
				return invalid(o.source, err)
			}
			var role rbacv1.Role
			declared := s.get(rbacv1.GroupName, "roles", binding.Namespace, binding.RoleRef.Name)
			if binding.RoleRef.Kind == "ClusterRole" {
				declared = s.get(rbacv1.GroupName, "clusterroles", "", binding.RoleRef.Name)
				role.Rules = defaultRoles[binding.RoleRef.Name]
			}
			if declared != nil {
				role.Rules = nil
				if err := json.Unmarshal(declared.json, &role); err != nil {
					return invalid(declared.source, err)
				}
			}
			shared := role.Rules == nil && nextstart.MayBeShared(binding.RoleRef)
			s.grants = append(s.grants, grant{
				namespace: binding.Namespace, subjects: binding.Subjects, rules: role.Rules, shared: shared,
				role: binding.RoleRef.Kind + " " + binding.RoleRef.Name, binding: binding.Kind + " " + binding.Name,
			})
		}
	}
	return nil
}

// authorize evaluates a request as the RBAC authorizer does.
func (s *store) authorize(review authorizationv1.SubjectAccessReviewSpec) authorizationv1.SubjectAccessReviewStatus {
	request := review.ResourceAttributes
	for _, g := range s.grants {
		if request != nil && (g.namespace == "" || g.namespace == request.Namespace) && g.appliesTo(review) && g.allows(request) {
			reason := fmt.Sprintf("allowed by %s through %s", g.role, g.binding)
			return authorizationv1.SubjectAccessReviewStatus{Allowed: true, Reason: reason}
		}
	}
	return authorizationv1.SubjectAccessReviewStatus{}
}

func (g grant) appliesTo(review authorizationv1.SubjectAccessReviewSpec) bool {
	return slices.ContainsFunc(g.subjects, func(subject rbacv1.Subject) bool {
		switch subject.Kind {
		case rbacv1.ServiceAccountKind:
			return review.User == "system:serviceaccount:"+cmp.Or(subject.Namespace, g.namespace)+":"+subject.Name
		case rbacv1.GroupKind:
			return slices.Contains(review.Groups, subject.Name)
		}
		return review.User == subject.Name
	})
}

func (g grant) allows(request *authorizationv1.ResourceAttributes) bool {
	allowed, _ := validation.Covers(g.rules, []rbacv1.PolicyRule{{
		Verbs: []string{request.Verb}, APIGroups: []string{request.Group},
		Resources: []string{path.Join(request.Resource, request.Subresource)}, ResourceNames: []string{request.Name},
	}})
	return allowed
}

// labelGrant returns a role and a binding that let Vault patch pods, or may do so because the role is not in the
// manifests. It returns nil if there are none.
func (s subject) labelGrant() *grant {
	namespace := s.store.namespace
	review := authorizationv1.SubjectAccessReviewSpec{
		User:   "system:serviceaccount:" + namespace + ":" + cmp.Or(s.start.Spec.ServiceAccountName, "default"),
		Groups: kube.ServiceAccountGroups(namespace),
	}
	for _, g := range s.store.grants {
		if (g.namespace == "" || g.namespace == namespace) && g.appliesTo(review) && (g.shared ||
			slices.ContainsFunc(s.store.objects[schema.GroupResource{Resource: "pods"}], func(pod *stored) bool {
				return g.allows(&authorizationv1.ResourceAttributes{Verb: "patch", Resource: "pods", Name: pod.GetName()})
			})) {
			return &g
		}
	}
	return nil
}
