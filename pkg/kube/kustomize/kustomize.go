// Package kustomize builds Kubernetes objects from manifests that are embedded in the program.
// Not intended for use outside vaultproof.
package kustomize

import (
	"fmt"
	"io/fs"
	"path"

	"sigs.k8s.io/kustomize/api/krusty"
	"sigs.k8s.io/kustomize/kyaml/filesys"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

// Build runs kustomize on a folder in an in-memory copy of tree. If top is not nil, it is first written to the folder
// as the kustomization, which can refer to the rest of tree by relative path.
func Build(tree fs.FS, folder string, top []byte) (kube.Objects, error) {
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
		return nil, fmt.Errorf("copying the embedded manifests: %w", err)
	}
	if top != nil {
		if err := memory.WriteFile(path.Join("/", folder, "kustomization.yaml"), top); err != nil {
			return nil, fmt.Errorf("writing the top-level kustomization: %w", err)
		}
	}
	resources, err := krusty.MakeKustomizer(krusty.MakeDefaultOptions()).Run(memory, path.Join("/", folder))
	if err != nil {
		return nil, fmt.Errorf("running kustomize: %w", err)
	}
	stream, err := resources.AsYaml()
	if err != nil {
		return nil, fmt.Errorf("encoding the kustomize output: %w", err)
	}
	return kube.Decode(stream)
}
