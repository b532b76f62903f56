package run

import (
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
)

func TestRoutingAllowance(t *testing.T) {
	for delay, want := range map[time.Duration]time.Duration{
		0: 0, 1900 * time.Millisecond: 0, 2100 * time.Millisecond: 2 * time.Second, 9600 * time.Millisecond: 9 * time.Second, 10 * time.Second: 9 * time.Second,
	} {
		if got := routingAllowance(delay); got != want {
			t.Errorf("a delay of %s gets an allowance of %s, want %s", delay, got, want)
		}
	}
}

func TestAllowanceExtendsOnlyBuiltInBudgetsOfRoutedOutages(t *testing.T) {
	const s = time.Second
	before := Budgets{
		"graceful": {P95: 8 * s, Median: 2 * s, Election: 6 * s},
		"own":      {P95: 8 * s, Election: 6 * s},
		"label":    {P95: 7 * s, Election: 6 * s, BeforeRouting: true},
		"fixed":    {P95: s},
	}
	for fence, median := range map[bool]time.Duration{true: 2 * s, false: 11 * s} {
		traits, own := target.Traits{Fence: fence, Standalone: true}, Budgets{"own": {P95: 12 * s}}
		selected := []string{"graceful", "own", "label", "fixed"}
		usual, longer, _ := before.effective(own, traits, 0, selected)
		if len(longer) != 1 {
			t.Errorf("without an allowance, the longer budgets are %q, want the one from the file", longer)
		}
		got, longer, _ := before.effective(own, traits, 9*s, selected)
		if len(longer) > 0 {
			t.Errorf("%q are reported as longer, although they are within the allowance", longer)
		}
		want, remark := maps.Clone(usual), routingRemark(9*s, usual, got, selected)
		want["graceful"] = conformance.Budget{P95: 17 * s, Median: median, Election: 6 * s}
		if !maps.Equal(got, want) || !strings.HasSuffix(remark, "an allowance of 9s: graceful 17s instead of 8s.") {
			t.Errorf("with fence=%t, got %v and %q, want %v", fence, got, remark, want)
		}
	}
}
