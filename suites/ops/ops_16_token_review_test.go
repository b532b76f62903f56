package ops

import (
	"strings"
	"testing"

	authorizationv1 "k8s.io/api/authorization/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"

	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/clients"
)

func TestReviewedElsewhere(t *testing.T) {
	own := clients.Mount{Path: "kubernetes/", Location: clients.Internal, ReviewerKnown: true}
	if why := reviewedElsewhere(own, true); why != "" {
		t.Errorf("the reviews of %s are not Vault's own: %s", own.Path, why)
	}
	withToken, silent, byClients := own, own, own
	withToken.Reviewer, silent.ReviewerKnown, byClients.NoLocalCredentials = true, false, true
	for want, c := range map[string]struct {
		mount    clients.Mount
		ownToken bool
	}{
		"https://192.0.2.7:6443": {clients.Mount{Host: "https://192.0.2.7:6443"}, true}, "uses a token_reviewer_jwt": {withToken, true},
		"does not report": {silent, true}, "each client's own token": {byClients, true}, "client's own token": {own, false},
	} {
		if why := reviewedElsewhere(c.mount, c.ownToken); !strings.Contains(why, want) {
			t.Errorf("%+v: %q, want %q", c.mount, why, want)
		}
	}
}

// The binding to system:auth-delegator names the service account of the previous release.
func TestMissingTokenReviewPermission(t *testing.T) {
	client := fake.NewClientset()
	client.PrependReactor("create", "subjectaccessreviews", func(action clienttesting.Action) (bool, runtime.Object, error) {
		review := action.(clienttesting.CreateAction).GetObject().(*authorizationv1.SubjectAccessReview)
		requested := review.Spec.ResourceAttributes
		review.Status.Allowed = review.Spec.User == "system:serviceaccount:vault:old" &&
			requested.Verb == "create" && requested.Group == "authentication.k8s.io" && requested.Resource == "tokenreviews"
		return true, review, nil
	})
	for account, want := range map[string]bool{"old": true, "new": false} {
		if got, err := mayReview(t.Context(), &target.Target{Namespace: "vault", Client: client}, account); err != nil || got != want {
			t.Errorf("account %s may review: %t (%v), want %t", account, got, err, want)
		}
	}
}

func TestOwnTokenOfAPod(t *testing.T) {
	mounts := []corev1.VolumeMount{{Name: "token", MountPath: ownTokenPath}}
	projected := corev1.VolumeSource{Projected: &corev1.ProjectedVolumeSource{Sources: []corev1.VolumeProjection{{ServiceAccountToken: &corev1.ServiceAccountTokenProjection{}}}}}
	for name, c := range map[string]struct {
		source corev1.VolumeSource
		mounts []corev1.VolumeMount
		want   bool
	}{
		"the kubelet's":  {projected, mounts, true},
		"another volume": {corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}}, mounts, false},
		"none":           {projected, nil, false},
	} {
		spec := corev1.PodSpec{
			Containers: []corev1.Container{{Name: "vault", VolumeMounts: c.mounts}},
			Volumes:    []corev1.Volume{{Name: "token", VolumeSource: c.source}},
		}
		if got := hasOwnToken(spec, "vault"); got != c.want {
			t.Errorf("%s: %t, want %t", name, got, c.want)
		}
	}
}
