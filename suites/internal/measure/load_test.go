package measure

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/kubernetes/fake"

	"github.com/vaultproof/vaultproof/pkg/target"
)

func TestLostWritesAreReported(t *testing.T) {
	under(t, func(t *testing.T, l *Load, s *simulated) {
		s.lose = true
		if err := l.clients.Flow(t.Context(), time.Minute); err != nil {
			t.Fatal(err)
		}
		result, err := l.Stop(t.Context())
		if err != nil || len(result.Lost) != 1 || !strings.Contains(result.String(), "1 of ") {
			t.Errorf("%s (%v), want one write lost", result, err)
		}
		again, err := l.Stop(t.Context())
		if err != nil || len(again.Lost) != 1 {
			t.Errorf("second call: %s (%v), want the same", again, err)
		}
	})
}

func TestAnInterruptedLoadStillFindsALostWrite(t *testing.T) {
	under(t, func(t *testing.T, l *Load, s *simulated) {
		s.lose = true
		err := l.clients.Flow(t.Context(), time.Minute)
		if err != nil {
			t.Fatal(err)
		}
		s.down = []time.Time{time.Now(), time.Now().Add(5 * time.Second)} // it recovers from the fault that was undone
		interrupted, cancel := context.WithCancel(t.Context())
		cancel()
		result, _ := l.Stop(interrupted)
		if len(result.Lost) != 1 {
			t.Errorf("%s, want one write lost", result)
		}
	})
}

// An unreadable final state must not be reported as no lost writes.
func TestLostWritesAreUnknownIfVaultIsDownAtTheEnd(t *testing.T) {
	under(t, func(t *testing.T, l *Load, s *simulated) {
		if err := l.clients.Flow(t.Context(), time.Minute); err != nil {
			t.Fatal(err)
		}
		s.down = []time.Time{time.Now()}
		result, err := l.Stop(t.Context())
		if err == nil || result.Acknowledged > 0 || !strings.Contains(result.String(), "it is unknown whether writes were lost") {
			t.Errorf("%s (%v), want an error", result, err)
		}
		did(t, s, "stopped", "released")
	})
}

func TestTheHistoryProvesALossIfVaultIsDownAtTheEnd(t *testing.T) {
	under(t, func(t *testing.T, l *Load, s *simulated) {
		err := l.clients.Flow(t.Context(), time.Minute)
		if err != nil {
			t.Fatal(err)
		}
		s.ops[1].Version = s.ops[0].Version
		s.down = []time.Time{time.Now()}
		result, _ := l.Stop(t.Context())
		if !strings.Contains(result.String(), "acknowledged writes were lost; the first is") {
			t.Errorf("%s, want a lost write", result)
		}
	})
}

// ended is a fake T that records cleanups and errors.
type ended struct {
	cleanups []func()
	messages []string
}

func (e *ended) Cleanup(f func()) { e.cleanups = append(e.cleanups, f) }
func (e *ended) Errorf(format string, args ...any) {
	e.messages = append(e.messages, fmt.Sprintf(format, args...))
}

func TestALoadThatCannotStartLeavesNothing(t *testing.T) {
	dir := t.TempDir()
	nowhere := &target.Target{Client: fake.NewClientset()} // without kube-system
	for want, opts := range map[string]Options{
		"can miss outages":            {Rate: 1, Artifacts: dir},
		"Options.Artifacts":           {Artifacts: filepath.Join(dir, "file", "x")},
		"cannot identify the cluster": {Artifacts: filepath.Join(dir, "new")},
	} {
		if err := os.WriteFile(filepath.Join(dir, "file"), nil, 0o644); err != nil {
			t.Fatal(err)
		}
		test := &ended{}
		if _, err := StartLoad(t.Context(), test, &Vault{Target: nowhere, opts: opts}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want an error with %q", err, want)
		}
		for _, f := range test.cleanups {
			f()
		}
		if left, err := os.ReadDir(dir); err != nil || len(left) != 1 || len(test.messages) > 0 {
			t.Errorf("left are %v (%v), and the end of the test reports %q", left, err, test.messages)
		}
	}
}

func TestRunIDsAreUnique(t *testing.T) {
	ids := []string{newRunID(time.Now()), newRunID(time.Now()), newRunID(time.Now())}
	if slices.Sort(ids); len(slices.Compact(ids)) < 2 || !strings.HasPrefix(ids[0], "test-") {
		t.Errorf("the ids of three runs are %v", ids)
	}
}

// Clients reach a restarted pod only some time after it is Ready.
func TestSettleWaitsForTheEndOfAnOutage(t *testing.T) {
	for lasts, open := range map[time.Duration]bool{10 * time.Second: false, time.Hour: true} {
		under(t, func(t *testing.T, l *Load, s *simulated) {
			s.down = []time.Time{time.Now(), time.Now().Add(lasts)}
			if err := errors.Join(l.clients.Flow(t.Context(), time.Second), l.Settle(t.Context())); err != nil {
				t.Fatal(err)
			}
			result, err := l.Stop(t.Context())
			if got := result.Outage(); got.Open != open || (err != nil) != open || got.Length() > time.Minute {
				t.Errorf("an outage of %s is measured as %+v (%v), want open: %t", lasts, got, err, open)
			}
		})
	}
}
