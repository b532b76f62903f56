package ops

import (
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	authorizationv1 "k8s.io/api/authorization/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"

	"github.com/vaultproof/vaultproof/deploy"
	"github.com/vaultproof/vaultproof/deploy/deploytest"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/clients"
)

func TestReviewedElsewhere(t *testing.T) {
	own := clients.Mount{Path: "kubernetes/", Location: clients.Internal, ReviewerKnown: true}
	byKubeconfigAddress, withToken, silent, byClients := own, own, own, own
	byKubeconfigAddress.Location = clients.External
	withToken.Reviewer, silent.ReviewerKnown, byClients.NoLocalCredentials = true, false, true
	for _, c := range []struct {
		mount clients.Mount
		token reviewToken
		want  string
	}{
		{own, vaultToken, ""},
		{byKubeconfigAddress, vaultToken, ""},
		{clients.Mount{Host: "https://192.0.2.7:6443"}, vaultToken, "https://192.0.2.7:6443"},
		{withToken, vaultToken, "uses a token_reviewer_jwt"},
		{silent, vaultToken, "does not report"},
		{byClients, vaultToken, "each client's own token"},
		{own, clientToken, "each client's own token"},
		{own, placeholderToken, "no projected token"},
	} {
		why := reviewer{token: c.token}.reviewedElsewhere(c.mount)
		if !strings.Contains(why, c.want) || c.want == "" && why != "" {
			t.Errorf("%+v: %q, want %q", c.mount, why, c.want)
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
		name := types.NamespacedName{Namespace: "vault", Name: account}
		got, err := accountMay(t.Context(), &target.Target{Client: client}, name, createTokenReviews)
		if err != nil || got != want {
			t.Errorf("account %s may review: %t (%v), want %t", account, got, err, want)
		}
	}
}

func TestOwnTokenOfAPod(t *testing.T) {
	mounts := []corev1.VolumeMount{{Name: "token", MountPath: ownTokenPath}}
	projected := corev1.VolumeSource{Projected: &corev1.ProjectedVolumeSource{Sources: []corev1.VolumeProjection{{ServiceAccountToken: &corev1.ServiceAccountTokenProjection{}}}}}
	for name, c := range map[string]struct {
		source  corev1.VolumeSource
		mounts  []corev1.VolumeMount
		want    reviewToken
		lacksCA bool
	}{
		"the kubelet's":  {projected, mounts, vaultToken, false},
		"another volume": {corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}}, mounts, unknownToken, false},
		"none":           {projected, nil, clientToken, true},
	} {
		spec := corev1.PodSpec{
			Containers: []corev1.Container{{Name: "vault", VolumeMounts: c.mounts}},
			Volumes:    []corev1.Volume{{Name: "token", VolumeSource: c.source}},
		}
		got := ownReviewer(&target.Target{Container: "vault"}, spec)
		if got.token != c.want || got.lacksCA != c.lacksCA {
			t.Errorf("%s: got %+v, want token %d, and the CA missing: %t", name, got, c.want, c.lacksCA)
		}
	}
}

func TestTheStackHasNoCredentialsForAMount(t *testing.T) {
	var own reviewer
	for _, object := range deploytest.Render(t, deploy.FS, "vault/overlays/gke") {
		if set, ok := object.Object.(*appsv1.StatefulSet); ok {
			own = ownReviewer(&target.Target{Container: "vault", SidecarContainer: "bootstrap"}, set.Spec.Template.Spec)
		}
	}
	for _, c := range []struct {
		mount clients.Mount
		want  string
	}{
		{clients.Mount{}, "disable_local_ca_jwt is not set"},
		{clients.Mount{CA: "PEM"}, "disable_local_ca_jwt is not set"},
		{clients.Mount{Reviewer: true}, "kubernetes_ca_cert is not set"},
		{clients.Mount{CA: "PEM", Reviewer: true}, ""},
		{clients.Mount{CA: "PEM", NoLocalCredentials: true}, ""},
	} {
		c.mount.Host, c.mount.ReviewerKnown = "https://kubernetes.default.svc", true
		got := own.missingCredential(c.mount)
		if !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%+v: got %q, want %q", c.mount, got, c.want)
		}
	}
}
