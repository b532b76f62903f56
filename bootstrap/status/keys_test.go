package status

import "testing"

// The result must survive the re-execution that follows each check.
func TestOnlyInvalidKeysRaiseTheGauge(t *testing.T) {
	for result, want := range map[KeysResult]float64{KeysVerified: 0, KeysNotVerified: 0, KeysInvalid: 1} {
		first, next := NewBoard("vault-0"), NewBoard("vault-0")
		first.SetKeys(Keys{Result: result})
		next.Resume(first.Past())
		got, found := scrape(t, next)["vaultproof_keys_invalid"][""]
		if !found || got != want {
			t.Errorf("%s: the gauge is %v (found: %t), want %v", result, got, found, want)
		}
	}
}
