package failedrequests

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

func generatedRoot(accessor string, age time.Duration) string {
	return fmt.Sprintf(`{"accessor":%q,"policies":["root"],"path":"auth/token/root","orphan":true,"creation_time":%d}`,
		accessor, time.Now().Add(-age).Unix())
}

func TestAuditDuringAKeyRotationAdvisesNoRevocation(t *testing.T) {
	for name, c := range map[string]struct {
		sidecar bool
		age     time.Duration
		want    report.Status
	}{
		"a rotation":          {true, time.Minute, report.Inconclusive},
		"a forgotten token":   {true, time.Hour, report.Failed},
		"without the sidecar": {false, time.Minute, report.Failed},
	} {
		inBubble(t, func(t *testing.T) {
			vault := healthy(t)
			if c.sidecar {
				vault.withSidecar()
				vault.keyStore = nil // an audit has a token instead
			}
			vault.data["accessor other"] = generatedRoot("other", c.age)
			got := vault.start().mustSetUp(true).evaluate("BOOT-08", injection{})
			NewWithT(t).Expect(got.Status).To(Equal(c.want), "%s: %s", name, got.Reason)
		})
	}
}

func TestAuditSearchesForASuspectedRootToken(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		g, vault := NewWithT(t), healthy(t)
		accessors, leases := []string{"own", "other"}, []string{"own"}
		for i := range 4500 {
			name := fmt.Sprint("app-", i)
			accessors, leases = append(accessors, name), append(leases, name)
			vault.data["accessor "+name] = fmt.Sprintf(`{"accessor":%q,"orphan":true}`, name)
		}
		vault.data["auth/token/accessors/"] = string(must(json.Marshal(values{"keys": accessors})))
		vault.data["sys/leases/lookup/auth/"] = string(must(json.Marshal(values{"keys": leases})))
		vault.data["accessor other"] = generatedRoot("other", day)
		got := vault.start().mustSetUp(true).evaluate("BOOT-08", injection{})
		g.Expect(got.Status).To(Equal(report.Failed), got.Reason)
		g.Expect(got.Coverage).NotTo(ContainElement(HaveField("Checked", walk.MaxTokens)), "the sample must miss the token")
	})
}
