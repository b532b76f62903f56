package vaulttest

import (
	"cmp"
	"context"
	"errors"
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/faulttest"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/measure"
)

const failoverTime, forever = 3 * time.Second, time.Hour

// simulated is a Vault that is down after its fault, for a time or until the undo.
type simulated struct {
	down        time.Duration
	at, undone  atomic.Pointer[time.Time]
	unreachable atomic.Bool
	held        inventory
	errorsOnly  bool
	again       time.Duration // after which Vault is down again, for as long
	every       time.Duration // if set, that outage repeats
	contention  float64
	lateAt      time.Duration // if set, the prober's results are missing for a second around that time
}

func (s *simulated) Inject(ctx context.Context, choose Fault, during ...func(context.Context) error) (measure.Injection, error) {
	chosen, err := choose(faulttest.State{})
	if chosen == nil {
		return measure.Injection{}, cmp.Or(err, errors.New("no fault"))
	}
	time.Sleep(measure.Lead + time.Millisecond)
	i := measure.Injection{Kind: "partition", Target: "zone-a", At: time.Now()}
	s.at.Store(new(i.At))
	if rolling, ok := chosen.(*rollingRestart); ok {
		rolling.podDeleted()
		time.Sleep(time.Minute)
	}
	err = during[0](ctx)
	s.undone.Store(new(time.Now()))
	i.Recovered = time.Now()
	if s.down > 0 {
		i.Outage = probe.Window{Start: i.At, End: i.At.Add(min(s.down, time.Since(i.At)))}
		i.Outages = []probe.Window{i.Outage}
	}
	time.Sleep(5 * time.Second)
	return i, err
}

func (s *simulated) Served(since time.Time) bool {
	late := s.lateAt > 0 && (time.Since(since)-s.lateAt).Abs() < time.Second/2
	return !late && time.Since(since) > s.down+probe.ServedFor
}

func (s *simulated) Outages(time.Time) (outages []Outage) {
	for at := cmp.Or(s.again, forever); at < s.elapsed(); at += cmp.Or(s.every, forever) {
		start := s.at.Load().Add(at)
		outages = append(outages, Outage{Start: start, End: start.Add(min(s.down, time.Since(start)))})
	}
	return outages
}

func (s *simulated) Contention(_, _ time.Time) float64 { return max(1, s.contention) }

// elapsed is negative before the fault.
func (s *simulated) elapsed() time.Duration {
	if at := s.at.Load(); at != nil {
		return time.Since(*at)
	}
	return -1
}

// failing returns a client that fails between two times after the injection, but at most until lag after the undo.
func (s *simulated) failing(from, to, lag time.Duration, fail func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		undone := s.undone.Load()
		if s.elapsed() >= from && s.elapsed() < to && (undone == nil || time.Since(*undone) < lag) {
			return fail(ctx)
		}
		return nil
	}
}

func (s *simulated) runAll(ctx context.Context, scenario Scenario, apps Apps) (map[string]Result, error) {
	if scenario.Fault == nil {
		scenario.Fault = choosing(&fault.PodDelete{})
	}
	m := &measurement{
		Scenario: scenario, calls: apps, interval: callInterval, timeout: 30 * time.Second, unreachable: &s.unreachable,
		observer: observing(s.held, s.held), errorsOnly: s.errorsOnly,
	}
	return m.run(ctx, func(context.Context) (faultLoad, error) { return s, nil })
}

func (s *simulated) run(t *testing.T, scenario Scenario, app func(context.Context) error) Result {
	t.Helper()
	results, err := s.runAll(t.Context(), scenario, Apps{"": app})
	NewWithT(t).Expect(err).NotTo(HaveOccurred())
	return results[""]
}

func choosing(f fault.Fault) Fault {
	return func(faulttest.State) (fault.Fault, error) { return f, nil }
}

func refuse(context.Context) error  { return errors.New("local node\nnot active") }
func succeed(context.Context) error { return nil }

// inBubble runs a test in simulated time, and then lets its last calls end.
func inBubble(t *testing.T, test func(*testing.T, Gomega)) {
	synctest.Test(t, func(t *testing.T) {
		defer time.Sleep(time.Minute)
		test(t, NewWithT(t))
	})
}

func TestApplicationOutage(t *testing.T) {
	hang := func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }
	block := func(context.Context) error { time.Sleep(20 * time.Second); return nil }
	for name, c := range map[string]struct {
		outage            time.Duration
		fail              func(context.Context) error
		withVault, inTime bool
		message           string
	}{
		"unaffected":          {0, refuse, true, true, "out for 0s, and Vault for 3s"},
		"follows Vault":       {failoverTime, refuse, true, true, "most often with: local node not active"},
		"times out":           {failoverTime, hang, true, true, "out for 4.1s"},
		"slow to reconnect":   {15 * time.Second, refuse, false, true, "out for 15s, and Vault for 3s"},
		"ignores its context": {failoverTime, block, false, true, "out for 20.05s"},
		"never reconnects":    {forever, refuse, false, false, "out for at least 30s, without recovering, and Vault for 3s"},
	} {
		inBubble(t, func(t *testing.T, g Gomega) {
			s := &simulated{down: failoverTime}
			result := s.run(t, Scenario{}, s.failing(0, c.outage, 0, c.fail))
			g.Expect(ResumeWithin(2*time.Second).Match(result)).To(Equal(c.withVault), "%s: %s", name, result)
			g.Expect(RecoverWithin(time.Minute).Match(result)).To(Equal(c.inTime), "%s: %s", name, result)
			g.Expect(RecoverWithin(0).FailureMessage(result)).To(ContainSubstring(c.message), name)
		})
	}
}

func TestResultListsEachOutageOfVault(t *testing.T) {
	at := time.Unix(0, 0)
	outages := []probe.Window{
		{Start: at.Add(time.Second), End: at.Add(2 * time.Second)},
		{Start: at.Add(9 * time.Second), End: at.Add(10 * time.Second)},
	}
	injection := measure.Injection{At: at, Outages: outages, Outage: probe.Total(outages)}
	result := (&measurement{ended: at.Add(time.Minute)}).result(&application{}, injection)
	NewWithT(t).Expect(result.String()).To(ContainSubstring("\n  1s to 2s: Vault was out\n  9s to 10s: Vault was out"))
}

func TestLastErrorIsThatOfACompletedCall(t *testing.T) {
	at := time.Now().Add(-time.Minute)
	timedOut := timeline.Event{Kind: timeline.Operation, At: at, LatencyMS: 2000, Detail: "context deadline exceeded"}
	app := &application{calls: []timeline.Event{timedOut}, pending: timedOut.End()}
	result := (&measurement{ended: at}).result(app, measure.Injection{At: at, Recovered: at})
	NewWithT(t).Expect(result.String()).To(ContainSubstring("last error: context deadline exceeded"))
}

func TestHoldOutlastsACache(t *testing.T) {
	inBubble(t, func(t *testing.T, g Gomega) {
		s, partition := &simulated{}, choosing(&fault.ClientPartition{Clients: "app=shop", Duration: 2 * time.Minute})
		result := s.run(t, Scenario{Fault: partition, Hold: time.Minute}, s.failing(20*time.Second, forever, 0, refuse))
		g.Expect(result.Held).To(Equal(time.Minute))
		g.Expect(result).NotTo(RecoverWithin(0))
		g.Expect(result).To(ResumeWithin(time.Second))
		g.Expect(result.String()).To(ContainSubstring("the fault lasted 1m0s"))
		g.Expect(result.String()).To(ContainSubstring("20s to 1m0s: the application was out; call: local node not active"))

		s = &simulated{}
		result = s.run(t, Scenario{Fault: partition}, s.failing(20*time.Second, forever, 0, refuse))
		g.Expect(result.Held).To(Equal(30*time.Second), "without Hold")
		g.Expect(result).NotTo(RecoverWithin(0))
	})
}

func TestObservationRevealsALateFailure(t *testing.T) {
	for _, until := range []time.Duration{forever, 42 * time.Second} {
		inBubble(t, func(t *testing.T, g Gomega) {
			s := &simulated{down: failoverTime}
			result := s.run(t, Scenario{Observe: 43 * time.Second}, s.failing(40*time.Second, until, forever, refuse))
			g.Expect(result.Observed).To(BeNumerically(">=", 43*time.Second))
			g.Expect(result).NotTo(ResumeWithin(10 * time.Second))
			g.Expect(RecoverWithin(5 * time.Second).Match(result)).To(Equal(until != forever))
			g.Expect(result.String()).To(ContainSubstring("\n  40s to "))
		})
	}
}

func TestLateOutageOfVaultIsNotBlamedOnTheApplication(t *testing.T) {
	const late = 30 * time.Second
	for until, resumes := range map[time.Duration]bool{late + failoverTime: true, late + 20*time.Second: false} {
		inBubble(t, func(t *testing.T, g Gomega) {
			s := &simulated{down: failoverTime, again: late}
			result := s.run(t, Scenario{Observe: time.Minute}, s.failing(late, until, forever, refuse))
			g.Expect(ResumeWithin(10*time.Second).Match(result)).To(Equal(resumes), "%s", result)
			g.Expect(result.String()).To(ContainSubstring("30s to 33s: Vault was out"))
		})
	}
}

func TestLateSlowCallCountsOnlyWithItsOwnLength(t *testing.T) {
	slow := func(context.Context) error { time.Sleep(1100 * time.Millisecond); return nil }
	for until, resumes := range map[time.Duration]bool{25 * time.Second: true, forever: false} {
		inBubble(t, func(t *testing.T, g Gomega) {
			s := &simulated{down: failoverTime}
			result := s.run(t, Scenario{Observe: 30 * time.Second}, s.failing(24*time.Second, until, forever, slow))
			g.Expect(ResumeWithin(10*time.Second).Match(result)).To(Equal(resumes), "%s", result)
		})
	}
}

func TestTotalOutage(t *testing.T) {
	for _, hold := range []time.Duration{0, 10 * time.Second, time.Minute} {
		inBubble(t, func(t *testing.T, g Gomega) {
			s := &simulated{down: forever}
			results, err := s.runAll(t.Context(), Scenario{Hold: hold}, Apps{
				"cached": succeed, "correct": s.failing(0, forever, time.Second, refuse),
				"slow": s.failing(0, forever, 20*time.Second, refuse), "dead": s.failing(0, forever, forever, refuse),
			})
			g.Expect(err).NotTo(HaveOccurred())
			g.Expect(results["cached"].Held).To(Equal(cmp.Or(hold, 30*time.Second)))
			g.Expect(results["cached"]).To(RecoverWithin(0))
			g.Expect(results["correct"]).To(ResumeWithin(2 * time.Second))
			g.Expect(results["correct"].String()).NotTo(ContainSubstring("without recovering"))
			g.Expect(results["correct"]).NotTo(RecoverWithin(time.Minute))
			g.Expect(RecoverWithin(0).FailureMessage(results["correct"])).To(ContainSubstring("use ResumeWithin"))
			g.Expect(results["slow"].Lag).To(BeNumerically("~", 20*time.Second, time.Second))
			g.Expect(results["slow"]).NotTo(ResumeWithin(10 * time.Second))
			g.Expect(results["dead"]).NotTo(ResumeWithin(forever))
		})
	}
}

func TestFaultThatEndsByItself(t *testing.T) {
	const life = 10 * time.Second
	for name, c := range map[string]struct {
		fault    fault.Fault
		down     time.Duration
		recovers bool
	}{
		"never fails over":   {&fault.ProcessStop{Duration: life}, failoverTime, false},
		"Vault is out too":   {&fault.QuorumLoss{Duration: life}, life, true},
		"cannot reach Vault": {&fault.ClientPartition{Duration: life}, 0, true},
	} {
		inBubble(t, func(t *testing.T, g Gomega) {
			s := &simulated{down: c.down}
			result := s.run(t, Scenario{Fault: choosing(c.fault)}, s.failing(0, life, forever, refuse))
			g.Expect(RecoverWithin(time.Minute).Match(result)).To(Equal(c.recovers), "%s: %s", name, result)
			g.Expect(ResumeWithin(time.Minute).Match(result)).To(Equal(c.recovers), "%s: %s", name, result)
			g.Expect(result.Held).To(BeNumerically("~", life, pollInterval))

			_, err := s.runAll(t.Context(), Scenario{Fault: choosing(c.fault), Hold: time.Minute}, Apps{"": succeed})
			g.Expect(err).To(MatchError(ContainSubstring("ends by itself after 10s")))
		})
	}
}

func TestLatencyIsComparedWithTheBaseline(t *testing.T) {
	for _, c := range []struct {
		before, during time.Duration
		unaffected     bool
	}{
		{1100 * time.Millisecond, 1100 * time.Millisecond, true},
		{10 * time.Millisecond, 900 * time.Millisecond, true},
		{1100 * time.Millisecond, 2500 * time.Millisecond, false},
	} {
		inBubble(t, func(t *testing.T, g Gomega) {
			s := &simulated{}
			result := s.run(t, Scenario{Hold: 10 * time.Second}, func(context.Context) error {
				if s.elapsed() >= 0 && s.undone.Load() == nil {
					time.Sleep(c.during - c.before)
				}
				time.Sleep(c.before)
				return nil
			})
			g.Expect(RecoverWithin(0).Match(result)).To(Equal(c.unaffected), result.String())
			g.Expect(result.Baseline).To(BeNumerically("~", c.before, time.Millisecond))
			g.Expect(result.Latency).To(BeNumerically("~", c.during, time.Millisecond))
		})
	}
}

func TestApplicationMustWorkBeforeTheFault(t *testing.T) {
	for _, failEvery := range []int{1, 5} {
		inBubble(t, func(t *testing.T, g Gomega) {
			s, calls := &simulated{}, 0
			_, err := s.runAll(t.Context(), Scenario{}, Apps{"shop": func(ctx context.Context) error {
				calls++
				if calls%failEvery == 0 {
					return refuse(ctx)
				}
				return nil
			}})
			g.Expect(err).To(MatchError("shop failed for 30s without any fault: local node not active"))
			g.Expect(s.at.Load()).To(BeNil())
		})
	}
}

func TestDuringActsInTheFaultAndMayOutlastIt(t *testing.T) {
	inBubble(t, func(t *testing.T, g Gomega) {
		s := &simulated{down: forever}
		var started, finished time.Duration
		var blocked bool
		s.run(t, Scenario{Fault: choosing(&fault.ClientPartition{Clients: allClients}), Hold: 10 * time.Second, During: func(ctx context.Context) {
			started, blocked = s.elapsed(), s.unreachable.Load()
			<-ctx.Done()
			time.Sleep(20 * time.Second)
			finished = s.elapsed()
		}}, succeed)
		g.Expect(started).To(BeZero())
		g.Expect(finished).To(Equal(30 * time.Second))
		g.Expect(blocked).To(BeTrue())
		g.Expect(s.unreachable.Load()).To(BeFalse())
	})
}

func TestDuringStartsWithARollingRestart(t *testing.T) {
	inBubble(t, func(t *testing.T, g Gomega) {
		s := &simulated{}
		var starts []time.Duration
		during := func(context.Context) { starts = append(starts, s.elapsed()) }
		s.run(t, Scenario{Fault: choosing(&rollingRestart{}), During: during}, succeed)
		g.Expect(starts).To(ConsistOf(BeZero()))
	})
}

// Each of the user's functions can panic, call t.Fatal, which is runtime.Goexit, or block.
func TestUserFunctionsCannotPreventTheCleanup(t *testing.T) {
	type outcome struct {
		returned bool
		panicked any
	}
	for _, where := range []string{"fault", "app", "during"} {
		for how, want := range map[string]outcome{"panic": {panicked: "a bug"}, "fatal": {}, "block": {returned: true}} {
			inBubble(t, func(t *testing.T, g Gomega) {
				s, release := &simulated{down: failoverTime}, make(chan struct{})
				defer close(release)
				misbehave := func(in string) {
					switch {
					case in != where:
					case how == "panic":
						panic("a bug")
					case how == "fatal":
						runtime.Goexit()
					default:
						<-release
					}
				}
				scenario := Scenario{
					Fault:  func(faulttest.State) (fault.Fault, error) { misbehave("fault"); return &fault.PodDelete{}, nil },
					During: func(context.Context) { misbehave("during") },
				}
				app := s.failing(0, forever, forever, func(context.Context) error { misbehave("app"); return nil })
				var got outcome
				var err error
				var results map[string]Result
				ended := make(chan struct{})
				go func() {
					defer func() { got.panicked = recover(); close(ended) }()
					results, err = s.runAll(t.Context(), scenario, Apps{"": app})
					got.returned = true
				}()
				g.Expect(await(t.Context(), ended, 10*time.Minute)).To(BeTrue(), "%s in %s hangs", how, where)
				g.Expect(got).To(Equal(want), "%s in %s", how, where)
				g.Expect(s.undone.Load() != nil).To(Equal(where != "fault"), "the undo after %s in %s", how, where)
				if how == "block" && where == "app" {
					g.Expect(results[""]).NotTo(ResumeWithin(forever))
					g.Expect(results[""].Errors).To(HaveKey("has not returned"))
				} else if how == "block" {
					g.Expect(err).To(MatchError(ContainSubstring("did not return")))
				}
			})
		}
	}
}

func TestInterruptDoesNotWaitForABlockedApplication(t *testing.T) {
	inBubble(t, func(t *testing.T, g Gomega) {
		s, release := &simulated{down: failoverTime}, make(chan struct{})
		defer close(release)
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		_, err := s.runAll(ctx, Scenario{}, Apps{"": s.failing(0, forever, forever, func(context.Context) error { <-release; return nil })})
		g.Expect(err).To(MatchError(context.DeadlineExceeded))
		g.Expect(s.elapsed()).To(BeNumerically("<", 15*time.Second))
	})
}

func TestKeepPromises(t *testing.T) {
	g := NewWithT(t)
	writes := report.Promise{Name: report.Writes, Status: report.Held}
	unverified := Result{Promises: []report.Promise{{Name: report.Routing, Status: report.NotVerified}, writes}}
	violated := Result{Promises: []report.Promise{
		{Name: report.Reunseal, Status: report.Violated, Text: "pod a stayed sealed", Violations: []report.Violation{{}}}, writes,
	}}
	g.Expect(unverified).To(KeepPromises())
	g.Expect(unverified).NotTo(KeepPromises(report.Routing))
	g.Expect(Result{}).NotTo(KeepPromises())
	g.Expect(violated).NotTo(KeepPromises())
	g.Expect(KeepPromises().FailureMessage(violated)).To(ContainSubstring("re-unseal violated: pod a stayed sealed"))
}

func TestLateResultsAtTheEndOfAHoldAreNoOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &simulated{lateAt: 15 * time.Second}
		result := s.run(t, Scenario{Hold: 15 * time.Second}, func(context.Context) error { return nil })
		NewWithT(t).Expect(result.Vault.LowerBound()).To(BeFalse())
	})
}

func TestCombinationsReportAMistakeWithoutACluster(t *testing.T) {
	g, invalid := NewWithT(t), ChaosYAML("kind: Nothing")
	g.Expect(refusalOf(Repeat(KillActive, -3, time.Second))).To(MatchError(ContainSubstring("-3 times")))
	for _, f := range []Fault{Overlap(KillActive, invalid), Sequence(invalid), Repeat(invalid, 2, time.Second)} {
		g.Expect(refusalOf(f)).To(MatchError(refusalOf(invalid)))
	}
	g.Expect(refusalOf(Overlap(KillActive, Repeat(DrainActive, 2, time.Second)))).To(Succeed())
}
