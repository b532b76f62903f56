package tls

import (
	"strings"
	"testing"
	"time"

	authorizationv1 "k8s.io/api/authorization/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes/fake"
	ktesting "k8s.io/client-go/testing"

	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/target/ingress"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func keySecret(t *testing.T, namespace, name, host string) *corev1.Secret {
	_, pair := certified(t, time.Hour, host)
	return &corev1.Secret{Namespace: namespace, Name: name, Data: map[string][]byte{"tls.crt": pair.Cert, "tls.key": pair.Key}}
}

func TestNamesNoSecret(t *testing.T) {
	d, _ := routeThrough(nil)
	testutil.WantError(t, "no TLS section", namesNoSecret(d), "")
	d.Secrets = []string{"web/edge"}
	testutil.WantError(t, "a TLS section", namesNoSecret(d), "references Secret web/edge")
}

func TestNoKeyAtTheIngress(t *testing.T) {
	controller := corev1.Pod{Namespace: "edge", Name: "traefik-0", Spec: corev1.PodSpec{
		ServiceAccountName: "traefik", Containers: []corev1.Container{{Args: []string{"--default-ssl-certificate=$(POD_NAMESPACE)/star"}}}, Volumes: []corev1.Volume{{Name: "tls", Secret: &corev1.SecretVolumeSource{SecretName: "mounted"}}},
	}}
	public := keySecret(t, "edge", "mounted", publicHost)
	public.Data["tls.key"] = nil
	for name, c := range map[string]struct {
		secrets []runtime.Object
		want    string
	}{
		"nothing":                       {nil, ""},
		"mounted":                       {[]runtime.Object{keySecret(t, "edge", "mounted", publicHost)}, "pod edge/traefik-0 mounts Secret edge/mounted"},
		"shown by default":              {[]runtime.Object{keySecret(t, "edge", "star", "*.example.org")}, "pod edge/traefik-0 takes its default certificate from Secret edge/star"},
		"in the Ingress's namespace":    {[]runtime.Object{keySecret(t, "web", "edge", "*.example.org")}, "contains Secret web/edge"},
		"for another host":              {[]runtime.Object{keySecret(t, "web", "edge", "shop.example.org")}, ""},
		"a certificate without its key": {[]runtime.Object{public}, ""},
		"in Vault's namespace":          {[]runtime.Object{keySecret(t, "vault", "vault-server-tls", publicHost)}, ""},
	} {
		d, _ := routeThrough(nil)
		d.Pods = []corev1.Pod{controller}
		near, err := secretsNear(t.Context(), &target.Target{Client: fake.NewClientset(c.secrets...), Namespace: "vault"}, d)
		if err != nil {
			t.Fatal(err)
		}
		testutil.WantError(t, name, mismatch(t, near, holdNoKeyFor(d)), c.want)
	}
}

// A denied request does not discard the Secrets that were read before it.
func TestForbiddenSecretsAreReported(t *testing.T) {
	client := fake.NewClientset(keySecret(t, "edge", "mounted", publicHost))
	client.PrependReactor("list", "secrets", func(ktesting.Action) (bool, runtime.Object, error) {
		return true, nil, apierrors.NewForbidden(schema.GroupResource{Resource: "secrets"}, "", nil)
	})
	d, _ := routeThrough(nil)
	d.Pods = []corev1.Pod{{Namespace: "edge", Name: "traefik-0", Spec: corev1.PodSpec{
		Volumes: []corev1.Volume{{Secret: &corev1.SecretVolumeSource{SecretName: "mounted"}}},
	}}}
	near, err := secretsNear(t.Context(), &target.Target{Client: client, Namespace: "vault"}, d)
	if !apierrors.IsForbidden(err) {
		t.Errorf("%v, want Forbidden", err)
	}
	testutil.WantError(t, "what was read", mismatch(t, near, holdNoKeyFor(d)), "pod edge/traefik-0 mounts Secret edge/mounted")
}

// A route from the target file has no namespace, so Vault's own Secret must not be attributed to it.
func TestConfiguredRouteHasNoSecrets(t *testing.T) {
	vault := &target.Target{Client: fake.NewClientset(keySecret(t, "vault", "vault-server-tls", publicHost)), Namespace: "vault"}
	near, err := secretsNear(t.Context(), vault, ingress.Told(publicHost, "192.0.2.9"))
	if err != nil || len(near) > 0 {
		t.Errorf("got %d Secrets (%v), want none", len(near), err)
	}
}

func TestMayReadKeys(t *testing.T) {
	d, _ := routeThrough(nil)
	d.Pods = []corev1.Pod{{Namespace: "edge", Spec: corev1.PodSpec{ServiceAccountName: "traefik"}}}
	for _, allowed := range []bool{true, false} {
		client := fake.NewClientset()
		client.PrependReactor("create", "subjectaccessreviews", func(action ktesting.Action) (bool, runtime.Object, error) {
			review := action.(ktesting.CreateAction).GetObject().(*authorizationv1.SubjectAccessReview)
			if review.Spec.ResourceAttributes.Namespace != "vault" || review.Spec.ResourceAttributes.Resource != "secrets" {
				t.Errorf("asked for %+v", review.Spec.ResourceAttributes)
			}
			review.Status.Allowed = allowed
			return true, review, nil
		})
		who, err := mayReadKeys(t.Context(), &target.Target{Client: client, Namespace: "vault"}, d)
		if err != nil || allowed != strings.Contains(who, "edge:traefik") {
			t.Errorf("allowed %t: %q (%v)", allowed, who, err)
		}
	}
}
