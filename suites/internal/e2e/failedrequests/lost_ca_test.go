package failedrequests

import (
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
	runner "github.com/vaultproof/vaultproof/suites/internal/run"
)

func TestAuditOfAVaultWhoseSecretLostItsCA(t *testing.T) {
	for user, edit := range map[string]func(*deployment){
		"leader_ca_cert_file":             func(*deployment) {},
		"VAULT_CACERT of container vault": func(d *deployment) { d.replace(`leader_ca_cert_file = "/vault/tls/ca.crt"`, "") },
	} {
		inBubble(t, func(t *testing.T) {
			g, vault := NewWithT(t), healthy(t)
			vault.replace("ca.crt: "+encode(certificatePEM(vault.ca))+", ", "")
			edit(vault)
			c := vault.start()
			got := c.mustSetUp(true).audit()
			g.Expect(got.Verdict).NotTo(Equal(report.Certified))
			g.Expect(got.Checks).To(ContainElement(And(HaveField("ID", "ACT-03"), HaveField("Status", report.Passed))))
			g.Expect(got.Checks).To(ContainElement(And(HaveField("ID", "OPS-23"), HaveField("Status", report.Failed),
				HaveField("Reason", ContainSubstring("/vault/tls/ca.crt, which "+user)))))

			_, err := c.setUp(false)
			g.Expect(err).To(MatchError(ContainSubstring("certificate signed by unknown authority")))
		})
	}
}

func TestAuditWithoutACADoesNotWait(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		vault := healthy(t)
		vault.replace("ca.crt: "+encode(certificatePEM(vault.ca))+", ", "")
		r := vault.start().mustSetUp(true)
		NewWithT(t).Expect(r.target.CA).To(BeEmpty())
		for _, id := range must(runner.Selected(conformance.Options{Profile: "audit"})) {
			began := time.Now() // the bubble's clock advances only while a check waits
			r.evaluate(id, injection{})
			if waited := time.Since(began); waited > 5*time.Second {
				t.Errorf("%s waited %s for pods whose certificate is rejected", id, waited)
			}
		}
	})
}
