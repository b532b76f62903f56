package vaulttest

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/onsi/gomega/gcustom"
	"github.com/onsi/gomega/types"

	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

// Result is the effect of one fault.
type Result struct {
	// Fault describes it, such as "process-kill of vault-0".
	Fault string
	// App is the sum of your application's outages. Vault is that of the prober, a client in a pod that reconnects at
	// once. Length returns the time, and LowerBound whether the client failed to recover during the fault.
	App, Vault probe.Window
	// Calls counts the calls of your function since the injection, and Errors the failed ones by their message.
	Calls  int
	Errors map[string]int
}

// String shows both outages, and the application's most frequent error.
func (r Result) String() string {
	text := fmt.Sprintf("%s: the application was out for %s, and Vault for %s", r.Fault, length(r.App), length(r.Vault))
	failed, usual := 0, ""
	for _, message := range slices.Sorted(maps.Keys(r.Errors)) {
		if failed += r.Errors[message]; r.Errors[message] > r.Errors[usual] {
			usual = message
		}
	}
	if failed > 0 {
		text += fmt.Sprintf("; %d of %d calls failed, most often with: %s", failed, r.Calls, usual)
	}
	return text
}

func length(w probe.Window) string {
	if w.LowerBound() {
		return fmt.Sprintf("at least %s, without recovering", trial.Round(w.Length()))
	}
	return trial.Round(w.Length()).String()
}

// RecoverWithin matches a [Result] if the application recovered during the fault, and was out for at most limit.
func RecoverWithin(limit time.Duration) types.GomegaMatcher {
	return recovery(fmt.Sprintf("within %s", limit), func(Result) time.Duration { return limit })
}

// RecoverWithVault matches a [Result] if the application recovered during the fault, and was out for at most margin
// longer than Vault. Unlike [RecoverWithin], it does not depend on the speed of the cluster.
func RecoverWithVault(margin time.Duration) types.GomegaMatcher {
	return recovery(fmt.Sprintf("within %s of Vault", margin), func(r Result) time.Duration { return r.Vault.Length() + margin })
}

func recovery(when string, limit func(Result) time.Duration) types.GomegaMatcher {
	return gcustom.MakeMatcher(func(r Result) (bool, error) {
		return r.Calls > 0 && !r.App.LowerBound() && r.App.Length() <= limit(r), nil
	}).WithTemplate("Expected the application {{.To}} recover {{.Data}}\n{{.Actual}}", when)
}
