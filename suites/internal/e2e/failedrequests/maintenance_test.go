package failedrequests

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/report"
)

func TestAuditOnlyWarnsAboutAnUnmaintainedRelease(t *testing.T) {
	for release, want := range map[string]bool{"1.21.4": true, "2.0.4": false} {
		inBubble(t, func(t *testing.T) {
			vault := healthy(t)
			for i := range vault.pods {
				vault.pods[i].public["sys/health"] = fmt.Sprintf(`{"initialized":true,"standby":%t,"version":%q,"enterprise":false}`, i > 0, release)
			}
			got := vault.start().mustSetUp(true).evaluate("OPS-22", injection{})
			warns := slices.ContainsFunc(got.Warnings, func(w string) bool { return strings.Contains(w, release+" no longer gets security fixes") })
			if got.Status != report.Passed || warns != want {
				t.Errorf("on Vault %s, OPS-22 is %s (%s) with warnings %q", release, got.Outcome(), got.Reason, got.Warnings)
			}
		})
	}
}
