package measure

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/onsi/ginkgo/v2"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/faulttest"
	"github.com/vaultproof/vaultproof/pkg/record/history"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/experiment"
)

var (
	_ T       = ginkgo.FullGinkgoTInterface(nil)
	_ T       = (*testing.T)(nil)
	_ vault   = (*target.Target)(nil)
	_ clients = (*experiment.Load)(nil)
)

// simulated is a Vault with clients in a synctest bubble. It is unavailable during a fault and for the recovery time
// after it.
type simulated struct {
	log      *timeline.Log
	rate     float64 // actual operations per second; the scheduled rate is defaultRate
	recovery time.Duration
	unsealer error
	dataEnds string // why its data is lost with its pod
	lose     bool   // lose one acknowledged write
	removal  error  // of the load from Vault
	ended    bool   // the clients have stopped

	seen time.Time   // up to when the clients' operations are in the log
	down []time.Time // alternating start and end times of outages
	ops  []history.Op
	did  []string
}

func (s *simulated) served(at time.Time) bool {
	for i := 0; i < len(s.down); i += 2 {
		if !at.Before(s.down[i]) && (i+1 == len(s.down) || at.Before(s.down[i+1])) {
			return false
		}
	}
	return true
}

func (s *simulated) Rate() float64 { return defaultRate }

func (s *simulated) RateDuring(timeline.Span) float64 { return defaultRate }

func (s *simulated) Flow(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
	case <-ctx.Done():
		return ctx.Err()
	}
	for step := time.Duration(float64(time.Second) / s.rate); !s.ended && s.seen.Before(time.Now()); s.seen = s.seen.Add(step) {
		e := timeline.Event{At: s.seen, Kind: timeline.Operation, Subject: "write", OK: s.served(s.seen)}
		if !e.OK {
			e.Detail = "sealed"
		} else {
			n := len(s.ops) + 1
			s.ops = append(s.ops, history.Op{Kind: history.Write, Key: "k", Value: fmt.Sprint(n), CAS: n - 1, Version: n, Outcome: history.OK, Call: s.seen.UnixNano(), Return: s.seen.UnixNano() + 1})
		}
		s.log.Append(e)
	}
	return nil
}

func (s *simulated) Lateness(_, _ time.Time) time.Duration       { return 0 }
func (s *simulated) AppendHistory(ops []history.Op) []history.Op { return append(ops, s.ops...) }
func (s *simulated) Unsealer(context.Context) (string, error)    { return "a sidecar", s.unsealer }

func (s *simulated) Pods(context.Context) ([]corev1.Pod, error) {
	return []corev1.Pod{{Name: "vault-0"}}, nil
}

func (s *simulated) DataLossReason(context.Context, target.Traits, []corev1.Pod) (string, error) {
	return s.dataEnds, nil
}

func (s *simulated) Expires() time.Time { return time.Now().Add(time.Hour) }

func (s *simulated) Stop(ctx context.Context) error { return s.note("stopped")(ctx) }

func (s *simulated) Remove(context.Context) error { return s.removal }

func (s *simulated) note(what string) func(context.Context) error {
	return func(context.Context) error { s.did = append(s.did, what); return nil }
}

func (s *simulated) Final(ctx context.Context) (history.Final, error) {
	s.ended = true
	if !s.served(time.Now()) {
		return history.Final{}, errors.New("sealed")
	}
	state := history.State{Version: len(s.ops), Value: fmt.Sprint(len(s.ops))}
	if s.lose {
		state = history.State{Version: len(s.ops) - 1, Value: fmt.Sprint(len(s.ops) - 1)}
	}
	return history.Final{Registers: map[string]history.State{"k": state}}, ctx.Err()
}

// State reports that vault-1 has taken over after the first fault.
func (s *simulated) State(context.Context) ([]target.PodState, error) {
	pod := corev1.Pod{Name: "vault-1"}
	return []target.PodState{{Pod: pod, IsSelf: s.served(time.Now())}}, nil
}

func (s *simulated) WaitHealthy(ctx context.Context) ([]target.PodState, error) {
	for !s.served(time.Now()) {
		select {
		case <-time.After(100 * time.Millisecond):
		case <-ctx.Done():
			return nil, errors.New("pod vault-0 is sealed")
		}
	}
	return []target.PodState{{Pod: corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "vault-0"}}, IsSelf: true}}, nil
}

// downtime is a fault of a simulated Vault.
type downtime struct {
	*simulated
	unseen bool // the fault has no witness
}

func (o *downtime) Kind() string   { return "downtime" }
func (o *downtime) Target() string { return "vault-0" }

func (o *downtime) Inject(context.Context) (fault.Injected, error) {
	o.did, o.down = append(o.did, "injected"), append(o.down, time.Now())
	return o, nil
}

func (o *downtime) Witness(ctx context.Context) (fault.Witness, error) {
	if o.unseen {
		<-ctx.Done()
		return fault.Witness{}, fault.ErrNoWitness
	}
	time.Sleep(time.Second)
	o.did = append(o.did, "witnessed")
	return fault.Witness{Evidence: "it is down", At: time.Now()}, nil
}

func (o *downtime) Recover(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	o.did, o.down = append(o.did, "undone"), append(o.down, time.Now().Add(o.recovery))
	return nil
}

func (o *downtime) choose(faulttest.State) (fault.Fault, error) { return o, nil }

// under calls f in a bubble with a load on a simulated Vault.
func under(t *testing.T, f func(t *testing.T, l *Load, s *simulated)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		s := &simulated{log: timeline.New(nil), rate: defaultRate, recovery: 2 * time.Second, seen: time.Now()}
		l := &Load{vault: s, clients: s, log: s.log, observer: unchecked{s.log}, started: time.Now()}
		l.later(s.note("released"))
		l.later(l.stopClients)
		f(t, l, s)
	})
}

func did(t *testing.T, s *simulated, want ...string) {
	t.Helper()
	if !slices.Equal(s.did, want) {
		t.Errorf("this was done: %s; want %s", strings.Join(s.did, ", "), strings.Join(want, ", "))
	}
}

func deleteActive(now faulttest.State) (fault.Fault, error) {
	return &fault.PodDelete{Env: now.Faults, Pod: now.Active.Pod.Name}, nil
}
