package fault

import (
	"context"
	"fmt"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/vaultproof/vaultproof/pkg/base/owned"
	"github.com/vaultproof/vaultproof/pkg/kube"
)

// KindExternalSecret is the journal kind of an ExternalSecret that a run creates to test the External Secrets Operator.
// Its Ref.Detail is the API version.
const KindExternalSecret = "ExternalSecret"

var _ = registerUndo(KindExternalSecret, removeExternalSecret)

// removeExternalSecret deletes the object only if it has the labels of the journal's run.
func removeExternalSecret(ctx context.Context, r *recovery, ref Ref) (bool, error) {
	object := &unstructured.Unstructured{}
	object.SetAPIVersion(ref.Detail)
	object.SetKind(KindExternalSecret)
	object.SetNamespace(ref.Namespace)
	deleted, err := kube.DeleteMarked(ctx, resourceOf(r.chaos, object), ref.Name, runMarks(r.entry.Run))
	if err != nil && !owned.IsKept(err) {
		return false, fmt.Errorf("%w: deleting %s, which writes no Secret: %w", errPostponed, ref, err)
	}
	return deleted, err
}
