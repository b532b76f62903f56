package kube

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/discovery"

	"github.com/vaultproof/vaultproof/pkg/base/english"
)

// defaultObjects lists the objects that are created automatically in every namespace.
var defaultObjects = map[string][]string{
	"ConfigMap":      {"kube-root-ca.crt", "istio-ca-root-cert", "openshift-service-ca.crt"},
	"ServiceAccount": {"default", "builder", "deployer"},
}

// derivedKinds lists the kinds that are derived from other objects or only report on them.
var derivedKinds = []string{"Event", "Endpoints", "EndpointSlice", "Lease", "PodMetrics"}

// Contents lists the objects that vaultproof and other clients created in a namespace.
type Contents struct {
	Ours, Others Objects
	// Unseen lists the kinds that the user may not list and the API groups that are unavailable.
	Unseen []string
}

// Spare returns the reason why the namespace must not be deleted, or "" if deleting it is safe.
func (c Contents) Spare() string {
	switch {
	case len(c.Others) > 0:
		return "it contains objects that vaultproof did not create, such as " + c.Others[0].GetKind() + " " + c.Others[0].GetName()
	case len(c.Unseen) > 0:
		return "it may contain objects that vaultproof did not create: the current user cannot list " + english.JoinFirst(c.Unseen, ", ", maxNames)
	}
	return ""
}

// Inventory lists the objects in a namespace, except those that have an owner or exist in every namespace.
func (c *Client) Inventory(ctx context.Context, namespace string) (Contents, error) {
	var all Contents
	lists, err := c.discovery.ServerPreferredNamespacedResources()
	if failed, ok := errors.AsType[*discovery.ErrGroupDiscoveryFailed](err); ok { // for example, the metrics server is down
		for group := range failed.Groups {
			all.Unseen = append(all.Unseen, group.String())
		}
	} else if err != nil {
		return all, fmt.Errorf("discovering API resources: %w", err)
	}
	for _, list := range lists {
		version, err := schema.ParseGroupVersion(list.GroupVersion)
		if err != nil {
			return all, fmt.Errorf("the API server returned an invalid group version: %w", err)
		}
		for _, kind := range list.APIResources {
			if !storesObjects(kind) {
				continue
			}
			resource := version.WithResource(kind.Name)
			found, err := c.dynamic.Resource(resource).Namespace(namespace).List(ctx, metav1.ListOptions{})
			if apierrors.IsForbidden(err) {
				all.Unseen = append(all.Unseen, resource.GroupResource().String())
				continue
			}
			if apierrors.IsNotFound(err) || apierrors.IsMethodNotSupported(err) {
				continue
			}
			if err != nil {
				return all, fmt.Errorf("listing %s in namespace %s: %w", kind.Name, namespace, err)
			}
			for i := range found.Items {
				object := &found.Items[i]
				switch {
				case Managed(object) && metav1.GetControllerOf(object) == nil:
					all.Ours = append(all.Ours, object)
				case !Managed(object) && !createdAutomatically(object):
					all.Others = append(all.Others, object)
				}
			}
		}
	}
	slices.Sort(all.Unseen)
	return all, nil
}

func createdAutomatically(object *unstructured.Unstructured) bool {
	secretType, _, _ := unstructured.NestedString(object.Object, "type")
	return len(object.GetOwnerReferences()) > 0 || slices.Contains(defaultObjects[object.GetKind()], object.GetName()) ||
		object.GetKind() == "Secret" && secretType == string(corev1.SecretTypeServiceAccountToken)
}

// DeleteSparing is like Delete, but keeps a Namespace that contains, or may contain, objects of other clients. In
// such a namespace it deletes only the objects that vaultproof manages.
func (c *Client) DeleteSparing(ctx context.Context, objects Objects) error {
	var all Objects
	for _, object := range objects {
		if object.GetKind() != "Namespace" {
			all = append(all, object)
			continue
		}
		there, err := c.Inventory(ctx, object.GetName())
		if err != nil {
			return err
		}
		why := there.Spare()
		if why == "" {
			all = append(all, object)
			continue
		}
		slog.Warn(Kept(object, why).Error())
		all = append(all, there.Ours...)
	}
	return c.Delete(ctx, all)
}
