package setup

import (
	"os"
	"testing"

	. "github.com/onsi/gomega"
)

// Each file has the bindings that `setup JOB -n vault --user alice@example.com` of release fa104aa0 printed. Their
// names end with -for-JOB-HASH.
func TestReleasedBindingsAreRevoked(t *testing.T) {
	for _, job := range []Job{Failover, Gate} {
		applied, err := os.ReadFile("testdata/fa104aa0/" + string(job) + ".yaml")
		bindings := decode(t, string(applied), err)
		NewWithT(t).Expect(bindings).NotTo(BeEmpty())
		text, err := job.Revocation(t.Context(), clusterOf(t, bindings), Options{Namespace: "vault", User: "alice@example.com"})
		NewWithT(t).Expect(names(decode(t, text, err))).To(ConsistOf(names(bindings)))
	}
}
