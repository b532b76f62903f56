package lint

import (
	"testing"

	. "github.com/onsi/gomega"
)

func TestAJobThatIsOnlyNamedLikeABackup(t *testing.T) {
	job := `{apiVersion: batch/v1, kind: CronJob, metadata: {name: vault-snapshot}, spec: {schedule: "@daily", jobTemplate: {spec: ` +
		`{template: {spec: {containers: [{name: main, image: "hashicorp/vault:2.0.4", command: [sh, -c, "vault login -; vault status"]}]}}}}}}`
	result := run(t, edited(t, withObjects(job)...), Options{})
	wantMessage(t, result, Warning, "OPS-36", "CronJob vault/vault-snapshot makes no backup")
	NewWithT(t).Expect(result.Verdict).To(Equal(Passed))
}
