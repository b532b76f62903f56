package kube

import (
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/kubernetes"
)

// RoleLabel and RoleServices mark the nodes for workloads other than Vault.
const (
	RoleLabel    = "vaultproof.dev/role"
	RoleServices = "services"
)

const (
	// goneTimeout is how long a terminating object may take to be deleted before it is recreated.
	goneTimeout = 90 * time.Second
	// goneEvery is the poll interval while waiting for a deletion.
	goneEvery = 500 * time.Millisecond
)

// EnsureNamespace creates a managed namespace with the restricted Pod Security level. It does not modify an existing
// namespace. If the namespace is terminating, it waits for the deletion and recreates it.
func EnsureNamespace(ctx context.Context, client kubernetes.Interface, name string) error {
	return ensureNamespace(ctx, client, name, nil)
}

func ensureNamespace(ctx context.Context, client kubernetes.Interface, name string, annotations map[string]string) error {
	limit, cancel := context.WithTimeout(ctx, goneTimeout)
	defer cancel()
	terminating := false
	err := wait.PollUntilContextCancel(limit, goneEvery, true, func(ctx context.Context) (bool, error) {
		there, err := client.CoreV1().Namespaces().Get(ctx, name, metav1.GetOptions{})
		if apierrors.IsNotFound(err) {
			return makeNamespace(ctx, client, name, annotations)
		}
		if err != nil {
			return false, fmt.Errorf("reading namespace %s: %w", name, err)
		}
		terminating = there.DeletionTimestamp != nil
		return !terminating, nil
	})
	if terminating && limit.Err() != nil {
		return fmt.Errorf("waiting for terminating namespace %s to be deleted (its status lists the remaining resources): %w", name, err)
	}
	return err
}

// HasNamespace reports whether the namespace exists and is managed by vaultproof. A component with its own namespace
// is created and deleted with it, so the component may exist as long as the namespace does.
func HasNamespace(ctx context.Context, client kubernetes.Interface, name string) (bool, error) {
	live, err := client.CoreV1().Namespaces().Get(ctx, name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("reading namespace %s: %w", name, err)
	}
	return Managed(live), nil
}

// makeNamespace reports whether it created the namespace. Another client may have created it first.
func makeNamespace(ctx context.Context, client kubernetes.Interface, name string, annotations map[string]string) (bool, error) {
	_, err := client.CoreV1().Namespaces().Create(ctx, &corev1.Namespace{
		Name: name, Annotations: annotations,
		Labels: map[string]string{ManagedByLabel: ManagedBy, "pod-security.kubernetes.io/enforce": "restricted"}}, metav1.CreateOptions{})
	if apierrors.IsAlreadyExists(err) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("creating namespace %s: %w", name, err)
	}
	return true, nil
}

// OwnNamespace is like EnsureNamespace, for a namespace that will later be deleted with all its contents. It returns
// ErrForeign if vaultproof did not create the namespace, and an [owned.Kept] if an operator has changed it.
func OwnNamespace(ctx context.Context, client kubernetes.Interface, name string) error {
	if err := EnsureNamespace(ctx, client, name); err != nil {
		return err
	}
	there, err := client.CoreV1().Namespaces().Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return fmt.Errorf("checking the owner of namespace %s: %w", name, err)
	}
	if !Managed(there) {
		return fmt.Errorf("namespace %s: %w", name, ErrForeign)
	}
	return ManagedMarks().Prove(there)
}

// ServicesNode returns a node selector for pods that must not compete with Vault or be affected by faults on its
// nodes. It returns nil if the cluster has no services node.
func ServicesNode(ctx context.Context, client kubernetes.Interface) (map[string]string, error) {
	services := map[string]string{RoleLabel: RoleServices}
	nodes, err := client.CoreV1().Nodes().List(ctx, metav1.ListOptions{
		LabelSelector: RoleLabel + "=" + RoleServices, Limit: 1,
	})
	if err != nil {
		return nil, fmt.Errorf("looking for a node with label %s=%s: %w", RoleLabel, RoleServices, err)
	}
	if len(nodes.Items) == 0 {
		return nil, nil
	}
	return services, nil
}

// SelectorMatches reports whether a label selector matches the labels. A nil or invalid selector matches nothing.
func SelectorMatches(selector *metav1.LabelSelector, set map[string]string) bool {
	parsed, err := metav1.LabelSelectorAsSelector(selector)
	return err == nil && parsed.Matches(labels.Set(set))
}

// SelectsNamespace evaluates a selector for a namespace. With nil labels, as for a Namespace that manifests lack, only
// its name is known.
func SelectsNamespace(selector *metav1.LabelSelector, name string, known labels.Set) (selected, isKnown bool) {
	if selector == nil {
		return true, true
	}
	parsed, err := metav1.LabelSelectorAsSelector(selector)
	if err != nil {
		return false, false
	}
	requirements, _ := parsed.Requirements()
	all := labels.Merge(known, labels.Set{corev1.LabelMetadataName: name})
	isKnown = true
	for _, requirement := range requirements {
		if known == nil && requirement.Key() != corev1.LabelMetadataName {
			isKnown = false
		} else if !requirement.Matches(all) {
			return false, true
		}
	}
	return isKnown, isKnown
}
