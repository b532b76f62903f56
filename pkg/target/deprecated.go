package target

import (
	"context"
	"net/http"

	corev1 "k8s.io/api/core/v1"
)

// SealLook is the former name of SealObservation.
//
// Deprecated: use [SealObservation].
type SealLook = SealObservation

// Elsewhere is the former name of RedirectError.
//
// Deprecated: use [RedirectError].
type Elsewhere = RedirectError

// OwnWord is the former name of NoRedirects.
//
// Deprecated: use [NoRedirects].
func OwnWord(transport http.RoundTripper) http.RoundTripper {
	return NoRedirects(transport)
}

// Whole is the former name of Healthy.
//
// Deprecated: use [Target.Healthy].
func (t *Target) Whole(states []PodState) error {
	return t.Healthy(states)
}

// AwaitWhole is the former name of WaitHealthy.
//
// Deprecated: use [Target.WaitHealthy].
func (t *Target) AwaitWhole(ctx context.Context) ([]PodState, error) {
	return t.WaitHealthy(ctx)
}

// DataEnds is the former name of DataLossReason.
//
// Deprecated: use [Target.DataLossReason].
func (t *Target) DataEnds(ctx context.Context, traits Traits, pods []corev1.Pod) (why string, err error) {
	return t.DataLossReason(ctx, traits, pods)
}
