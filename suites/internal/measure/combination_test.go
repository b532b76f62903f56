package measure

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/faulttest"
	"github.com/vaultproof/vaultproof/pkg/promisecheck"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// expiring is a harmless fault that ends by itself, unless its Duration is 0.
type expiring struct {
	fault.Func
	Duration time.Duration
}

// part returns a harmless fault of the active pod, which notes its injection and its undo.
func (s *simulated) part(name string, edit ...func(*expiring)) faulttest.Choose {
	return func(now faulttest.State) (fault.Fault, error) {
		pod := now.Active.Pod.Name
		f := &expiring{Name: name, Of: pod, Undo: s.note("undo " + name)}
		f.Do = func(ctx context.Context) (string, error) { return "seen", s.note(name + " " + pod)(ctx) }
		for _, change := range edit {
			change(f)
		}
		return f, nil
	}
}

func TestCombinationsInjectAndUndoTheirPartsInOrder(t *testing.T) {
	for want, c := range map[string]struct {
		choose func(a, b, c faulttest.Choose) faulttest.Choose
		did    []string
	}{
		"overlap of a of vault-0 and b of vault-1": {
			func(a, b, _ faulttest.Choose) faulttest.Choose { return Overlap(a, b) }, []string{"a vault-0", "b vault-1", "undo b", "undo a"},
		},
		"sequence of a of vault-0, then b of vault-1": {
			func(a, b, _ faulttest.Choose) faulttest.Choose { return Sequence(a, b) }, []string{"a vault-0", "undo a", "b vault-1", "undo b"},
		},
		"overlap of a of vault-0 and sequence of b of vault-1, then c of vault-1": {
			func(a, b, c faulttest.Choose) faulttest.Choose { return Overlap(a, Sequence(b, c)) },
			[]string{"a vault-0", "b vault-1", "undo b", "c vault-1", "undo c", "undo a"},
		},
		"a of vault-0": {func(a, _, _ faulttest.Choose) faulttest.Choose { return Sequence(a) }, []string{"a vault-0", "undo a"}},
	} {
		under(t, func(t *testing.T, l *Load, s *simulated) {
			g := NewWithT(t)
			i, err := l.Inject(t.Context(), c.choose(s.part("a"), s.part("b"), s.part("c")))
			g.Expect(err).NotTo(HaveOccurred())
			g.Expect(i.Kind + " of " + i.Target).To(Equal(want))
			g.Expect(i.Witness.Evidence).To(HaveSuffix("seen"))
			did(t, s, c.did...)
		})
	}
}

func TestEachPartSuspendsPromisesOnlyWhileItIsInEffect(t *testing.T) {
	under(t, func(t *testing.T, l *Load, s *simulated) {
		g := NewWithT(t)
		blocks := func(f *expiring) { f.Obstacle = fault.NoUnseal }
		_, err := l.Inject(t.Context(), Sequence(s.part("a", blocks), s.part("b")))
		g.Expect(err).NotTo(HaveOccurred())
		var steps []string
		for _, e := range l.log.Events() {
			if e.Kind == timeline.Suspended || e.Kind == timeline.Resumed || e.Value == "injecting" {
				steps = append(steps, string(e.Kind)+" "+e.Subject)
			}
		}
		g.Expect(steps).To(Equal([]string{
			"fault fault #1", "suspended re-unseal", "fault fault #1.1", "resumed re-unseal", "fault fault #1.2",
		}))
	})
}

func TestAFailedPartUndoesTheEarlierOnes(t *testing.T) {
	fails := func(f *expiring) {
		f.Undo, f.Do = nil, func(context.Context) (string, error) { return "", fault.ErrUnavailable }
	}
	panics := func(f *expiring) { f.Do = func(context.Context) (string, error) { panic("a bug") } }
	under(t, func(t *testing.T, l *Load, s *simulated) {
		g := NewWithT(t)
		_, err := l.Inject(t.Context(), Overlap(s.part("a"), s.part("b", fails)))
		g.Expect(err).To(MatchError(ContainSubstring("b of vault-1: " + fault.ErrUnavailable.Error())))
		g.Expect(err).NotTo(MatchError(fault.ErrUnavailable), "which would claim that nothing was changed")
		g.Expect(func() { _, _ = l.Inject(t.Context(), Overlap(s.part("c"), s.part("d", panics))) }).To(Panic())
		did(t, s, "a vault-0", "undo a", "c vault-0", "undo c")
	})
}

func TestAnOverlapFailsIfAPartHasExpired(t *testing.T) {
	under(t, func(t *testing.T, l *Load, s *simulated) {
		brief := s.part("a", func(f *expiring) { f.Duration = time.Second })
		_, err := l.Inject(t.Context(), Overlap(brief, (&downtime{simulated: s}).choose))
		NewWithT(t).Expect(err).To(MatchError(ContainSubstring("a of vault-0 expired after 1s, before downtime")))
	})
}

func TestAnOverlapContinuesWhileVaultIsDown(t *testing.T) {
	under(t, func(t *testing.T, l *Load, s *simulated) {
		_, err := l.Inject(t.Context(), Overlap((&downtime{simulated: s}).choose, s.part("b")))
		NewWithT(t).Expect(err).NotTo(HaveOccurred())
		did(t, s, "injected", "witnessed", "b vault-0", "undo b", "undone")
	})
}

func TestAMistakeInAnyPartChangesNothing(t *testing.T) {
	under(t, func(t *testing.T, l *Load, s *simulated) {
		l.run.Faults, s.dataEnds = &fault.Env{}, "its data is in an emptyDir"
		for want, choose := range map[string]faulttest.Choose{
			"the fault is nil":         nil,
			"fault 2 of the overlap":   Overlap(s.part("a"), nil),
			"at least one fault":       Sequence(),
			"neither a fault nor":      Sequence(s.part("a"), func(faulttest.State) (fault.Fault, error) { return (*fault.PodDelete)(nil), nil }),
			"has no Env":               Overlap(s.part("a"), func(faulttest.State) (fault.Fault, error) { return &fault.PodDelete{}, nil }),
			"destroy all of Vault's d": Overlap(s.part("a"), deleteActive),
		} {
			_, err := l.Inject(t.Context(), choose)
			NewWithT(t).Expect(err).To(MatchError(And(ContainSubstring(want), Not(ContainSubstring("\n")))))
		}
		did(t, s)
	})
}

func TestASequenceAppliesTheGatesToEachPart(t *testing.T) {
	under(t, func(t *testing.T, l *Load, s *simulated) {
		l.decider = &fault.Env{Gates: func(context.Context, fault.GateScope) error {
			if len(s.did) > 0 {
				return errors.New("restart precondition OPS-23 failed")
			}
			return nil
		}}
		_, err := l.Inject(t.Context(), Sequence(s.part("a"), s.part("b")))
		NewWithT(t).Expect(err).To(MatchError(MatchRegexp("b of vault-1: .*restart precondition OPS-23 failed")))
		did(t, s, "a vault-0", "undo a")
	})
}

func TestASequenceWaitsForTheCallersClients(t *testing.T) {
	under(t, func(t *testing.T, l *Load, s *simulated) {
		var changes []time.Time
		_, err := l.Inject(t.Context(), func(now faulttest.State) (fault.Fault, error) {
			now = WithPacing(now, Pacing{
				Timeout: 30 * time.Second, Served: func(time.Time) bool { return false },
				OnChange: func(InEffect) { changes = append(changes, time.Now()) },
			})
			return Sequence(s.part("a"), s.part("b"))(now)
		})
		g := NewWithT(t)
		g.Expect(err).NotTo(HaveOccurred())
		g.Expect(changes).To(HaveLen(3))
		g.Expect(changes[1].Sub(changes[0])).To(Equal(30 * time.Second))
	})
}

func TestRepeatKeepsItsTargetAndItsInterval(t *testing.T) {
	under(t, func(t *testing.T, l *Load, s *simulated) {
		g := NewWithT(t)
		l.decider = &fault.Env{Gates: func(context.Context, fault.GateScope) error { time.Sleep(time.Second); return nil }}
		i, err := l.Inject(t.Context(), Repeat(s.part("a"), 3, 4*time.Second))
		g.Expect(err).NotTo(HaveOccurred())
		g.Expect(i.Kind + " of " + i.Target).To(Equal("repetition of a of vault-0, 3 times every 4s"))
		g.Expect(i.Witness.Evidence).To(Equal("a of vault-0 at 0s: seen; a of vault-0 at 4s: seen; a of vault-0 at 8s: seen"))
		_, err = l.Inject(t.Context(), Repeat(s.part("a"), 0, time.Second))
		g.Expect(err).To(MatchError(ContainSubstring("use 1 to 1000")))
		did(t, s, "a vault-0", "undo a", "a vault-0", "undo a", "a vault-0", "undo a")
	})
}

// keyStore logs a failed call once a part has restarted a pod.
type keyStore struct{ *simulated }

func (k keyStore) Set(ctx context.Context, _ fault.CustodyFault) error { return k.note("outage")(ctx) }
func (k keyStore) Heal(ctx context.Context) error                      { return k.note("undo outage")(ctx) }

func (k keyStore) Calls(context.Context, time.Time) ([]fault.CustodyCall, error) {
	if !slices.Contains(k.did, "restart vault-1") {
		return nil, nil
	}
	return []fault.CustodyCall{{Code: "Unavailable"}}, nil
}

func (k keyStore) outage(faulttest.State) (fault.Fault, error) {
	return &fault.CustodyOutage{Switch: k, Fault: fault.CustodyFault{Mode: "unavailable"}}, nil
}

func TestAKeyStoreOutageGetsItsWitnessFromALaterPart(t *testing.T) {
	under(t, func(t *testing.T, l *Load, s *simulated) {
		g := NewWithT(t)
		i, err := l.Inject(t.Context(), Overlap(keyStore{s}.outage, s.part("restart")))
		g.Expect(err).NotTo(HaveOccurred())
		g.Expect(i.Witness.Evidence).To(HaveSuffix("ended with Unavailable"))
		did(t, s, "outage", "restart vault-1", "undo restart", "undo outage")
	})
}

func TestAKeyStoreOutageNeverEndsWithoutAWitness(t *testing.T) {
	for _, combine := range []func(...faulttest.Choose) faulttest.Choose{
		Overlap, Sequence, func(parts ...faulttest.Choose) faulttest.Choose { return Repeat(parts[0], 2, time.Second) },
	} {
		under(t, func(t *testing.T, l *Load, s *simulated) {
			g := NewWithT(t)
			_, err := l.Inject(t.Context(), combine(keyStore{s}.outage, s.part("b")))
			g.Expect(err).To(MatchError(fault.ErrNoWitness))
			g.Expect(s.did).To(ContainElement("undo outage"))
		})
	}
}

func TestAKeyStoreOutageLastsUntilTheNewPodResponds(t *testing.T) {
	under(t, func(t *testing.T, l *Load, s *simulated) {
		seal := func(state string) {
			l.log.Append(timeline.Event{Kind: timeline.Seal, Subject: "vault-0", Value: state})
		}
		replace := s.part("restart", func(f *expiring) {
			restart := f.Do
			f.Do = func(ctx context.Context) (string, error) {
				seal("unreachable")
				time.AfterFunc(20*time.Second, func() { seal("sealed") })
				return restart(ctx)
			}
		})
		hold := func(ctx context.Context) error { return timeline.Sleep(ctx, time.Second) }
		NewWithT(t).Expect(l.Inject(t.Context(), Overlap(keyStore{s}.outage, replace), hold)).
			To(HaveField("Sealed", ConsistOf("vault-0")))
	})
}

func TestLeaderChangesIncludeALeaderThatReturns(t *testing.T) {
	under(t, func(t *testing.T, l *Load, s *simulated) {
		elect := func(context.Context) error {
			for _, change := range [][2]string{
				{"vault-0", "unreachable"}, {"vault-0", "active"}, // no election
				{"vault-0", "standby"}, {"vault-1", "active"}, {"vault-1", "standby"}, {"vault-0", "active"},
			} {
				l.log.Append(timeline.Event{Kind: timeline.Leader, Subject: change[0], Value: change[1]})
			}
			return nil
		}
		NewWithT(t).Expect(l.Inject(t.Context(), s.part("a"), elect)).To(HaveField("LeaderChanges", 2))
	})
}

func TestEvidenceShowsWhetherVaultRecovered(t *testing.T) {
	const token = "hvs.CAESIJ4n0tAr3alT0k3nButL00ksL1k30neAAAAAAAAAAAAAAAA"
	for recovery, want := range map[time.Duration]report.Verdict{time.Second: report.VerdictPassed, time.Hour: report.NotCertified} {
		under(t, func(t *testing.T, l *Load, s *simulated) {
			g := NewWithT(t)
			l.id, s.recovery = "test-1", recovery
			_, injectErr := l.Inject(t.Context(), Sequence((&downtime{simulated: s}).choose, s.part("b")))
			_, _ = l.Stop(t.Context())
			artifacts := t.TempDir()
			l.handle = &Vault{opts: Options{Artifacts: artifacts}}
			e, err := l.Save(t.Context(), Test{Name: "TestShop/../a b", Err: injectErr, Logs: map[string]string{"shop/app": token}})
			g.Expect(err).NotTo(HaveOccurred())
			dir := filepath.Join(artifacts, "tests", "1-TestShop-a-b")
			g.Expect(e.Page()).To(And(Equal(filepath.Join(dir, report.HTMLFile)), BeARegularFile()))
			g.Expect(os.ReadFile(filepath.Join(dir, "shop-app.log"))).NotTo(ContainSubstring(token))
			record, err := promisecheck.Read(dir)
			g.Expect(err).NotTo(HaveOccurred())
			g.Expect(record.Ops).NotTo(BeEmpty())
			r, err := report.Load(dir)
			g.Expect(err).NotTo(HaveOccurred())
			g.Expect(r.Verdict).To(Equal(want), "%v", r.Reasons)
			g.Expect(r.Faults[0].OutageMS).To(BeNumerically(">", 60_000))
			g.Expect(r.Faults[0].Witness).To(ContainSubstring("it is down"))

			g.Expect(e.AddFailure("shop: restarted", "retry", "it logged "+token)).To(Succeed())
			g.Expect(os.ReadFile(e.Page())).To(And(ContainSubstring("shop: restarted"), Not(ContainSubstring(token))))
			g.Expect(report.Load(dir)).To(HaveField("Verdict", report.NotCertified))
		})
	}
}
