package failedrequests

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/report"
)

func TestASuccessfulBackupJobIsNeitherAPassNorAnAlarm(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		vault := healthy(t)
		vault.withoutTLS()
		vault.add(fmt.Sprintf(`{apiVersion: batch/v1, kind: CronJob, metadata: {name: backup}, status: {lastSuccessfulTime: %q},
			spec: {schedule: "@daily", jobTemplate: {spec: {template: {spec: {containers: [{name: backup, image: tools,
			command: [sh, -c, "vault operator raft snapshot save /s; aws s3 cp /s $TO; true"]}]}}}}}}`, time.Now().Format(time.RFC3339)))
		got := vault.start().mustSetUp(false).evaluate("OPS-36", injection{})
		warnings := got.TypedWarnings()
		if got.Status != report.Skipped || !got.Inapplicable || len(warnings) != 1 {
			t.Fatalf("want no result and one note:\n%s", report.Line(got))
		}
		if !warnings[0].NotTested || !strings.Contains(warnings[0].Text, "a restore was not tested: run `vaultproof drill`") {
			t.Errorf("got %+v, want a note that names the drill", warnings[0])
		}
	})
}
