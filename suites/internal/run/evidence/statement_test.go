package evidence

import (
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func TestTheStatementHasTheScopeOfTheVerdict(t *testing.T) {
	statement, err := Statement(&report.Report{
		Verdict: report.Certified, Profile: "smoke", Target: report.Target{Images: map[string]string{"vault": someDigest}},
		Promises: []report.Promise{{Name: report.Routing, Status: report.NotVerified}, {Name: report.Custody, Status: report.Held}},
	})
	testutil.Must(t, err)
	claim, err := claimOf(statement)
	testutil.Must(t, err)
	var out strings.Builder
	testutil.Must(t, claim.Print(&out))
	if want := "1 of 2 promises verified; profile smoke injected no fault"; !strings.Contains(out.String(), want) {
		t.Errorf("the claim lacks %q:\n%s", want, &out)
	}
}
