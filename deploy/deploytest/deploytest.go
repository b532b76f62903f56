// Package deploytest renders the manifests for tests, as a user would.
// Not intended for use outside vaultproof.
package deploytest

import (
	"io/fs"
	"testing"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/kustomize"
)

// Object is a typed object rendered by kustomize.
type Object struct {
	Kind, Namespace, Name string
	runtime.Object
}

// Render runs kustomize on a directory of tree. It fails the test if an object has unknown fields or lacks the
// managed-by label.
func Render(t testing.TB, tree fs.FS, folder string) []Object {
	t.Helper()
	objects, err := kustomize.Build(tree, folder, nil)
	if err != nil {
		t.Fatalf("rendering %s: %v", folder, err)
	}
	var all []Object
	for _, r := range objects {
		into, err := scheme.Scheme.New(r.GroupVersionKind())
		if err == nil {
			err = runtime.DefaultUnstructuredConverter.FromUnstructuredWithValidation(r.Object, into, true)
		}
		if err != nil {
			t.Errorf("%s: %s %s: %v", folder, r.GetKind(), r.GetName(), err)
		}
		if !kube.Managed(r) {
			t.Errorf("%s: %s %s lacks the managed-by label, so it could not be removed", folder, r.GetKind(), r.GetName())
		}
		all = append(all, Object{Kind: r.GetKind(), Namespace: r.GetNamespace(), Name: r.GetName(), Object: into})
	}
	return all
}
