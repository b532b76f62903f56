package kube

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/kubernetes"
)

// injectionPeriod is how soon after a namespace's creation controllers add the objects that every namespace gets.
const injectionPeriod = 10 * time.Second

var (
	// workloadKinds are never injected into a namespace.
	workloadKinds = []string{"Pod", "Deployment", "StatefulSet", "DaemonSet", "ReplicaSet", "Job", "CronJob", "PersistentVolumeClaim"}
	// policyKinds hold no data, and controllers add them to existing namespaces at any time.
	policyKinds = []string{
		"LimitRange", "ResourceQuota", "NetworkPolicy", "Role", "RoleBinding", "PolicyReport", "ClusterServiceVersion",
	}
)

// DeleteNamespace is [DeleteOwned] for a temporary namespace. It also keeps a namespace to which an operator has added
// an object. Kinds that the user may not list are not examined, so that a run can always delete what it may create.
func DeleteNamespace(ctx context.Context, client kubernetes.Interface, namespace *corev1.Namespace, options ...DeleteOption) error {
	if namespace.DeletionTimestamp == nil {
		contents, err := listContents(ctx, client, namespace.Name)
		if err != nil {
			return fmt.Errorf("listing the objects in namespace %s: %w", namespace.Name, err)
		}
		for _, object := range contents {
			if reason := newDeletion(options).obstacleIn(namespace, object, contents); reason != "" {
				return Kept(namespace, "it contains "+object.Kind+" "+object.Name+", "+reason)
			}
		}
	}
	return DeleteOwned(ctx, client.CoreV1().Namespaces(), namespace, options...)
}

// DeleteMarkedNamespace is [DeleteMarked] for a temporary namespace. See [DeleteNamespace].
func DeleteMarkedNamespace(ctx context.Context, client kubernetes.Interface, name string, marks Marks, options ...DeleteOption) error {
	namespace, err := client.CoreV1().Namespaces().Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return ignoreGone(err)
	}
	if err := marks.Prove(namespace, options...); err != nil {
		return err
	}
	return DeleteNamespace(ctx, client, namespace, options...)
}

// obstacleIn returns the reason why an object keeps its namespace from being deleted, or "". That is the case for an
// object that is neither from the namespace's creator nor from a controller, and for one that an operator has changed.
func (d deletion) obstacleIn(namespace *corev1.Namespace, object *metav1.PartialObjectMetadata, contents []*metav1.PartialObjectMetadata) string {
	if len(object.OwnerReferences) > 0 || object.DeletionTimestamp != nil || slices.Contains(defaultObjects[object.Kind], object.Name) {
		return ""
	}
	managers := writersOf(object)
	ours := Managed(object) || slices.ContainsFunc(managers, isVaultproof) ||
		slices.Contains(managers, creatorOf(namespace))
	if manager := operatorOf(object); manager != "" && !(ours && d.evenIfChanged) {
		return "which was created or changed with " + manager
	}
	if ours || injected(object, namespace) || claimOfStatefulSet(object, contents) {
		return ""
	}
	return "which vaultproof did not create"
}

// injected reports whether an object is like those that controllers add to every namespace.
func injected(object *metav1.PartialObjectMetadata, namespace *corev1.Namespace) bool {
	if slices.Contains(policyKinds, object.Kind) {
		return true
	}
	early := object.CreationTimestamp.Sub(namespace.CreationTimestamp.Time) <= injectionPeriod
	if len(writersOf(object)) == 0 {
		// Kubernetes records no manager for a ServiceAccount that has only a name. Go tests create those at any time.
		return object.Kind == "ServiceAccount" && (early || namespace.Annotations[testOwnerAnnotation] != "")
	}
	return early && !slices.Contains(workloadKinds, object.Kind)
}

// claimOfStatefulSet reports whether an object is the PVC of a StatefulSet in contents. Such a PVC has no owner
// reference, so the StatefulSet decides for both.
func claimOfStatefulSet(object *metav1.PartialObjectMetadata, contents []*metav1.PartialObjectMetadata) bool {
	return object.Kind == "PersistentVolumeClaim" && slices.ContainsFunc(contents, func(set *metav1.PartialObjectMetadata) bool {
		return set.Kind == "StatefulSet" && strings.HasSuffix(strings.TrimRight(object.Name, "0123456789"), "-"+set.Name+"-")
	})
}

// listContents returns the metadata of the objects in a namespace, as far as the user may list them.
func listContents(ctx context.Context, client kubernetes.Interface, namespace string) ([]*metav1.PartialObjectMetadata, error) {
	lists, err := discovery.ToDiscoveryInterfaceWithContext(client.Discovery()).ServerPreferredNamespacedResourcesWithContext(ctx)
	if len(lists) == 0 {
		slog.Debug("API discovery is unavailable, so only the most common kinds are listed", "reason", err)
		return listCommonKinds(ctx, client, namespace)
	}
	var (
		all  []*metav1.PartialObjectMetadata
		errs []error
		mu   sync.Mutex
		wg   sync.WaitGroup
	)
	for _, list := range lists {
		for _, kind := range list.APIResources {
			if !storesObjects(kind) {
				continue
			}
			wg.Go(func() {
				found, err := listMetadata(ctx, client, list.GroupVersion, kind, namespace)
				mu.Lock()
				defer mu.Unlock()
				all, errs = append(all, found...), append(errs, ignoreUnlistable(err))
			})
		}
	}
	wg.Wait()
	slices.SortFunc(all, func(a, b *metav1.PartialObjectMetadata) int { return strings.Compare(a.Kind+a.Name, b.Kind+b.Name) })
	return all, errors.Join(errs...)
}

// storesObjects reports whether clients keep objects of their own in a resource.
func storesObjects(kind metav1.APIResource) bool {
	return !strings.Contains(kind.Name, "/") && !slices.Contains(derivedKinds, kind.Kind) &&
		slices.Contains(kind.Verbs, "list") && slices.Contains(kind.Verbs, "delete")
}

// listMetadata requests only metadata, so that it reads no Secret's data.
func listMetadata(ctx context.Context, client kubernetes.Interface, groupVersion string, kind metav1.APIResource, namespace string) ([]*metav1.PartialObjectMetadata, error) {
	root := "/apis"
	if groupVersion == "v1" {
		root = "/api"
	}
	body, err := client.Discovery().RESTClient().Get().AbsPath(root, groupVersion, "namespaces", namespace, kind.Name).
		SetHeader("Accept", "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1,application/json").Do(ctx).Raw()
	if err != nil {
		return nil, err
	}
	var list struct {
		Items []*metav1.PartialObjectMetadata `json:"items"`
	}
	if err := json.Unmarshal(body, &list); err != nil {
		return nil, fmt.Errorf("reading the list of %s: %w", kind.Name, err)
	}
	for _, object := range list.Items {
		object.Kind = kind.Kind
	}
	return list.Items, nil
}

func listCommonKinds(ctx context.Context, client kubernetes.Interface, namespace string) (all []*metav1.PartialObjectMetadata, err error) {
	add := func(list runtime.Object, listErr error) {
		if listErr == nil {
			listErr = meta.EachListItem(list, func(item runtime.Object) error {
				object := meta.AsPartialObjectMetadata(item.(Object))
				object.Kind = kindOf(item.(Object)).Kind
				all = append(all, object)
				return nil
			})
		}
		err = errors.Join(err, ignoreUnlistable(listErr))
	}
	core, apps, everything := client.CoreV1(), client.AppsV1(), metav1.ListOptions{}
	add(core.Pods(namespace).List(ctx, everything))
	add(core.PersistentVolumeClaims(namespace).List(ctx, everything))
	add(core.ConfigMaps(namespace).List(ctx, everything))
	add(core.Secrets(namespace).List(ctx, everything))
	add(apps.Deployments(namespace).List(ctx, everything))
	add(apps.StatefulSets(namespace).List(ctx, everything))
	return all, err
}

// ignoreUnlistable drops the errors of kinds that the user may not list, or whose API server is down.
func ignoreUnlistable(err error) error {
	if apierrors.IsForbidden(err) || apierrors.IsMethodNotSupported(err) || apierrors.IsServiceUnavailable(err) {
		return nil
	}
	return ignoreGone(err)
}
