package resilience

import (
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/record/history"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

var fullDisk = trial.Result{
	Active: "vault-0", At: time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC), Undone: time.Date(2026, 5, 1, 12, 0, 30, 0, time.UTC),
	Phases: report.Phases{Elected: new(5000.0)},
}

func TestFailedClosed(t *testing.T) {
	full := fullDisk.At.Add(time.Second)
	op := func(kind history.Kind, pod string, after time.Duration, outcome history.Outcome) history.Op {
		return history.Op{Kind: kind, Pod: pod, Call: full.Add(after).UnixNano(), Return: full.Add(after + time.Millisecond).UnixNano(), Outcome: outcome}
	}
	r, refused := &conformance.Case{}, op(history.Write, "vault-0", time.Second, history.Fail)
	for name, c := range map[string]struct {
		op   history.Op
		want string
	}{
		"before it":       {op(history.Write, "vault-0", -time.Millisecond, history.OK), ""},
		"refused":         {op(history.Write, "vault-0", time.Second, history.Fail), ""},
		"by another one":  {op(history.Write, "vault-1", time.Second, history.OK), ""},
		"a read":          {op(history.Read, "vault-0", time.Second, history.OK), ""},
		"with room again": {op(history.Write, "vault-0", 40*time.Second, history.OK), ""},
		"acknowledged":    {op(history.Write, "vault-0", 1500*time.Millisecond, history.OK), "vault-0 acknowledged a change (write) at 12:00:02.500, 1.5s after"},
		"an entry":        {op(history.Append, "vault-0", time.Second, history.OK), "acknowledged a change (append)"},
		// By default, responses name no pod.
		"unnamed, before the election": {op(history.Write, "", 1500*time.Millisecond, history.OK), "vault-0 acknowledged a change (write)"},
		"by the successor":             {op(history.Write, "", 6*time.Second, history.OK), ""},
	} {
		err := mismatch([]history.Op{refused, c.op}, failClosed(r, fullDisk, full, fullDisk.Undone.Add(time.Minute)))
		testutil.WantError(t, name, err, c.want)
	}
	// A container restart removed the limit, and the pod was legitimately reelected.
	late := []history.Op{op(history.Write, "vault-0", 10*time.Second, history.OK)}
	if err := mismatch(append(late, refused), failClosed(r, fullDisk, full, full.Add(5*time.Second))); err != nil {
		t.Error(err)
	}
	if err := mismatch(late, failClosed(r, fullDisk, full, full.Add(5*time.Second))); err == nil || conformance.IsFailure(err) {
		t.Errorf("no write was sent while the disk was full: %v, want inconclusive", err)
	}
}
