package watchdog

import (
	"context"
	"fmt"
	"strings"

	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// CheckPermissions returns an error if the run cannot authorize a watchdog for an object in a namespace, which is empty
// for a node. It changes nothing.
func CheckPermissions(ctx context.Context, t *target.Target, objectNamespace string) error {
	_, err := chooseAccount(ctx, t, objectNamespace)
	return err
}

// chooseAccount returns the run's own service account if the pod can use it, or "" if the run may create one. The
// watchdog never gets the user's credentials, or a permission that the user lacks.
func chooseAccount(ctx context.Context, t *target.Target, objectNamespace string) (string, error) {
	namespace := namespaceOf(t)
	review, err := t.Client.AuthenticationV1().SelfSubjectReviews().Create(ctx, &authenticationv1.SelfSubjectReview{}, metav1.CreateOptions{})
	if err == nil { // the API requires Kubernetes 1.28
		account, found := strings.CutPrefix(review.Status.UserInfo.Username, "system:serviceaccount:"+namespace+":")
		if found {
			return account, nil
		}
	}
	needed := []target.Permission{
		{Verb: "create", Group: rbacv1.GroupName, Resource: "clusterroles"},
		{Verb: "delete", Group: rbacv1.GroupName, Resource: "clusterroles"},
		{Verb: "create", Group: rbacv1.GroupName, Resource: "clusterrolebindings"},
		{Verb: "create", Resource: "serviceaccounts", Namespace: namespace},
	}
	if objectNamespace != "" {
		needed = append(needed,
			target.Permission{Verb: "create", Group: rbacv1.GroupName, Resource: "roles", Namespace: objectNamespace},
			target.Permission{Verb: "create", Group: rbacv1.GroupName, Resource: "rolebindings", Namespace: objectNamespace})
	}
	missing, err := t.Missing(ctx, needed)
	if len(missing) > 0 {
		return "", fmt.Errorf("a watchdog pod requires a kubeconfig user that is a service account in namespace %s, or that may %s",
			namespace, missing[0])
	}
	return "", err
}

// createAccount creates a service account that may only undo the change and delete the ClusterRole. That role owns all
// other objects, so one request deletes the entire watchdog.
func (w *Watchdog) createAccount(ctx context.Context, c Change) error {
	rbac, name, options := w.helpers.Client.RbacV1(), w.meta.Name, metav1.CreateOptions{FieldManager: kube.FieldManager}
	undo := append([]rbacv1.PolicyRule{{
		APIGroups: []string{c.Group}, Resources: []string{c.Resource}, ResourceNames: []string{c.Name}, Verbs: []string{"get", c.verb()},
	}}, c.Requires...)
	clusterRules := []rbacv1.PolicyRule{{
		APIGroups: []string{rbacv1.GroupName}, Resources: []string{"clusterroles"}, ResourceNames: []string{name}, Verbs: []string{"delete"},
	}}
	if c.Namespace == "" {
		clusterRules = append(clusterRules, undo...)
	}
	owner, err := rbac.ClusterRoles().Create(ctx, &rbacv1.ClusterRole{ObjectMeta: w.meta, Rules: clusterRules}, options)
	if err != nil {
		return err
	}
	w.owner = owner
	w.meta.OwnerReferences = []metav1.OwnerReference{{
		APIVersion: rbacv1.SchemeGroupVersion.String(), Kind: "ClusterRole", Name: name, UID: owner.UID,
	}}
	_, err = w.helpers.Client.CoreV1().ServiceAccounts(w.helpers.Namespace).Create(ctx, &corev1.ServiceAccount{ObjectMeta: w.meta}, options)
	if err != nil {
		return err
	}
	subjects := []rbacv1.Subject{{Kind: rbacv1.ServiceAccountKind, Namespace: w.helpers.Namespace, Name: name}}
	_, err = rbac.ClusterRoleBindings().Create(ctx, &rbacv1.ClusterRoleBinding{
		ObjectMeta: w.meta, Subjects: subjects, RoleRef: rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "ClusterRole", Name: name},
	}, options)
	if err != nil || c.Namespace == "" {
		return err
	}
	_, err = rbac.Roles(c.Namespace).Create(ctx, &rbacv1.Role{ObjectMeta: w.meta, Rules: undo}, options)
	if err != nil {
		return err
	}
	_, err = rbac.RoleBindings(c.Namespace).Create(ctx, &rbacv1.RoleBinding{
		ObjectMeta: w.meta, Subjects: subjects, RoleRef: rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "Role", Name: name},
	}, options)
	return err
}

// Sweep deletes the ClusterRoles of the watchdogs whose run is not alive, and passes each result to deleted.
func Sweep(ctx context.Context, client kubernetes.Interface, alive func(run string) bool, deleted func(name string, err error)) error {
	roles := client.RbacV1().ClusterRoles()
	list, err := roles.List(ctx, metav1.ListOptions{LabelSelector: label})
	if apierrors.IsForbidden(err) {
		return nil // such a user does not create ClusterRoles either
	}
	if err != nil {
		return fmt.Errorf("listing the ClusterRoles of earlier runs: %w", err)
	}
	for _, role := range list.Items {
		if !alive(role.Labels[target.RunLabel]) {
			_, err := kube.DeleteMarked(ctx, roles, role.Name, kube.ManagedMarks())
			deleted(role.Name, err)
		}
	}
	return nil
}
