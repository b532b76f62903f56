package tenancy

import (
	"context"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/pkg/base/owned"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// delegator is the ClusterRole that lets a client's token be used for its own review. It allows only tokenreviews and
// subjectaccessreviews.
const delegator = "system:auth-delegator"

// runLabels returns the labels for the objects that a run creates in the tenant cluster.
func runLabels(run string) map[string]string {
	return map[string]string{kube.ManagedByLabel: kube.ManagedBy, target.RunLabel: run}
}

// testObjects creates objects in the tenant cluster that are deleted when the check ends.
type testObjects struct {
	client  kubernetes.Interface
	cleanup func(func(context.Context) error)
	check   string // id in lower case
	run     string
}

func (e *Env) testObjects(r *conformance.Case) *testObjects {
	return &testObjects{client: e.Cluster.Client, cleanup: r.DeferCleanup, check: strings.ToLower(r.Check.ID), run: r.ID}
}

// namespace creates a namespace for the check.
func (g *testObjects) namespace(ctx context.Context) (string, error) {
	name := "vaultproof-" + g.check + "-" + g.run
	g.deleteAfterCheck("Namespace "+name, func(ctx context.Context) error {
		return kube.DeleteMarkedNamespace(ctx, g.client, name, kube.Marks{Labels: runLabels(g.run)})
	})
	space := &corev1.Namespace{Name: name, Labels: runLabels(g.run)}
	if _, err := g.client.CoreV1().Namespaces().Create(ctx, space, metav1.CreateOptions{}); err != nil {
		return "", fmt.Errorf("creating namespace %s in the tenant cluster: %w", name, err)
	}
	return name, nil
}

// account creates a service account that may create TokenReviews, so that only Vault can reject its token.
func (g *testObjects) account(ctx context.Context, namespace, name string) error {
	g.deleteAfterCheck("ServiceAccount "+namespace+"/"+name, func(ctx context.Context) error { return g.deleteAccount(ctx, namespace, name) })
	account := &corev1.ServiceAccount{Namespace: namespace, Name: name, Labels: runLabels(g.run)}
	if _, err := g.client.CoreV1().ServiceAccounts(namespace).Create(ctx, account, metav1.CreateOptions{}); err != nil {
		return fmt.Errorf("creating service account %s/%s in the tenant cluster: %w", namespace, name, err)
	}
	binding := bindingOf(namespace, name, g.run)
	g.deleteAfterCheck("ClusterRoleBinding "+binding.Name, func(ctx context.Context) error {
		return deleteMarked(ctx, g.client.RbacV1().ClusterRoleBindings(), binding.Name, binding.Labels)
	})
	return bind(ctx, g.client, binding)
}

func (g *testObjects) deleteAccount(ctx context.Context, namespace, name string) error {
	_, err := kube.DeleteMarked(ctx, g.client.CoreV1().ServiceAccounts(namespace), name, kube.Marks{Labels: runLabels(g.run)})
	return err
}

// deleteAfterCheck registers the deletion of an object at the end of the check.
func (g *testObjects) deleteAfterCheck(what string, remove func(context.Context) error) {
	g.cleanup(func(ctx context.Context) error {
		return withPrefix("deleting "+what+" in the tenant cluster", owned.Warn(remove(ctx)))
	})
}

// bindingOf returns the ClusterRoleBinding that a service account needs to log in.
func bindingOf(namespace, account, run string) *rbacv1.ClusterRoleBinding {
	return &rbacv1.ClusterRoleBinding{
		Name: "vaultproof:" + namespace + ":" + account, Labels: runLabels(run),
		RoleRef:  rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "ClusterRole", Name: delegator},
		Subjects: []rbacv1.Subject{{Kind: rbacv1.ServiceAccountKind, Namespace: namespace, Name: account}},
	}
}

// bind creates a binding. It reuses an existing one only if a run created it.
func bind(ctx context.Context, client kubernetes.Interface, binding *rbacv1.ClusterRoleBinding) error {
	_, err := client.RbacV1().ClusterRoleBindings().Create(ctx, binding, metav1.CreateOptions{})
	if apierrors.IsAlreadyExists(err) {
		var existing *rbacv1.ClusterRoleBinding
		existing, err = client.RbacV1().ClusterRoleBindings().Get(ctx, binding.Name, metav1.GetOptions{})
		if err == nil {
			err = kube.ManagedMarks().Prove(existing)
		}
	}
	if err != nil {
		return fmt.Errorf("binding service account %s/%s to %s in the tenant cluster: %w", binding.Subjects[0].Namespace, binding.Subjects[0].Name, delegator, err)
	}
	return nil
}
