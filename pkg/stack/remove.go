package stack

import (
	"context"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/owned"
)

// Remove deletes the stack's namespace, including all Vault data, and waits for the deletion to
// complete. It does not delete a namespace that Deploy did not create. If the namespace may contain
// objects of other clients, Remove deletes only the stack's objects.
//
// The unseal keys remain in the key store so that snapshots can still be restored. A new stack
// therefore needs a different Custody.Prefix; otherwise its sidecars wait for an operator to decide
// what to do with the old keys.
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
	return client.DeleteSparing(ctx, kube.Objects{object})
}
