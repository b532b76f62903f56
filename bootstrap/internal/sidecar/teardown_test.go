package sidecar

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/machine"
	"github.com/vaultproof/vaultproof/bootstrap/internal/storage"
	"github.com/vaultproof/vaultproof/bootstrap/keys"
)

func TestDetectsHangWhileSealing(t *testing.T) {
	timeout := fmt.Errorf("asking Vault: %w", context.DeadlineExceeded)
	// Each letter is a second, in which Vault responds (a), is silent (.) or does not listen (x), or is silent
	// and announces that it is inactive (I) or active (A).
	for name, c := range map[string]struct {
		resume Resume
		vault  string
		hangs  bool
	}{
		"hangs as it seals":                      {vault: "aI..........", hangs: true},
		"hangs while the sidecar re-executes":    {resume: Resume{Answers: true}, vault: "I..........", hangs: true},
		"may still finish":                       {vault: "aI........."},
		"waits for its requests before it seals": {vault: "Aa...................."},
		"is a standby that is frozen":            {vault: "aIa...................."},
		"becomes active again at once":           {vault: "aIA...................."},
		"starts slowly":                          {vault: "I...................."},
		"starts slowly after a restart":          {vault: "axI...................."},
		"has been ended":                         {vault: "aI..........x."},
		"has sealed itself after all":            {vault: "aI..........a"},
	} {
		t.Run(name, func(t *testing.T) {
			var inactive time.Time
			s := New(Options{Ring: &keys.Ring{}, Resume: c.resume, Teardown: &Teardown{InactiveSince: func() time.Time { return inactive }}})
			now := time.Now()
			s.now = func() time.Time { return now }
			for _, second := range c.vault {
				now = now.Add(time.Second)
				err := timeout
				switch second {
				case 'a':
					err = nil
				case 'x':
					err = syscall.ECONNREFUSED
				case 'I':
					inactive = now
				case 'A':
					inactive = time.Time{}
				}
				s.watchTeardown(err)
			}
			if s.facts.SealHangs != c.hangs {
				t.Errorf("after %q Vault counts as hung: %t, want %t", c.vault, s.facts.SealHangs, c.hangs)
			}
		})
	}
}

func TestFailureToKillVaultIsReported(t *testing.T) {
	s := New(Options{Ring: &keys.Ring{}, Teardown: &Teardown{End: func() error { return errors.New("read-only file system") }}})
	s.facts.SealHangs = true
	if err := s.Do(t.Context(), machine.Decide(s.facts).Step); err == nil {
		t.Fatal("no error")
	}
	if why := machine.Decide(s.facts).Text; !strings.Contains(why, "read-only file system") {
		t.Errorf("%q does not report why Vault was not ended", why)
	}
}

type fixedChange struct{ loading, handover bool }

func (c fixedChange) Loading() bool    { return c.loading }
func (c fixedChange) InProgress() bool { return c.handover }
func (fixedChange) Loaded()            {}

func TestOnlyUnexplainedTimeoutsRestartVault(t *testing.T) {
	for name, c := range map[string]struct {
		change  fixedChange
		restore bool
		silent  time.Duration
		killed  bool
	}{
		"deadlock":   {silent: blockedFor, killed: true},
		"slow":       {silent: blockedFor - time.Second},
		"loading":    {change: fixedChange{loading: true}, silent: time.Hour},
		"restore":    {restore: true, silent: time.Hour},
		"a handover": {change: fixedChange{handover: true}, silent: time.Minute},
	} {
		var inactive time.Time
		s := New(Options{Ring: &keys.Ring{}, Teardown: &Teardown{InactiveSince: func() time.Time { return inactive }}})
		now := time.Now()
		s.now = func() time.Time { return now }
		if c.restore {
			s.facts.Fresh = storage.Restore
		}
		if c.change.handover {
			inactive = now.Add(time.Second)
		}
		for _, err := range []error{nil, context.DeadlineExceeded} {
			s.watchTeardown(err)
			s.watchBlocked(err, c.change)
			now = now.Add(c.silent)
		}
		if killed := machine.Decide(s.facts).Step == machine.EndVault; killed != c.killed {
			t.Errorf("%s: Vault is killed: %t, want %t", name, killed, c.killed)
		}
	}
}

func TestJoiningVaultGetsTheKeysAgainOnlyAfterARestart(t *testing.T) {
	for failure, want := range map[error]bool{syscall.ECONNREFUSED: true, context.DeadlineExceeded: false} {
		s := New(Options{Ring: &keys.Ring{}})
		s.joinUntil = time.Now().Add(joinFor)
		s.silent(failure, time.Now())
		if again := time.Until(s.joinUntil) < 10*time.Minute; again != want {
			t.Errorf("after %q, the keys are submitted again: %t, want %t", failure, again, want)
		}
	}
}
