package tenancy

import (
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/fixtures/lab/google"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/labpod"
)

// adminsFile is the file in the run's directory that holds the result of each login.
const adminsFile = "gcp-logins.json"

// The check cannot sign as Google, and making the target trust another signer would change the system under test. It
// therefore tests the auth method in a separate Vault from the target's binary, with Google's endpoints pointed at a
// mock. This does not show that Google itself signs and responds as documented.
var ten10 = conformance.Check{
	ID: "TEN-10", Area: area, Level: conformance.Must, Concurrency: conformance.OwnVault,
	Title:     "the GCP auth module admits only the listed accounts",
	Assertion: "with GCP auth as the Terraform module configures it, only the listed service accounts log in and get the admin policy; their JWTs are rejected if they have expired, are valid for too long, or were signed with a skewed clock or another key",
	Source:    "HashiCorp Vault, auth/gcp: IAM login, max_jwt_exp",
	Observe:   "runs a Vault from the target's binary and image in a separate pod, with GCP auth pointed at a mock of Google's certificate and account APIs, and logs in with JWTs from a test signer",
	Timeout:   10 * time.Minute,
	Uses:      conformance.LabImage,
	Duration:  12 * time.Second,
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskData,
		Problem: "GCP auth for administrators is too permissive",
		Impact:  "Unlisted accounts get admin access.",
		Fix:     "List the service accounts by name, and limit the lifetime of their tokens.",
	},
}

var _ = conformance.Assert(ten10, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	r.By("logging in to a Vault with GCP auth in a lab pod")
	raw := conformance.Observe(labpod.Run(ctx, r, google.Question))
	conformance.Prepare(withPrefix("saving the login results", os.WriteFile(filepath.Join(r.Dir, adminsFile), raw, 0o600)))
	var results google.Trial
	conformance.Prepare(withPrefix("decoding the login results", json.Unmarshal(raw, &results)))

	r.By("evaluating the response to each login")
	rejected := 0
	for _, l := range results.Logins {
		g.Expect(l.Status).NotTo(BeZero(), r.Inconclusive("Vault in the lab pod did not respond to the login of %s: %s", l.What, l.Reason))
		if l.Status != http.StatusOK {
			rejected++
		}
	}
	r.Measure("refused_logins_total", float64(rejected))
	acceptOnlyListedAccounts := conformance.Matcher(google.Trial.Judge)
	g.Expect(results).To(acceptOnlyListedAccounts)
	return nil
})
