package nextstart

import (
	"context"
	"errors"

	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
)

// CheckImage verifies that a restart or a failover keeps Vault's image.
func (s *Start) CheckImage(ctx context.Context, client kubernetes.Interface, live *Running) Report {
	var r Report
	err := podspec.CheckReplacement(ctx, client, s.Container, live.podObjects()...)
	change, pending := errors.AsType[*podspec.PendingChange](err)
	switch {
	case err == nil, errors.Is(err, podspec.ErrWaitsForStandby): // OPS-12 reports that
	case !pending:
		r.skip(Image, "the image", podspec.RequestError{Text: err.Error(), Cause: err})
	case change.Kind == podspec.OtherImage:
		r.failFor(imageChanged, Image, "", "%v", change)
	case change.Kind == podspec.FloatingTag:
		r.Warn("%v", change)
	} // CheckConfig compares the seal and the storage with more evidence
	return r
}
