//go:build e2e

package e2e

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/fixtures/plain"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/expect"
)

// TestPlainVaultByItsLabels discovers the Vault like any third-party one, without a token or an unseal key.
func TestPlainVaultByItsLabels(t *testing.T) {
	verify(t, []string{"--namespace", plain.Namespace},
		[]expect.Result{
			expect.Fails("ACT-03", "service-publishes-unready-pods").On("Service vault"),
			expect.Fails("ISO-01", "no-node-pool"),
			expect.Fails("ISO-02", expect.Other), // the pods share a node
			expect.Fails("ISO-03", "no-zone-spread"),
			expect.Fails("ISO-04", "unrestricted-pods-admitted"),
			expect.Fails("ISO-05", "no-network-policy"),
			expect.Fails("ISO-06", "no-network-policy"),
			expect.Fails("ISO-07", "excessive-rbac-permissions"),
			expect.Fails("ISO-08", expect.Other), // nothing limits core dumps
			expect.Fails("ISO-09", "pdb-missing"),
			expect.Fails("OPS-19", "manual-unseal"),
			expect.Fails("OPS-36", "no-backup"),
			expect.Fails("TLS-05", "plaintext-listener"),
		},
		expect.Each(func(id string) expect.Result { return expect.FailsWith(id, "TLS-05") }, "TLS-06 TLS-07 TLS-08 TLS-12"),
		// The steady state and the next start are correct, so a failure here is a false alarm.
		expect.Each(expect.Passes, "ACT-01 ACT-02 BOOT-01 ISO-11 OPS-06 OPS-09 OPS-12 OPS-17 OPS-20 OPS-21 OPS-25 OPS-26"),
		expect.Each(expect.Passes, "OPS-34 OPS-37"),
		// It has no certificate.
		expect.Each(expect.NotApplicable, "OPS-22"),
		// The cluster port uses Vault's own mutual TLS, regardless of the listener.
		expect.Each(expect.Passes, "TLS-09"),
		// These require a token or the key store. For OPS-23, only the plugin catalog shows that no plugin is in use.
		expect.Each(expect.NoResult, "BOOT-08 ISO-12 OPS-05 OPS-08 OPS-10 OPS-11 OPS-13 OPS-15 OPS-16 OPS-18 OPS-23 OPS-27"),
		expect.Each(expect.NoResult, "OPS-28 OPS-32 OPS-33 OPS-35 OPS-38"),
		// It has no sidecar, certificate, clients or ingress.
		expect.Each(expect.NoResult, "ISO-10 OPS-24 TLS-11 OPS-29 OPS-30 OPS-31 TLS-01 TLS-02 TLS-03 TLS-04"),
	)
}

// TestPlainVaultWithItsKeys supplies the location of the keys.
func TestPlainVaultWithItsKeys(t *testing.T) {
	file, err := filepath.Abs("../../../../fixtures/plain/target.yaml")
	harness.Must(t, err)
	verify(t, []string{"--target", file},
		[]expect.Result{
			expect.Fails("BOOT-07", expect.Other).Naming("plain-root-token"),
			expect.Fails("BOOT-08", "root-token"),
			expect.Fails("OPS-02", "no-audit-device").Formerly(expect.Other),
			expect.Fails("TLS-05", "plaintext-listener"),
		},
		expect.Each(expect.Passes, "BOOT-01 ISO-11 OPS-05 OPS-08 OPS-10 OPS-13 OPS-15 OPS-19 OPS-23 OPS-27"),
		expect.Each(expect.Passes, "OPS-32 OPS-35 OPS-38"),
		// It has no auth mount and no certificate.
		expect.Each(expect.NotApplicable, "ISO-12 OPS-14 OPS-16 OPS-28 OPS-33"),
	)
}

// verify runs the checks of the results, and compares them.
func verify(t *testing.T, flags []string, groups ...[]expect.Result) {
	t.Helper()
	want, artifacts := slices.Concat(groups...), harness.Reports(t, t.Name())
	flags = append(flags, "--run-checks", strings.Join(expect.Checks(want), ","))
	got := harness.Certify(t, artifacts, flags...).Run().Report(artifacts)
	if err := expect.Verify(got, want...); err != nil {
		t.Error(err)
	}
	if got.Verdict != report.NotCertified {
		t.Errorf("the verdict is %s, want %s", got.Verdict, report.NotCertified)
	}
}
