package expiry

import (
	"crypto/x509"
	"testing"
	"time"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"

	certificates "github.com/vaultproof/vaultproof/pkg/base/issuer"
	"github.com/vaultproof/vaultproof/pkg/target/ingress"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess/assesstest"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/vaultaddr"
)

func newCA(t *testing.T, lifetime time.Duration) []byte {
	t.Helper()
	ca, err := certificates.NewCA("test", lifetime)
	if err != nil {
		t.Fatal(err)
	}
	return ca.PEM()
}

func TestCertificateThresholds(t *testing.T) {
	for name, c := range map[string]struct {
		lifetime, left   time.Duration
		ca, manual, used bool
		defect, warning  string
	}{
		"due for automatic renewal": {lifetime: 90 * day, left: 29 * day},
		"not renewed":               {lifetime: 90 * day, left: 20 * day, warning: "in 20 days"},
		"short-lived":               {lifetime: day, left: 10 * time.Hour},
		"short-lived and manual":    {lifetime: 10 * day, left: 9 * day, manual: true, warning: "in 9 days"},
		"CA":                        {lifetime: 3650 * day, left: 80 * day, ca: true, warning: "CA certificate"},
		"last days":                 {lifetime: 365 * day, left: 3 * day, warning: "in 3 days"},
		"last days and in use":      {lifetime: 365 * day, left: 3 * day, used: true, defect: "in 3 days"},
		"short-lived and in use":    {lifetime: day, left: 10 * time.Hour, used: true},
		"expired":                   {lifetime: 90 * day, left: -3 * day, warning: "3 days ago"},
		"expired and in use":        {lifetime: 90 * day, left: -3 * day, used: true, defect: "3 days ago"},
	} {
		t.Run(name, func(t *testing.T) {
			certificate := &x509.Certificate{IsCA: c.ca, NotBefore: now.Add(c.left - c.lifetime), NotAfter: now.Add(c.left)}
			assesstest.Want(t, Certificate{Certificate: certificate, Manual: c.manual, InUse: c.used}.Evaluate(now), c.defect, c.warning)
		})
	}
}

func TestIngressCertificates(t *testing.T) {
	client := fake.NewClientset(&corev1.Secret{Namespace: "vault", Name: "public", Data: map[string][]byte{"tls.crt": newCA(t, 365*day)}})
	route := ingress.Route{Object: "Ingress vault/vault", Secrets: []string{"vault/public"}}
	later := time.Now().Add(400 * day)
	assesstest.Want(t, IngressCertificates(t.Context(), client, []ingress.Route{route}, time.Now()), "", "")
	assesstest.Want(t, IngressCertificates(t.Context(), client, []ingress.Route{route}, later), "Secret vault/public (Ingress vault/vault) expired", "")
	assesstest.Want(t, IngressCertificates(t.Context(), fake.NewClientset(), []ingress.Route{route}, later), "", "cannot check")
	route.Passthrough = true
	assesstest.Want(t, IngressCertificates(t.Context(), client, []ingress.Route{route}, later), "", "")
}

func TestInjectorCertificates(t *testing.T) {
	meta := metav1.ObjectMeta{Namespace: "injector", Name: "injector", Labels: map[string]string{"app": "injector"}}
	client := fake.NewClientset(
		&admissionv1.MutatingWebhookConfiguration{Name: "cfg", Webhooks: []admissionv1.MutatingWebhook{{
			Name: "vault.hashicorp.com",
			ClientConfig: admissionv1.WebhookClientConfig{
				CABundle: append(newCA(t, day), newCA(t, 3650*day)...), Service: &admissionv1.ServiceReference{Namespace: "injector", Name: "injector"},
			},
		}}},
		&corev1.Service{ObjectMeta: meta, Spec: corev1.ServiceSpec{Selector: meta.Labels}},
		&corev1.Pod{ObjectMeta: meta, Spec: corev1.PodSpec{Containers: []corev1.Container{{Env: []corev1.EnvVar{{Name: "AGENT_INJECT_VAULT_ADDR", Value: "http://vault.prod.svc:8200"}}}}}},
	)
	prod, staging := vaultaddr.Names{Namespace: "prod", Services: []string{"vault"}}, vaultaddr.Names{Namespace: "staging", Services: []string{"vault"}}
	assesstest.Want(t, InjectorCertificates(t.Context(), client, prod, time.Now().Add(2*day)), "", "")
	assesstest.Want(t, InjectorCertificates(t.Context(), client, prod, time.Now().Add(4000*day)), "MutatingWebhookConfiguration cfg expired", "")
	assesstest.Want(t, InjectorCertificates(t.Context(), client, staging, time.Now().Add(4000*day)), "", "")
}

func FuzzCRLDates(f *testing.F) {
	f.Add([]byte("\x30\x84\xff"))
	f.Add([]byte("\x30\x82\x01\x00\x30\x7f\x17\x0d260601120000Z\x17\x0d260604120000Z"))
	f.Fuzz(func(t *testing.T, der []byte) {
		if _, _, err := crlDates(der); err == nil && len(der) < 20 {
			t.Errorf("found two dates in %q", der)
		}
	})
}
