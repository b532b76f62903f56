package routing

import (
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

func TestRepaired(t *testing.T) {
	tampered := func(events ...timeline.Event) trial.Result {
		return trial.Result{Target: "vault-1", At: sec(0), Undone: sec(7), End: sec(20), Events: append([]timeline.Event{label("vault-1", "false", -9)}, events...)}
	}
	for name, c := range map[string]struct {
		res  trial.Result
		want string
	}{
		"in time":          {tampered(label("vault-1", "true", 0.1), label("vault-1", "false", 2)), ""},
		"too quick to see": {tampered(), ""},
		"never":            {tampered(label("vault-1", "true", 0.1)), "standby vault-1 is still labeled vault-active=true at 12:00:05.000, 5s after"},
		"by us, at last":   {tampered(label("vault-1", "true", 0.1), label("vault-1", "false", 7.1)), "is still labeled vault-active=true"},
		"set again":        {tampered(label("vault-1", "true", 0.1), label("vault-1", "false", 1), label("vault-1", "true", 6)), "=true at 12:00:06.000"},
	} {
		err := mismatch(t, c.res, revertLabel(5*time.Second))
		testutil.WantError(t, name, err, c.want)
	}
}

func TestNoOperationMayFailDuringTheRepair(t *testing.T) {
	if err := mismatch(t, probe.Availability{Total: 300, OK: 300}, haveNoFailedOperation("vault-1")); err != nil {
		t.Error(err)
	}
	// The example is the most frequent error, and the first in alphabetical order if several are.
	counts := map[string]int{"EOF": 1, "HTTP 500": 2, "HTTP 503": 2}
	err := mismatch(t, probe.Availability{Total: 300, OK: 295, Errors: counts}, haveNoFailedOperation("vault-1"))
	if err == nil || !strings.Contains(err.Error(), "5 of 300 operations failed while standby vault-1 was labeled active, for example: HTTP 500") {
		t.Errorf("failures: %v", err)
	}
	err = mismatch(t, probe.Availability{Total: 300, OK: 298}, haveNoFailedOperation("vault-1"))
	if err == nil || !strings.Contains(err.Error(), "2 of 300 operations failed while standby vault-1 was labeled active; want none") {
		t.Errorf("failures without a message: %v", err)
	}
}
