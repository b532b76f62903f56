package measure

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/faulttest"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/target"
)

func TestAFaultIsProvedAndUndoneAndMeasured(t *testing.T) {
	under(t, func(t *testing.T, l *Load, s *simulated) {
		hold := func(context.Context) error { time.Sleep(4 * time.Second); s.did = append(s.did, "held"); return nil }
		i, err := l.Inject(t.Context(), (&downtime{simulated: s}).choose, hold)
		if err != nil {
			t.Fatal(err)
		}
		did(t, s, "injected", "witnessed", "held", "undone")
		// A second until the witness, four during the fault and two to recover.
		if i.Kind != "downtime" || i.Active != "vault-0" || i.Witness.Evidence != "it is down" || i.Outage.Open || i.Outage.Length().Round(100*time.Millisecond) != 7*time.Second {
			t.Errorf("%+v, want an outage of 7 s", i)
		}
		result, err := l.Stop(t.Context())
		if err != nil || result.Outage().Length() != i.Outage.Length() || len(result.Injections) != 1 || result.Acknowledged == 0 || len(result.Lost) > 0 {
			t.Errorf("the load saw %+v (%v), want that outage and no write lost", result, err)
		}
		if messages := result.String(); !strings.HasPrefix(messages, "downtime of vault-0; an outage of 7") || !strings.Contains(messages, "0 of ") {
			t.Errorf("it reports %q", messages)
		}
		if _, err := l.Inject(t.Context(), (&downtime{simulated: s}).choose); err == nil || !strings.Contains(err.Error(), "start a new load") {
			t.Errorf("a fault without load: %v, want it refused", err)
		}
		did(t, s, "injected", "witnessed", "held", "undone", "stopped", "released")
	})
}

func TestNilFaultIsRefused(t *testing.T) {
	under(t, func(t *testing.T, l *Load, _ *simulated) {
		_, err := l.Inject(t.Context(), func(faulttest.State) (fault.Fault, error) { return nil, nil })
		if err == nil || !strings.Contains(err.Error(), "neither a fault nor an error") {
			t.Errorf("got %v, want it refused", err)
		}
	})
}

func TestFaultIsUndoneOnEveryExitPath(t *testing.T) {
	broken := errors.New("the application is down")
	for name, c := range map[string]struct {
		fault  downtime
		during func(context.Context, context.CancelFunc) error
		want   error
	}{
		"without a witness":         {fault: downtime{unseen: true}, want: fault.ErrNoWitness},
		"the application fails":     {during: func(context.Context, context.CancelFunc) error { return broken }, want: broken},
		"the time of the test ends": {during: func(ctx context.Context, end context.CancelFunc) error { end(); return ctx.Err() }, want: context.Canceled},
		"the test panics":           {during: func(context.Context, context.CancelFunc) error { panic("no") }},
	} {
		under(t, func(t *testing.T, l *Load, s *simulated) {
			ctx, end := context.WithCancel(t.Context())
			defer end()
			c.fault.simulated = s
			var during []func(context.Context) error
			if c.during != nil {
				during = append(during, func(ctx context.Context) error { return c.during(ctx, end) })
			}
			err := func() error {
				defer func() {
					if p := recover(); (p != nil) != (name == "the test panics") {
						t.Errorf("%s: panic %v", name, p)
					}
				}()
				_, err := l.Inject(ctx, c.fault.choose, during...)
				return err
			}()
			if !errors.Is(err, c.want) {
				t.Errorf("%s: %v, want %v", name, err, c.want)
			}
			if len(s.did) == 0 || s.did[len(s.did)-1] != "undone" {
				t.Errorf("%s: this was done: %v; want the fault undone", name, s.did)
			}
			if err := l.takeDown(ctx); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		})
	}
}

// A canceled test may end while the fault is still in effect.
func TestCleanupUndoesAnActiveFault(t *testing.T) {
	under(t, func(t *testing.T, l *Load, s *simulated) {
		held, release := make(chan struct{}), make(chan struct{})
		over := make(chan error)
		go func() {
			_, err := l.Inject(t.Context(), (&downtime{simulated: s}).choose, func(context.Context) error { close(held); <-release; return nil })
			over <- err
		}()
		<-held
		if err := l.takeDown(t.Context()); err != nil {
			t.Error(err)
		}
		did(t, s, "injected", "witnessed", "undone", "stopped", "released")
		close(release)
		if err := <-over; err != nil {
			t.Error(err)
		}
	})
}

func TestNothingIsInjectedIntoAVaultThatMayNotRecover(t *testing.T) {
	under(t, func(t *testing.T, l *Load, s *simulated) {
		s.unsealer = target.ErrNoUnsealer
		if _, err := l.Inject(t.Context(), (&downtime{simulated: s}).choose); !errors.Is(err, fault.ErrUnavailable) {
			t.Errorf("without an unsealer: %v, want ErrUnavailable", err)
		}
		s.unsealer, s.down = nil, []time.Time{time.Now()}
		if _, err := l.Inject(t.Context(), (&downtime{simulated: s}).choose); err == nil || !strings.Contains(err.Error(), "pod vault-0 is sealed") {
			t.Errorf("with a sealed Vault: %v, want an error about the sealed pod", err)
		}
		s.down, s.dataEnds = nil, "its data is in an emptyDir"
		if _, err := l.Inject(t.Context(), deleteActive); !errors.Is(err, fault.ErrUnavailable) || !strings.Contains(err.Error(), s.dataEnds) {
			t.Errorf("where Vault would lose its data: %v, want it refused", err)
		}
		did(t, s)
	})
}

// Without enough load, an outage cannot be detected.
func TestTooLittleLoadProvesNothing(t *testing.T) {
	under(t, func(t *testing.T, l *Load, s *simulated) {
		s.rate = 2
		if _, err := l.Inject(t.Context(), (&downtime{simulated: s}).choose); !errors.Is(err, timeline.ErrTraffic) {
			t.Errorf("a fault: %v, want %v", err, timeline.ErrTraffic)
		}
		if _, err := l.Stop(t.Context()); !errors.Is(err, timeline.ErrTraffic) {
			t.Errorf("the load: %v, want %v", err, timeline.ErrTraffic)
		}
	})
}

func TestAbandonSkipsOnlyTheCleanupInVault(t *testing.T) {
	down := errors.New("connection refused")
	for abandon, want := range map[bool]error{false: down, true: nil} {
		under(t, func(t *testing.T, l *Load, s *simulated) {
			s.removal = down
			if abandon {
				l.Abandon()
			}
			if err := l.takeDown(t.Context()); !errors.Is(err, want) {
				t.Errorf("abandon=%t: got %v, want %v", abandon, err, want)
			}
			did(t, s, "stopped", "released")
		})
	}
}

func TestAFailedGateRefusesTheFault(t *testing.T) {
	under(t, func(t *testing.T, l *Load, s *simulated) {
		l.decider = &fault.Env{Gates: func(context.Context, fault.GateScope) error { return errors.New("OPS-23 failed") }}
		_, err := l.Inject(t.Context(), (&downtime{simulated: s}).choose)
		if !errors.Is(err, fault.ErrUnavailable) {
			t.Errorf("got %v, want the fault refused", err)
		}
		did(t, s)
	})
}
