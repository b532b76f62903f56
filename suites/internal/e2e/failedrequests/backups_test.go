package failedrequests

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	runner "github.com/vaultproof/vaultproof/suites/internal/run"
)

func withoutBackup(d *deployment) { d.file.Backup.External = "" }

func TestASandboxNeedsNoBackup(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		vault := healthy(t)
		vault.withoutTLS()
		withoutBackup(vault)
		r := vault.start().mustSetUp(false)
		sandbox := conformance.Options{Substitutions: []report.Substitution{{}}}
		r.Evaluator = must(runner.NewEvaluator(t.Context(), r.target, sandbox, runner.Clients{}))
		got := r.evaluate("OPS-36", injection{})
		if !got.Inapplicable || len(got.Warnings) != 1 {
			t.Errorf("want no result and one warning:\n%s", report.Line(got))
		}
	})
}

func TestAnIncompleteSearchForBackupsIsInconclusive(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		vault := healthy(t)
		vault.withoutTLS()
		withoutBackup(vault)
		c := vault.start()
		c.user = func(p target.Permission) bool { return p.Resource != "cronjobs" }
		got := c.mustSetUp(true).evaluate("OPS-36", injection{})
		if got.Status != report.Inconclusive || len(got.Warnings) > 0 {
			t.Errorf("want an inconclusive result without a warning:\n%s", report.Line(got))
		}
	})
}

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
