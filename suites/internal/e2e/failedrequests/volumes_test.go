package failedrequests

import (
	"crypto/sha512"
	"encoding/base64"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/report"
)

// This is not one of the defects, because a run without pods/exec passes and lists the volumes as out of reach.
func TestInitOutputOnTheDataVolume(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, random := gomega.NewWithT(t), sha512.Sum512([]byte("key"))
		key := base64.StdEncoding.EncodeToString(random[:33])
		output := "Recovery Key 1: " + key + "\n"
		vault := healthy(t)
		vault.withoutTLS()
		vault.pods[1].output = map[string]string{"raft.db": fmt.Sprintf("%d /vault/data/init.txt\x00%s", len(output), output)}
		c := vault.start()
		r := c.mustSetUp(false)
		result := r.evaluate("ISO-11", injection{})
		g.Expect(result.Status).To(gomega.Equal(report.Failed), "%+v", result)
		g.Expect(result.Reason).To(gomega.ContainSubstring("`vault operator init` (file /vault/data/init.txt)"))
		g.Expect(result.Reason).NotTo(gomega.ContainSubstring(key))
		g.Expect(result.Findings).To(gomega.ConsistOf(gomega.HaveField("Cause", "keys-stored-in-file")))

		statuses := map[bool][]report.Status{} // by whether the command was forbidden
		for _, i := range c.injections(1) {
			if strings.HasPrefix(i.name, "exec in "+vault.pods[1].name) {
				denied := i.failure == forbidden
				statuses[denied] = append(statuses[denied], c.mustSetUp(false).evaluate("ISO-11", i).Status)
			}
		}
		g.Expect(statuses[true]).To(gomega.HaveEach(report.Passed))
		g.Expect(statuses[false]).To(gomega.HaveEach(report.Inconclusive))
		g.Expect(c.mustSetUp(true).evaluate("ISO-11", injection{}).Status).To(gomega.Equal(report.Passed))
	})
}
