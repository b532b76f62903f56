package main

import (
	"context"
	"os"
	"reflect"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/catchup"
	"github.com/vaultproof/vaultproof/bootstrap/internal/machine"
	"github.com/vaultproof/vaultproof/bootstrap/internal/sidecar"
	"github.com/vaultproof/vaultproof/bootstrap/snapshot"
	"github.com/vaultproof/vaultproof/bootstrap/status"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager"
)

func serving() machine.Turn {
	return machine.Turn{Decision: machine.Decision{Row: machine.Row{State: machine.Serving}}}
}

func TestReexecIsDueWhenSecretsAreIdle(t *testing.T) {
	now := time.Now()
	for name, c := range map[string]struct {
		after time.Duration
		used  bool
		now   time.Time
		turn  func(*machine.Turn)
		want  bool
	}{
		"quiet for long enough": {5 * time.Second, true, now.Add(6 * time.Second), nil, true},
		"used just now":         {5 * time.Second, true, now.Add(time.Second), nil, false},
		"never used":            {5 * time.Second, false, now.Add(time.Hour), nil, false},
		"turned off":            {0, true, now.Add(time.Hour), nil, false},
		"sealed":                {5 * time.Second, true, now.Add(time.Hour), func(t *machine.Turn) { t.Decision.State = machine.KeysStored }, false},
		"keys in hand":          {5 * time.Second, true, now.Add(time.Hour), func(t *machine.Turn) { t.Facts.KeysInHand = true }, false},
	} {
		s := &secretAge{after: c.after}
		if c.used {
			s.touch()
		}
		turn := serving()
		if c.turn != nil {
			c.turn(&turn)
		}
		if got := s.due(turn, c.now); got != c.want {
			t.Errorf("%s: due %t, want %t", name, got, c.want)
		}
	}
}

func TestResumeStateRoundTrip(t *testing.T) {
	t.Setenv(resumeEnv, "")
	now := time.Now().Round(0).UTC()
	want := resumeState{
		Sidecar: sidecar.Resume{Provisioned: true, RenewAt: now.Add(time.Hour), Reservation: "r", LastUnseal: time.Second, Held: true, Hold: "why",
			Tokens: map[string]time.Time{"provisioner": now.Add(time.Hour)}},
		Board:     status.Past{State: "serving", Since: now, Snapshot: &status.Snapshot{Name: "vault-x.snap", At: now, SizeBytes: 7}},
		CatchUp:   catchup.Progress{Open: true, Since: now, Goal: 7, Began: 5},
		Snapshots: snapshot.Progress{Failures: 3, Next: now.Add(time.Minute), Due: now, Checked: snapshot.Checked{Name: "vault-x.snap", Whole: true}}, LastWordDue: true,
	}
	if err := storeResume(want); err != nil {
		t.Fatal(err)
	}
	got, again, err := resumed(os.LookupEnv)
	if err != nil || !again || !reflect.DeepEqual(got, want) {
		t.Errorf("handed on %+v (%t, %v), want %+v", got, again, err, want)
	}
	if _, _, err := resumed(func(string) (string, bool) { return "{", true }); err == nil {
		t.Error("invalid resume state was accepted")
	}
	if _, again, err := resumed(func(string) (string, bool) { return "", false }); again || err != nil {
		t.Errorf("a first start counts as resumed (%v)", err)
	}
}

// After a re-exec, the next process continues without rereading the tokens in the key store.
func TestShed(t *testing.T) {
	r := newRig(t, 1)
	p := r.pods[0]
	p.extra = []string{"-shed-after", "1s"}
	p.startVault()
	t.Setenv(resumeEnv, "")
	_ = os.Unsetenv(resumeEnv)
	ctx, cancel := context.WithTimeout(t.Context(), settle)
	defer cancel()
	if err := run(ctx, p.args(), &p.log); err == nil || err.Error() != errShed.Error() {
		t.Fatalf("the first run ended with %v, want errShed", err)
	}
	past, again, err := resumed(os.LookupEnv)
	if err != nil || !again || !past.Sidecar.Provisioned || len(past.Sidecar.Tokens) == 0 || past.Board.State != "serving" {
		t.Fatalf("handed on %+v (%t, %v)", past, again, err)
	}
	// The sidecar does not need the key store now, so a denial has no effect.
	r.Custody.Fault(secretmanager.Fault{Mode: secretmanager.FaultDeny})
	p.startSidecar()
	s := p.await("provisioned", settle, func(s status.Status) bool { return ready(s) && s.Provisioned })
	if !s.Since.Equal(past.Board.Since) {
		t.Errorf("it reports serving since %s, want %s from the previous process", s.Since, past.Board.Since)
	}
}
