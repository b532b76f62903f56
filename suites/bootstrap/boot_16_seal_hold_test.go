package bootstrap

import (
	"testing"
	"time"
)

func TestReportHold(t *testing.T) {
	const line = `{"level":"WARN","msg":"state held","reason":"sealed-held","why":"Vault is sealed and held (vaultproof run r1): remove the annotation vaultproof.dev/hold to unseal it"}` + "\n"
	if err := matchResult(line, reportHold("vault-0")); err != nil {
		t.Error(err)
	}
	for name, log := range map[string]string{
		"silent":               "",
		"annotation not named": `{"msg":"state held"}` + "\n",
		"unseals as always":    `{"msg":"state keys-stored","why":"Vault is sealed; fetching shares and unsealing it"}` + "\n",
	} {
		if matchResult(log, reportHold("vault-0")) == nil {
			t.Errorf("%s: passes", name)
		}
	}
}

func TestBeWithinReleaseBudget(t *testing.T) {
	if err := matchResult(5*time.Second, beWithinReleaseBudget("vault-0", releasedBudget)); err != nil {
		t.Error(err)
	}
	if matchResult(5100*time.Millisecond, beWithinReleaseBudget("vault-0", releasedBudget)) == nil {
		t.Error("over the budget passes")
	}
}
