// Package deploytest renders the manifests for tests, as a user would.
// Not intended for use outside vaultproof.
package deploytest

import (
	"io/fs"
	"path"
	"testing"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/kustomize/api/krusty"
	"sigs.k8s.io/kustomize/kyaml/filesys"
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
	memory := filesys.MakeFsInMemory()
	err := fs.WalkDir(tree, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := fs.ReadFile(tree, name)
		if err != nil {
			return err
		}
		return memory.WriteFile(path.Join("/", name), content)
	})
	if err != nil {
		t.Fatal(err)
	}
	resources, err := krusty.MakeKustomizer(krusty.MakeDefaultOptions()).Run(memory, path.Join("/", folder))
	if err != nil {
		t.Fatalf("rendering %s: %v", folder, err)
	}
	var all []Object
	for _, r := range resources.Resources() {
		content, err := r.Map()
		if err != nil {
			t.Fatal(err)
		}
		into, err := scheme.Scheme.New(schema.GroupVersionKind{Group: r.GetGvk().Group, Version: r.GetGvk().Version, Kind: r.GetKind()})
		if err == nil {
			err = runtime.DefaultUnstructuredConverter.FromUnstructuredWithValidation(content, into, true)
		}
		if err != nil {
			t.Errorf("%s: %s %s: %v", folder, r.GetKind(), r.GetName(), err)
		}
		if r.GetLabels()["app.kubernetes.io/managed-by"] != "vaultproof" {
			t.Errorf("%s: %s %s lacks the managed-by label, so it could not be removed", folder, r.GetKind(), r.GetName())
		}
		all = append(all, Object{Kind: r.GetKind(), Namespace: r.GetNamespace(), Name: r.GetName(), Object: into})
	}
	return all
}
