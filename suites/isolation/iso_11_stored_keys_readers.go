package isolation

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes"
	"k8s.io/component-helpers/auth/rbac/validation"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/base/english"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

// mostReaders limits the subjects that a finding names.
const mostReaders = 8

// objectReaders determines who can read an object from the RBAC bindings. It reads each namespace once.
type objectReaders struct {
	client kubernetes.Interface
	scopes map[string]rbacScope // by namespace; "" is the cluster
}

// rbacScope has the roles and bindings of a namespace, or those of the cluster.
type rbacScope struct {
	rules    map[string][]rbacv1.PolicyRule // by role
	bindings []rbacv1.RoleBinding           // without metadata
	err      error
}

func newObjectReaders(client kubernetes.Interface) *objectReaders {
	return &objectReaders{client: client, scopes: map[string]rbacScope{}}
}

func (o *objectReaders) scope(ctx context.Context, namespace string) rbacScope {
	if known, ok := o.scopes[namespace]; ok {
		return known
	}
	scope := rbacScope{rules: map[string][]rbacv1.PolicyRule{}}
	keep := func(object runtime.Object) error {
		switch item := object.(type) {
		case *rbacv1.Role:
			scope.rules[item.Name] = item.Rules
		case *rbacv1.ClusterRole:
			scope.rules[item.Name] = item.Rules
		case *rbacv1.RoleBinding:
			scope.bindings = append(scope.bindings, rbacv1.RoleBinding{RoleRef: item.RoleRef, Subjects: item.Subjects})
		case *rbacv1.ClusterRoleBinding:
			scope.bindings = append(scope.bindings, rbacv1.RoleBinding{RoleRef: item.RoleRef, Subjects: item.Subjects})
		}
		return nil
	}
	rbac, all := o.client.RbacV1(), metav1.ListOptions{}
	var roles, bindings error
	if namespace == "" {
		_, roles = walk.List(ctx, "ClusterRoles", rbac.ClusterRoles().List, all, keep)
		_, bindings = walk.List(ctx, "ClusterRoleBindings", rbac.ClusterRoleBindings().List, all, keep)
	} else {
		_, roles = walk.List(ctx, "Roles", rbac.Roles(namespace).List, all, keep)
		_, bindings = walk.List(ctx, "RoleBindings", rbac.RoleBindings(namespace).List, all, keep)
	}
	scope.err = cmp.Or(roles, bindings)
	o.scopes[namespace] = scope
	return scope
}

func (o *objectReaders) describe(ctx context.Context, id objectID) string {
	cluster, local := o.scope(ctx, ""), o.scope(ctx, id.namespace)
	readers := readersOf(id, cluster, local)
	var text string
	switch err := cmp.Or(cluster.err, local.err); {
	case err == nil:
		return "it can be read by " + cmp.Or(readers, "cluster administrators")
	case target.Denied(err):
		text = "the kubeconfig user lacks permission to list some roles and bindings"
	default:
		text = bounded.Sentence(err)
	}
	if readers == "" {
		return "who can read it is unknown (" + text + ")"
	}
	return "it can be read by " + readers + ", and possibly others (" + text + ")"
}

// readersOf summarizes the subjects that may get, list or watch an object. Groups that include everyone come first,
// then the subjects that are bound in its namespace. Kubernetes' own components are only counted.
func readersOf(id objectID, cluster, local rbacScope) string {
	var everyone, named, components []string
	for _, binding := range slices.Concat(local.bindings, cluster.bindings) {
		rules := cluster.rules[binding.RoleRef.Name]
		if binding.RoleRef.Kind == "Role" {
			rules = local.rules[binding.RoleRef.Name]
		}
		if !id.readableBy(rules) {
			continue
		}
		for _, subject := range binding.Subjects {
			name, list := subject.Kind+" "+subject.Name, &named
			if subject.Kind == rbacv1.ServiceAccountKind {
				name = subject.Kind + " " + cmp.Or(subject.Namespace, id.namespace) + "/" + subject.Name
			}
			switch builtIn := strings.HasPrefix(binding.RoleRef.Name, "system:"); {
			case slices.Contains([]string{"system:authenticated", "system:unauthenticated", "system:anonymous", "system:serviceaccounts"}, subject.Name):
				list = &everyone
			case builtIn && (subject.Namespace == metav1.NamespaceSystem || strings.HasPrefix(subject.Name, "system:kube-")):
				list = &components
			}
			if !slices.Contains(*list, name) {
				*list = append(*list, name)
			}
		}
	}
	names := slices.Concat(everyone, named)
	if len(names) > mostReaders {
		names = append(names[:mostReaders], fmt.Sprintf("%d more", len(names)-mostReaders))
	}
	if len(components) > 0 {
		names = append(names, english.CountOf(len(components), "Kubernetes component", "Kubernetes components"))
	}
	return strings.Join(names, ", ")
}

// readableBy reports whether rules allow reading the object. list and watch also return its content.
func (o objectID) readableBy(rules []rbacv1.PolicyRule) bool {
	read := rbacv1.PolicyRule{Verbs: []string{"get", "list", "watch"}, APIGroups: []string{o.group}, Resources: []string{o.resource()}, ResourceNames: []string{o.name}}
	_, denied := validation.Covers(rules, []rbacv1.PolicyRule{read})
	return len(denied) < len(read.Verbs)
}
