package kube

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
)

// testOwnerAnnotation names the user and the machine whose Go test created a namespace. The label of managed namespaces
// is not enough to delete one, because `vaultproof deploy` sets it too.
const testOwnerAnnotation = "vaultproof.dev/test-owner"

// ClaimNamespace creates a namespace that a Go test will delete with all its contents, or returns the one that an earlier
// test of this user left. For any other existing namespace, it returns ErrForeign. If an operator has changed the
// namespace since, it returns an [owned.Kept].
func ClaimNamespace(ctx context.Context, client kubernetes.Interface, name string) (*corev1.Namespace, error) {
	owner, err := TestOwner()
	if err != nil {
		return nil, err
	}
	user, _, _ := strings.Cut(owner, "/")
	if err := ensureNamespace(ctx, client, name, map[string]string{testOwnerAnnotation: owner}); err != nil {
		return nil, err
	}
	found, err := client.CoreV1().Namespaces().Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return nil, fmt.Errorf("checking the owner of namespace %s: %w", name, err)
	}
	switch found.Annotations[testOwnerAnnotation] {
	case owner, user: // earlier releases recorded only the user
		if reason := changedByOperator(found); reason != "" {
			return nil, Kept(found, reason)
		}
		return found, nil
	}
	return nil, ErrForeign
}

// ReleaseNamespace removes the mark of [ClaimNamespace], if there is one, so that no test deletes the namespace.
func ReleaseNamespace(ctx context.Context, client kubernetes.Interface, name string) error {
	live, err := client.CoreV1().Namespaces().Get(ctx, name, metav1.GetOptions{})
	if err != nil || live.Annotations[testOwnerAnnotation] == "" {
		return ignoreGone(err)
	}
	patch := fmt.Appendf(nil, `{"metadata":{"annotations":{%q:null}}}`, testOwnerAnnotation)
	_, err = client.CoreV1().Namespaces().Patch(ctx, name, types.MergePatchType, patch, metav1.PatchOptions{FieldManager: FieldManager})
	return err
}

// VerifyNamespace returns an [owned.Kept] if another client has recreated a namespace that the caller created.
func VerifyNamespace(ctx context.Context, client kubernetes.Interface, created *corev1.Namespace) error {
	live, err := client.CoreV1().Namespaces().Get(ctx, created.Name, metav1.GetOptions{})
	if err != nil {
		return ignoreGone(err)
	}
	if reason := (deletion{evenIfChanged: true}).obstacle(created, live); reason != "" {
		return Kept(live, reason)
	}
	return nil
}

// TestOwner identifies the Go tests that wait for each other, because they share the locks in a cache directory.
func TestOwner() (string, error) {
	machine, hostErr := os.Hostname()
	cache, cacheErr := os.UserCacheDir()
	if err := errors.Join(hostErr, cacheErr); err != nil {
		return "", fmt.Errorf("identifying this test's owner: %w", err)
	}
	return fmt.Sprintf("%d@%s/%.4x", os.Getuid(), machine, sha256.Sum256([]byte(cache))), nil
}
