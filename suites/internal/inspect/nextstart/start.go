// Package nextstart determines what a Vault pod would get if it restarted now: the current pod template, and the
// variables, files and configuration that the template refers to. A [Start] comes from Kubernetes objects only, and the
// Check methods compare it with the [Running] Vault, if there is one. The package changes nothing, and its reports
// contain no credentials.
package nextstart

import (
	"context"
	"slices"

	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// Start is the input of the next start of a Vault pod. It holds the data of Secrets, so it must not be logged or stored.
type Start struct {
	podspec.Pod
	workload workload
}

// Read reads the pod template and the objects that it refers to. An object that cannot be read is not an error.
func Read(ctx context.Context, t *target.Target) (*Start, error) {
	w, err := readWorkload(ctx, t)
	if err != nil {
		return nil, err
	}
	exists, err := NewLookup(ctx, t.Config)
	if err != nil {
		return nil, err
	}
	s := &Start{Namespace: t.Namespace, Container: t.Container, Spec: w.template.Spec, workload: w}
	s.Contents = map[podspec.Object]podspec.Content{}
	all, used := podspec.References(s.Spec, s.Namespace), s.UsedByVault()
	for _, r := range all {
		if _, done := s.Contents[r.Object]; done {
			continue
		}
		var content podspec.Content
		switch {
		case used[r.Object]:
			content = podspec.Get(ctx, t.Client, r.Object)
		case slices.ContainsFunc(all, func(other podspec.Reference) bool { return other.Object == r.Object && len(other.Items) > 0 }):
			content = podspec.Get(ctx, t.Client, r.Object)
			for key := range content.Data { // it may hold unseal keys
				clear(content.Data[key])
				content.Data[key] = nil
			}
		default:
			content.Err = exists(r.Object)
		}
		s.Contents[r.Object] = content
	}
	return s, ctx.Err()
}
