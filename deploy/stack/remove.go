package stack

import (
	"context"
	"fmt"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/pkg/base/owned"
	"github.com/vaultproof/vaultproof/pkg/kube"
)

// Remove deletes the stack's namespace, including all Vault data, and waits for the deletion to
// complete. It does not delete a namespace that Deploy did not create. If the namespace may contain
// objects of other clients, Remove deletes only the stack's objects.
//
// The unseal keys remain in the key store so that snapshots can still be restored. A new stack
// therefore needs a different Custody.Prefix; otherwise its sidecars wait for an operator to decide
// what to do with the old keys. Remove never deletes snapshots, so it refuses a stack whose own PVCs hold them.
func Remove(ctx context.Context, config *rest.Config, namespace string) error {
	client, err := kube.New(config)
	if err != nil {
		return err
	}
	object := &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": "v1", "kind": "Namespace", "metadata": map[string]any{"name": namespace},
	}}
	live, err := client.Get(ctx, object)
	if apierrors.IsNotFound(err) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("reading namespace %s: %w", namespace, err)
	}
	if err := kube.ManagedMarks().Prove(live, kube.EvenIfChanged); err != nil {
		return owned.Warn(err)
	}
	claims, err := SnapshotClaims(ctx, client.Typed(), namespace)
	if err != nil {
		return err
	}
	if len(claims) > 0 {
		return fmt.Errorf("namespace %s was not deleted, because the PVCs %s may hold Vault's snapshots: run "+
			"`vaultproof remove --context CONTEXT -n %[1]s --data --confirm %[1]s`, and add --keys to delete them too",
			namespace, strings.Join(claims, ", "))
	}
	return client.DeleteSparing(ctx, kube.Objects{object})
}
