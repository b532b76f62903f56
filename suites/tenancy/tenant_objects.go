package tenancy

import (
	"context"
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/fixtures/tenant/tenancy"
	"github.com/vaultproof/vaultproof/pkg/base/owned"
	"github.com/vaultproof/vaultproof/pkg/kube"
)

// own are the labels of our tenants' objects, regardless of the run that created them.
var own = map[string]string{kube.ManagedByLabel: kube.ManagedBy}

// createTenantObjects creates a tenant's namespace and a service account that may create TokenReviews. It reuses
// existing objects.
func (e *Env) createTenantObjects(ctx context.Context, t tenancy.Tenant) error {
	client := e.Cluster.Client
	if err := kube.OwnNamespace(ctx, client, t.Namespace); err != nil {
		return fmt.Errorf("creating the namespace of tenant %s in the tenant cluster: %w", t.Name, err)
	}
	// An application left by an interrupted run would log in again and get database accounts.
	deployments := client.AppsV1().Deployments(t.Namespace)
	left, err := deployments.List(ctx, metav1.ListOptions{})
	if err != nil {
		return fmt.Errorf("listing the Deployments of tenant %s: %w", t.Name, err)
	}
	for _, deployment := range left.Items {
		if err := deleteMarked(ctx, deployments, deployment.Name, own); err != nil {
			return fmt.Errorf("deleting Deployment %s/%s, left by an earlier run: %w", t.Namespace, deployment.Name, err)
		}
	}
	account := &corev1.ServiceAccount{Namespace: t.Namespace, Name: t.ServiceAccount, Labels: own}
	if _, err := client.CoreV1().ServiceAccounts(t.Namespace).Create(ctx, account, metav1.CreateOptions{}); err != nil && !apierrors.IsAlreadyExists(err) {
		return fmt.Errorf("creating service account %s/%s in the tenant cluster: %w", t.Namespace, t.ServiceAccount, err)
	}
	binding := bindingOf(t.Namespace, t.ServiceAccount, "")
	binding.Labels = own
	return bind(ctx, client, binding)
}

// deleteTenantObjects deletes the tenants' objects from their cluster. It does not wait until they are gone.
func (e *Env) deleteTenantObjects(ctx context.Context) error {
	client := e.Cluster.Client
	var errs []error
	for _, t := range e.both() {
		name := bindingOf(t.Namespace, t.ServiceAccount, "").Name
		err := deleteMarked(ctx, client.RbacV1().ClusterRoleBindings(), name, own)
		errs = append(errs, withPrefix("deleting ClusterRoleBinding "+name+" in the tenant cluster", err))
		err = owned.Warn(kube.DeleteMarkedNamespace(ctx, client, t.Namespace, kube.ManagedMarks()))
		errs = append(errs, withPrefix("deleting namespace "+t.Namespace+" in the tenant cluster", err))
	}
	return errors.Join(errs...)
}
