package conformance

import (
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/report"
)

func TestAPassWithoutABudgetDoesNotClaimItsTitle(t *testing.T) {
	for _, c := range []struct {
		without Need
		budget  time.Duration
		want    string
	}{
		{NeedFence, 0, "  only measured whether a standby takes over"},
		{NeedFence, time.Second, "  a standby takes over (budget 1 s)"},
		{0, 0, "  a standby takes over"},
	} {
		r := &Case{Check: Check{Title: "a standby takes over", MeasuredWithout: c.without}, Budget: c.budget}
		if line := report.Line(r.result(nil, time.Second)); !strings.HasSuffix(line, c.want) {
			t.Errorf("%+v: got %q", c, line)
		}
	}
}
