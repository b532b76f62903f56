package trial

import (
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/record/history"
)

func TestNoneFailed(t *testing.T) {
	took := func(d time.Duration, outcome history.Outcome, pod string) history.Op {
		return history.Op{Kind: history.Write, Return: int64(d), Outcome: outcome, Pod: pod, Error: "what it got"}
	}
	good := took(time.Millisecond, history.OK, "vault-0")
	hung := took(2*time.Second, history.Unknown, "")
	for name, c := range map[string]struct {
		op      history.Op
		stalled bool
		want    string // failed, unsure or nothing
	}{
		"all succeed":                {good, true, ""},
		"refused":                    {took(time.Millisecond, history.Fail, "vault-0"), false, "failed"},
		"refused during a stall":     {took(time.Millisecond, history.Fail, "vault-0"), true, "failed"},
		"unreachable during a stall": {took(time.Millisecond, history.Fail, ""), true, "failed"},
		"slow error during a stall":  {took(2*time.Second, history.Unknown, "vault-0"), true, "failed"},
		"no response":                {hung, false, "failed"},
		"no response during a stall": {hung, true, "unsure"},
	} {
		err := noneFailed(&conformance.Case{}, []history.Op{good, c.op}, func(history.Op) bool { return c.stalled })
		got := map[bool]string{true: "failed", false: "unsure"}[conformance.IsFailure(err)]
		if err == nil {
			got = ""
		}
		if got != c.want || err != nil && !strings.Contains(err.Error(), "1 of 2 operations failed, want none; one (write) sent at 00:00:00.000 ended") {
			t.Errorf("%s: got %q (%v), want %q", name, got, err, c.want)
		}
	}
	// A failure that the machine cannot explain takes precedence over those that it can.
	refused := took(time.Millisecond, history.Fail, "vault-0")
	if err := noneFailed(&conformance.Case{}, []history.Op{hung, refused}, func(history.Op) bool { return true }); !conformance.IsFailure(err) {
		t.Errorf("a refused and a hung operation during a stall: %v, want a failure", err)
	}
}
