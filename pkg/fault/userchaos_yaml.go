package fault

import (
	"encoding/json"
	"errors"
	"fmt"

	"github.com/chaos-mesh/chaos-mesh/api/v1alpha1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/kube"
)

// ParseChaos decodes the YAML of one PodChaos, NetworkChaos or StressChaos, for [NewChaos]. An unknown field is an
// error, because a misspelled selector would match more pods.
func ParseChaos(content []byte) (v1alpha1.InnerObject, error) {
	text, err := bounded.Text(content)
	if err != nil {
		return nil, err
	}
	objects, err := kube.Decode([]byte(text))
	if err != nil {
		return nil, err
	}
	if len(objects) != 1 {
		return nil, fmt.Errorf("it has %d objects: pass one, and combine several with Overlap or Sequence", len(objects))
	}
	source := objects[0]
	object := map[string]v1alpha1.InnerObject{
		"PodChaos": &v1alpha1.PodChaos{}, "NetworkChaos": &v1alpha1.NetworkChaos{}, "StressChaos": &v1alpha1.StressChaos{},
	}[source.GetKind()]
	if object == nil || source.GetAPIVersion() != v1alpha1.SchemeGroupVersion.String() {
		return nil, fmt.Errorf("kind %q of %q is not supported: use a PodChaos, NetworkChaos or StressChaos of %s",
			source.GetKind(), source.GetAPIVersion(), v1alpha1.SchemeGroupVersion)
	}
	// Only package json names a field with the wrong type, and only the converter has the path of an unknown one.
	encoded, err := source.MarshalJSON()
	if err == nil {
		err = json.Unmarshal(encoded, object)
	}
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return nil, fmt.Errorf("%s must have the type %s, not %s", wrong.Field, wrong.Type.Kind(), wrong.Value)
	}
	if err == nil {
		err = runtime.DefaultUnstructuredConverter.FromUnstructuredWithValidation(source.Object, object, true)
	}
	if err != nil {
		return nil, err
	}
	return object, nil
}
