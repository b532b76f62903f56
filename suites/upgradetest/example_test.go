package upgradetest_test

import (
	"testing"

	"github.com/vaultproof/vaultproof/suites/upgradetest"
)

func ExampleRun() {
	// In your package, this is func TestVaultUpgrade.
	_ = func(t *testing.T) {
		answer := upgradetest.Run(t, upgradetest.Options{To: "2.0.4", Context: "staging", TargetFile: "target.yaml", TokenFromEnv: true})
		if answer == upgradetest.Go {
			t.Log("the new image can be merged")
		}
	}
}

func ExampleDrill() {
	// In your package, this is func TestVaultRecovery.
	_ = func(t *testing.T) {
		r := upgradetest.Drill(t, upgradetest.DrillOptions{Backup: "s3://backups/vault", Context: "staging", KeysFile: "unseal.keys"})
		if r.Drill.RecoveryMS > 60_000 {
			t.Errorf("the recovery takes %.0f ms", r.Drill.RecoveryMS)
		}
	}
}
