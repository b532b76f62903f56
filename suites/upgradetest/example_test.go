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
