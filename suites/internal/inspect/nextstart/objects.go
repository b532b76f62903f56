package nextstart

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/metadata"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
)

// Required returns the objects without which a pod does not start or is not unsealed. It omits those whose name is
// known only at startup.
func Required(spec corev1.PodSpec, namespace string) []podspec.Object {
	var required []podspec.Object
	for _, r := range podspec.References(spec, namespace) {
		if !r.Optional && !r.HasVariable() && !slices.Contains(required, r.Object) {
			required = append(required, r.Object)
		}
	}
	return required
}

// Lookup returns nil if an object exists, and otherwise the error of the API server.
type Lookup func(podspec.Object) error

// NewLookup returns a Lookup that requests only metadata.
func NewLookup(ctx context.Context, config *rest.Config) (Lookup, error) {
	client, err := metadata.NewForConfig(config)
	if err != nil {
		return nil, fmt.Errorf("creating a metadata client: %w", err)
	}
	return func(o podspec.Object) error {
		resource := corev1.SchemeGroupVersion.WithResource(strings.ToLower(string(o.Kind)) + "s")
		_, err := client.Resource(resource).Namespace(o.Namespace).Get(ctx, o.Name, metav1.GetOptions{})
		return err
	}, nil
}

// Missing names the objects that do not exist. Its error has the lookups that failed.
func Missing(objects []podspec.Object, lookup Lookup) (missing []string, _ error) {
	var errs []error
	for _, o := range objects {
		switch err := lookup(o); {
		case err == nil:
		case apierrors.IsNotFound(err):
			missing = append(missing, o.String())
		default:
			errs = append(errs, fmt.Errorf("looking for %s: %w", o, err))
		}
	}
	return missing, errors.Join(errs...)
}

// checkObjects reports the required objects and keys that are missing.
func (s *Start) checkObjects(r *Report) {
	for _, ref := range podspec.References(s.Spec, s.Namespace) {
		content := s.Contents[ref.Object]
		switch {
		case ref.Optional:
		case ref.HasVariable():
			r.skip(RequiredObjects, "the Secret with the unseal keys", errors.New("its name or namespace is filled in at startup"))
		case content.Missing():
			r.failWith("object-missing/"+ref.Name, string(ref.Kind), RequiredObjects, ref.String(), "does not exist, but the pod template requires it")
		case content.Err != nil && content.Keys == nil:
			r.skip(RequiredObjects, "required Secrets and ConfigMaps", podspec.Unreadable(ref.Object, content.Err))
		default:
			for _, item := range ref.Items {
				if _, has := content.Data[item.Key]; !has && !content.MayHave(item.Key) {
					r.failWith("key-missing/"+ref.Name+"/"+item.Key, string(ref.Kind), RequiredObjects, ref.String(), "has no key %q, but the pod template requires it", item.Key)
				}
			}
		}
	}
}
