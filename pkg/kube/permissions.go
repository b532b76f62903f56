package kube

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"
	authorizationv1 "k8s.io/api/authorization/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes"
)

// applyVerbs are the RBAC verbs that Apply needs.
var applyVerbs = []string{"get", "create", "patch", "update"}

// maxConcurrentReviews limits the number of access reviews in flight.
const maxConcurrentReviews = 16

// Forbidden checks whether the user may list nodes and apply objects of these kinds. It returns one error per
// forbidden resource, in sorted order.
func Forbidden(ctx context.Context, client kubernetes.Interface, objects Objects) ([]error, error) {
	type place struct {
		resource  schema.GroupVersionResource
		namespace string
	}
	places := map[place]bool{}
	for _, object := range objects {
		resource, _ := meta.UnsafeGuessKindToResource(object.GroupVersionKind())
		places[place{resource, object.GetNamespace()}] = true
	}
	var (
		mutex sync.Mutex
		found = map[string][]string{} // denied verbs by resource and scope
	)
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(maxConcurrentReviews)
	checkAccess := func(verb, namespace string, resource schema.GroupVersionResource) {
		group.Go(func() error {
			review := &authorizationv1.SelfSubjectAccessReview{Spec: authorizationv1.SelfSubjectAccessReviewSpec{
				ResourceAttributes: &authorizationv1.ResourceAttributes{Verb: verb, Group: resource.Group, Resource: resource.Resource, Namespace: namespace},
			}}
			answer, err := client.AuthorizationV1().SelfSubjectAccessReviews().Create(ctx, review, metav1.CreateOptions{})
			if err != nil {
				return fmt.Errorf("cannot check RBAC permissions (verify that the cluster is reachable and that the kubeconfig points to it): %w", err)
			}
			if !answer.Status.Allowed {
				where := resource.Resource + " in the cluster"
				if namespace != "" {
					where = resource.Resource + " in namespace " + namespace
				}
				mutex.Lock()
				defer mutex.Unlock()
				found[where] = append(found[where], verb)
			}
			return nil
		})
	}
	checkAccess("list", "", schema.GroupVersionResource{Version: "v1", Resource: "nodes"})
	for at := range places {
		for _, verb := range applyVerbs {
			checkAccess(verb, at.namespace, at.resource)
		}
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	var all []error
	for where, verbs := range found {
		slices.Sort(verbs)
		all = append(all, fmt.Errorf("the current user lacks permission to %s %s: use a kubeconfig with that permission, such as a cluster-admin's", strings.Join(verbs, ", "), where))
	}
	slices.SortFunc(all, func(a, b error) int { return strings.Compare(a.Error(), b.Error()) })
	return all, nil
}

// Foreign returns an error for each object that exists but is not managed by vaultproof, which Apply would refuse
// to modify. It skips kinds that the cluster does not serve.
func (c *Client) Foreign(ctx context.Context, objects Objects) ([]error, error) {
	var all []error
	for _, object := range objects {
		live, err := c.Get(ctx, object)
		switch {
		case apierrors.IsNotFound(err), apierrors.IsForbidden(err), meta.IsNoMatchError(err): // Forbidden reports missing permissions
		case err != nil:
			return nil, fmt.Errorf("checking whether %s exists: %w", String(object), err)
		case !Managed(live):
			all = append(all, fmt.Errorf("%s: %w", String(object), ErrForeign))
		}
	}
	return all, nil
}

// ServiceAccountGroups returns the groups of every service account token in a namespace.
func ServiceAccountGroups(namespace string) []string {
	return []string{"system:serviceaccounts", "system:serviceaccounts:" + namespace, "system:authenticated"}
}

// ReviewAccess queries whether a ServiceAccount may perform an action.
func ReviewAccess(
	ctx context.Context, client kubernetes.Interface, namespace, account string, action authorizationv1.ResourceAttributes,
) (*authorizationv1.SubjectAccessReview, error) {
	spec := authorizationv1.SubjectAccessReviewSpec{
		User:               "system:serviceaccount:" + namespace + ":" + account,
		Groups:             ServiceAccountGroups(namespace),
		ResourceAttributes: &action,
	}
	review := &authorizationv1.SubjectAccessReview{Spec: spec}
	return client.AuthorizationV1().SubjectAccessReviews().Create(ctx, review, metav1.CreateOptions{})
}
