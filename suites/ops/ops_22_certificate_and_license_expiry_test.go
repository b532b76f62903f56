package ops

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/base/issuer"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess/assesstest"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
)

func TestOverdueCertificates(t *testing.T) {
	now := time.Date(2026, 6, 1, 12, 0, 0, 0, time.UTC)
	const day = 24 * time.Hour
	for name, c := range map[string]struct {
		lifetime, left time.Duration
		overdue        bool
	}{
		"fresh": {90 * day, 80 * day, false}, "renewed at two thirds": {90 * day, 30 * day, false}, "of a day": {day, 3 * time.Hour, false},
		"forgotten": {365 * day, 6 * day, true}, "of a day, forgotten": {day, time.Hour, true}, "over": {90 * day, -day, true},
	} {
		cert := &x509.Certificate{Subject: pkix.Name{CommonName: "vault"}, NotBefore: now.Add(c.left - c.lifetime), NotAfter: now.Add(c.left)}
		if err := renewed(cert, now); (err != nil) != c.overdue {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestLicenseExpiry(t *testing.T) {
	now := time.Date(2026, 6, 1, 12, 0, 0, 0, time.UTC)
	status := &api.Secret{Data: map[string]any{"autoloaded": map[string]any{"expiration_time": "2026-06-20T00:00:00Z"}}}
	ends, err := parseLicenseExpiry(status)
	if err != nil {
		t.Fatal(err)
	}
	if err := license(ends, now).Err(); err == nil || !strings.Contains(err.Error(), "2026-06-20") {
		t.Errorf("%v, want the day", err)
	}
	for _, fine := range []time.Time{{}, now.AddDate(0, 2, 0)} {
		if err := license(fine, now).Err(); err != nil {
			t.Errorf("%v: %v", fine, err)
		}
	}
	for _, bad := range []*api.Secret{nil, {}} {
		if _, err := parseLicenseExpiry(bad); err == nil {
			t.Errorf("%+v was accepted", bad)
		}
	}
}

func TestServedCertificatesWarnBeforeTheyFail(t *testing.T) {
	ca, err := issuer.NewCA("root", 400*assess.Day)
	if err != nil {
		t.Fatal(err)
	}
	retired, err := issuer.NewCA("retired", time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	pair, err := ca.Server("vault", []string{"vault"}, 365*assess.Day)
	if err != nil {
		t.Fatal(err)
	}
	leaf, trusted := issuer.Certificates(pair.Cert)[:1], issuer.Certificates(append(retired.PEM(), ca.PEM()...))
	in := func(days int) assess.Result {
		return servedCertificates([]servedChain{{"vault-0", leaf}, {"vault-1", leaf}}, trusted, nil, time.Now().AddDate(0, 0, days))
	}
	if rows := in(0).Rows; len(rows) != 2 || rows[0].Name != "pod vault-0, vault-1" {
		t.Errorf("got %+v, want one row for the certificate and one for its CA", rows)
	}
	assesstest.Want(t, in(300), "", "")
	assesstest.Want(t, in(320), "", "Vault's CA bundle expires")
	assesstest.Want(t, in(340), "", "pod vault-0, vault-1 expires")
	assesstest.Want(t, in(360), "overdue for renewal", "CA bundle")
}

func TestLicenseWarnsBeforeItFails(t *testing.T) {
	now := time.Now()
	assesstest.Want(t, license(now.AddDate(0, 0, 100), now), "", "")
	assesstest.Want(t, license(now.AddDate(0, 0, 60), now), "", "in 60 days")
	assesstest.Want(t, license(now.AddDate(0, 0, 20), now), "fails to start", "")
}

func TestRenewedClientCertificate(t *testing.T) {
	now := time.Now()
	c := nextstart.ClientCertificate{Certificate: &x509.Certificate{NotBefore: now.Add(-10 * assess.Day), NotAfter: now.Add(80 * assess.Day)}, User: "tls_client_cert"}
	startedAgo := func(d time.Duration) []corev1.Pod {
		running := corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: metav1.NewTime(now.Add(-d))}}
		return []corev1.Pod{{Name: "vault-0", Status: corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{{Name: "vault", State: running}}}}}
	}
	assesstest.Want(t, clientCertificate(c, startedAgo(assess.Day), "vault", now), "", "")
	assesstest.Want(t, clientCertificate(c, startedAgo(70*assess.Day), "vault", now), "", "(in 20 days)")
	assesstest.Want(t, clientCertificate(c, startedAgo(assess.Day), "vault", now.Add(78*assess.Day)), "tls_client_cert", "")
	c.Changed = now
	assesstest.Want(t, clientCertificate(c, startedAgo(assess.Day), "vault", now), "", "renewed after Vault started in vault-0")
}

func TestOtherMountedCertificatesOnlyWarn(t *testing.T) {
	ca, err := issuer.NewCA("transit", 365*assess.Day)
	if err != nil {
		t.Fatal(err)
	}
	start := &nextstart.Start{Namespace: "vault", Container: "vault", Spec: corev1.PodSpec{
		Containers: []corev1.Container{{Name: "vault", VolumeMounts: []corev1.VolumeMount{{Name: "ca", MountPath: "/seal"}}}},
		Volumes:    []corev1.Volume{{Name: "ca", Secret: &corev1.SecretVolumeSource{SecretName: "seal"}}},
	}}
	start.Contents = map[podspec.Object]podspec.Content{
		{Kind: podspec.Secret, Namespace: "vault", Name: "seal"}: {Data: map[string][]byte{"ca.crt": ca.PEM()}},
	}
	assesstest.Want(t, otherCertificates(start, nil, time.Now()), "", "")
	late := time.Now().AddDate(0, 0, 362)
	result := otherCertificates(start, nil, late)
	assesstest.Want(t, result, "", "Secret vault/seal, key ca.crt expires")
	assesstest.Want(t, otherCertificates(start, result.Rows, late), "", "")
}
