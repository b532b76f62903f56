package run

import (
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/target"
)

func TestBudgetsIncludeTheReadinessProbe(t *testing.T) {
	budgets := Budgets{"RES-02": {P95: 7 * time.Second, Election: 6 * time.Second}, "OPS-01": {P95: time.Second}}
	for delay, want := range map[time.Duration]time.Duration{0: 7 * time.Second, 2 * time.Second: 9 * time.Second, time.Minute: 17 * time.Second} {
		traits := target.Traits{PerformanceMultiplier: 1, ReadinessDelay: delay}
		got, remark := budgets.forVault(traits, []string{"RES-02", "OPS-01"})
		if got["RES-02"].P95 != want {
			t.Errorf("with a delay of %s, the budget is %s, want %s", delay, got["RES-02"].P95, want)
		}
		if got["OPS-01"] != budgets["OPS-01"] {
			t.Errorf("with a delay of %s, a budget without a failover is %s", delay, got["OPS-01"].P95)
		}
		if strings.Contains(remark, "readiness probe") != (delay > 0) {
			t.Errorf("with a delay of %s, the remark is %q", delay, remark)
		}
	}
}
