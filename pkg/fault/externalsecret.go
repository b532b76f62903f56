package fault

import (
	"context"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	ctrl "sigs.k8s.io/controller-runtime/pkg/client"
)

// KindExternalSecret is the journal kind of an ExternalSecret that a run creates to test the External Secrets Operator.
// Its Ref.Detail is the API version.
const KindExternalSecret = "ExternalSecret"

var _ = registerUndo(KindExternalSecret, removeExternalSecret)

// removeExternalSecret deletes the object only if it has vaultproof's label.
func removeExternalSecret(ctx context.Context, r *recovery, ref Ref) (bool, error) {
	object := &unstructured.Unstructured{}
	object.SetAPIVersion(ref.Detail)
	object.SetKind(KindExternalSecret)
	err := r.chaos.Get(ctx, ctrl.ObjectKey{Namespace: ref.Namespace, Name: ref.Name}, object)
	if err == nil && object.GetLabels()[managedBy] != managedByValue {
		return false, nil
	}
	if err == nil {
		err = r.chaos.Delete(ctx, object)
	}
	switch {
	case apierrors.IsNotFound(err), meta.IsNoMatchError(err):
		return false, nil
	case err != nil:
		return false, fmt.Errorf("%w: deleting %s, which writes no Secret: %w", errPostponed, ref, err)
	}
	return true, nil
}
