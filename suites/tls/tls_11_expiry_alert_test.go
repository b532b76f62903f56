package tls

import (
	"slices"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/deploy/monitoring"
	"github.com/vaultproof/vaultproof/pkg/base/issuer"
	"github.com/vaultproof/vaultproof/pkg/testkit/testalerts"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func TestRenewedInTime(t *testing.T) {
	for name, c := range map[string]struct {
		lifetime time.Duration
		in       time.Duration
		want     string
	}{
		"a quarter":            {90 * 24 * time.Hour, time.Hour, ""},
		"overdue":              {90 * 24 * time.Hour, 84 * 24 * time.Hour, "renewal is overdue"},
		"expired":              {90 * 24 * time.Hour, 91 * 24 * time.Hour, "renewal is overdue"},
		"short-lived":          {24 * time.Hour, time.Hour, ""},
		"short-lived, overdue": {24 * time.Hour, 20 * time.Hour, "renewal is overdue"},
	} {
		_, pair := certified(t, c.lifetime, "vault")
		leaf, err := issuer.Leaf(pair.Cert)
		if err != nil {
			t.Fatal(err)
		}
		testutil.WantError(t, name, mismatch(t, leaf, beRenewedInTime("vault-0", time.Now().Add(c.in))), c.want)
	}
}

func TestTheShippedAlertUsesTheMetric(t *testing.T) {
	text, err := monitoring.Rules()
	testutil.Must(t, err)
	used := testalerts.Parse(t, text).Only("VaultCertificateExpiring").Metrics()
	if !slices.Equal(used, []string{lifetimeMetric}) {
		t.Errorf("the alert uses %v, want %s", used, lifetimeMetric)
	}
}

func TestTheMetricIsOfThisCertificate(t *testing.T) {
	_, pair := certified(t, 1000*time.Second, "vault")
	leaf, err := issuer.Leaf(pair.Cert)
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct{ metrics, want string }{
		"it is":           {"# HELP x\nvaultproof_certificate_ttl_seconds 990.5\n", ""},
		"with labels":     {"vaultproof_certificate_ttl_seconds{pod=\"vault-0\"} 1000\n", ""},
		"another one's":   {"vaultproof_certificate_ttl_seconds 7776000\n", "is not monitoring this certificate"},
		"not there":       {"vaultproof_certificate_ttl_seconds_total 1000\nup 1\n", "can never fire"},
		"not a number":    {"vaultproof_certificate_ttl_seconds x\n", "can never fire"},
		"nothing exports": {"", "can never fire"},
	} {
		testutil.WantError(t, name, mismatch(t, c.metrics, reportLifetime("vault-0", leaf, time.Now())), c.want)
	}
}
