package isolation

import (
	"slices"
	"testing"

	authorizationv1 "k8s.io/api/authorization/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes/fake"
	kubetesting "k8s.io/client-go/testing"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// A rule with resourceNames matches only a review that names one of them.
func TestPermissionOnOneSecretIsDetected(t *testing.T) {
	client := fake.NewClientset()
	for _, name := range []string{"vault-unseal-keys", "vault-tls", "ca", "license", "settings", "other"} {
		if err := client.Tracker().Add(&corev1.Secret{Namespace: "vault", Name: name}); err != nil {
			t.Fatal(err)
		}
	}
	named := []string{"vault-unseal-keys", "vault-tls", "ca", "license", "settings"} // the rule's resourceNames
	client.PrependReactor("create", "subjectaccessreviews", func(action kubetesting.Action) (bool, runtime.Object, error) {
		review := action.(kubetesting.CreateAction).GetObject().(*authorizationv1.SubjectAccessReview)
		requested := review.Spec.ResourceAttributes
		review.Status.Allowed = requested.Namespace == "vault" && requested.Resource == "secrets" && requested.Verb == "get" && slices.Contains(named, requested.Name)
		return true, review, nil
	})
	vault := &target.Target{Namespace: "vault", Client: client}
	spec := corev1.PodSpec{
		Volumes: []corev1.Volume{
			{Secret: &corev1.SecretVolumeSource{SecretName: "vault-tls"}},
			{Projected: &corev1.ProjectedVolumeSource{Sources: []corev1.VolumeProjection{
				{Secret: &corev1.SecretProjection{Name: "ca"}},
			}}},
		},
		Containers: []corev1.Container{{
			Env: []corev1.EnvVar{{ValueFrom: &corev1.EnvVarSource{SecretKeyRef: &corev1.SecretKeySelector{
				Name: "license",
			}}}},
			EnvFrom: []corev1.EnvFromSource{{SecretRef: &corev1.SecretEnvSource{Name: "settings"}}},
		}},
	}
	general, err := reviewAll(t.Context(), vault, "vault", accessRequests("vault", target.ActiveLabel, nil))
	if err != nil {
		t.Fatal(err)
	}
	expectError(t, "questions without a name", checkPermissions("vault/vault", general))
	single, err := reviewSecrets(t.Context(), &conformance.Case{Target: vault}, "vault", spec, general)
	if err != nil || len(single) != 2 {
		t.Fatalf("answers %+v (%v), want two: the pod has the other Secrets anyway", single, err)
	}
	expectError(t, "questions by name", checkPermissions("vault/vault", single), "can get secrets vault-unseal-keys in vault")

	all := []accessReview{{Namespace: "vault", Verb: "get", Resource: "secrets", allowed: true}}
	if single, err := reviewSecrets(t.Context(), &conformance.Case{Target: vault}, "vault", spec, all); err != nil || len(single) > 0 {
		t.Errorf("an account that may read all is asked about %+v (%v)", single, err)
	}
	client.PrependReactor("list", "secrets", func(kubetesting.Action) (bool, runtime.Object, error) {
		return true, nil, apierrors.NewForbidden(schema.GroupResource{Resource: "secrets"}, "", nil)
	})
	if _, err := reviewSecrets(t.Context(), &conformance.Case{Target: vault}, "vault", spec, general); !apierrors.IsForbidden(err) {
		t.Errorf("Secrets that may not be listed: %v", err)
	}
}
