package vaulttest

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/faulttest"
	"github.com/vaultproof/vaultproof/pkg/target"
)

func problems(r Result) (found []Problem) {
	for _, f := range (&App{ResumeWithin: defaultResumeLimit}).evaluate(step{}, "", r) {
		found = append(found, f.Problem)
	}
	return found
}

func TestCallsAreEvaluated(t *testing.T) {
	const late = 54 * time.Second
	slow := func(context.Context) error { time.Sleep(1100 * time.Millisecond); return nil }
	hang := func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }
	recurring := func(ctx context.Context) error {
		if time.Now().Second()%10 < 5 {
			return hang(ctx)
		}
		return nil
	}
	for name, c := range map[string]struct {
		from, to, lag time.Duration
		fail          func(context.Context) error
		want          []Problem
	}{
		"needs Vault":         {0, forever, time.Second, refuse, nil},
		"cached":              {0, 0, 0, refuse, nil},
		"one slow call":       {late, late + time.Second, forever, slow, nil},
		"one timeout":         {late, late + time.Second, forever, hang, nil},
		"stays slow":          {late, forever, forever, slow, nil},
		"timeouts at the end": {late + 5*time.Second, late + 9*time.Second, forever, hang, nil},
		"keeps timing out":    {late, forever, forever, hang, []Problem{NotResumed}},
		"recurring timeouts":  {32 * time.Second, forever, forever, recurring, []Problem{NotResumed}},
		"fails again":         {late, late + time.Second, forever, refuse, []Problem{NotResumed}},
		"resumes too late":    {0, forever, 12 * time.Second, refuse, []Problem{NotResumed}},
		"short cache":         {20 * time.Second, forever, time.Second, refuse, []Problem{CacheExpired}},
	} {
		inBubble(t, func(t *testing.T, g Gomega) {
			s := &simulated{down: forever, errorsOnly: true}
			result := s.run(t, Scenario{Hold: 30 * time.Second, Observe: 30 * time.Second}, s.failing(c.from, c.to, c.lag, c.fail))
			g.Expect(problems(result)).To(Equal(c.want), "%s: %s", name, result)
		})
	}
}

func TestUnstableVaultIsNotTheApplicationsProblem(t *testing.T) {
	for down, want := range map[time.Duration]Problem{time.Second: NotResumed, 20 * time.Second: NotTested} {
		inBubble(t, func(t *testing.T, g Gomega) {
			s := &simulated{down: down, again: 35 * time.Second, errorsOnly: true}
			result := s.run(t, Scenario{Observe: 30 * time.Second}, s.failing(0, forever, forever, refuse))
			g.Expect(problems(result)).To(ConsistOf(want))
		})
	}
}

func TestOverloadExplainsOnlyALimitedDelay(t *testing.T) {
	for name, c := range map[string]struct {
		contention float64
		outage     time.Duration
		want       Problem
	}{
		"late on an idle machine":       {2, 16 * time.Second, NotResumed},
		"late on an overloaded machine": {8, 16 * time.Second, NotTested},
		"later than overload explains":  {8, 26 * time.Second, NotResumed},
		"never resumes":                 {100, forever, NotResumed},
	} {
		inBubble(t, func(t *testing.T, g Gomega) {
			s := &simulated{down: failoverTime, errorsOnly: true, contention: c.contention}
			result := s.run(t, Scenario{Observe: 30 * time.Second}, s.failing(0, c.outage, forever, refuse))
			g.Expect(problems(result)).To(ConsistOf(c.want), "%s: %s", name, result)
		})
	}
}

func TestApplicationGetsItsFullLimitAtTheEndOfTheObservation(t *testing.T) {
	const start = 35 * time.Second // just before the observation ends
	hang := func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }
	for name, c := range map[string]struct {
		again, every, outage time.Duration
		want                 []Problem
	}{
		"resumes 9 s after a second outage":     {start, 0, 11 * time.Second, nil},
		"does not resume after a second outage": {start, 0, forever, []Problem{NotResumed}},
		"resumes between recurring outages":     {start, 9 * time.Second, 40 * time.Second, nil},
		"Vault never serves for 10 s":           {start, 9 * time.Second, forever, []Problem{NotTested}},
	} {
		inBubble(t, func(t *testing.T, g Gomega) {
			s := &simulated{down: failoverTime, again: c.again, every: c.every, errorsOnly: true}
			result := s.run(t, Scenario{Observe: 32 * time.Second}, s.failing(start, start+c.outage, forever, hang))
			g.Expect(result.Outages).NotTo(BeEmpty(), name)
			g.Expect(problems(result)).To(Equal(c.want), "%s: %s", name, result)
		})
	}
}

func TestAllowedProblemsAreShownButDoNotFail(t *testing.T) {
	g, failures := NewWithT(t), 0
	fail := func(T, Finding) { failures++ }
	restarted := Result{Calls: 1, Restarts: []Restart{{}}}
	results := map[string]Result{"a": restarted, "b": restarted}
	app := &App{calls: Apps{"a": succeed, "b": succeed}, secrets: &tenantSecrets{}}
	g.Expect(app.report(t, "SealAll", app.evaluateFault(step{}, results), fail)).To(Equal("FAIL restarted"))
	app.Allow = []Problem{Restarted}
	g.Expect(app.report(t, "SealAll", app.evaluateFault(step{}, results), fail)).To(Equal("ok 0.0s restarted"))
	g.Expect(failures).To(Equal(1))
}

func TestInvalidAppsAreRefused(t *testing.T) {
	tenant := Tenant{state: &tenantState{}}
	for want, apps := range map[string][]App{
		"at least one":      nil,
		"set Tenant":        {{Call: succeed}},
		"set Pod, Port":     {{Tenant: tenant, Paths: []string{"/"}}},
		"set ResumeWithin":  {{Tenant: tenant, Call: succeed, Allow: []Problem{NotResumed}}},
		"set RefreshWithin": {{Tenant: tenant, Call: succeed, RefreshWithin: -1}},
		"set them too":      {{Tenant: tenant, Call: succeed, Encode: strings.ToUpper}},
		"appears twice":     {{Tenant: tenant, Call: succeed}, {Tenant: tenant, Call: succeed}},
	} {
		_, err := withDefaults(apps)
		NewWithT(t).Expect(err).To(MatchError(ContainSubstring(want)))
	}
}

func TestInapplicableFaultIsDistinctFromAFailedObservation(t *testing.T) {
	g, failures := NewWithT(t), 0
	cell := func(a *App) string {
		return a.report(t, "SealAll", a.withoutProxy("SealAll"), func(T, Finding) { failures++ })
	}
	direct := &App{direct: "App.NoProxy is set"}
	g.Expect(cell(direct)).To(Equal("n/a"))
	g.Expect(direct.notes).To(ConsistOf("SealAll does not apply, because App.NoProxy is set"))
	g.Expect(failures).To(BeZero())
	g.Expect(cell(&App{proxyErr: errors.New("timeout")})).To(Equal("FAIL not tested"))
	g.Expect(cell(&App{proxyErr: errors.New("timeout"), Allow: []Problem{NotTested}})).To(Equal("allowed: not tested"))
}

func TestRefusedFaultAppliesUnlessTheSetupRulesItOut(t *testing.T) {
	for name, c := range map[string]struct {
		refusal error
		want    string
	}{
		"manual unsealing":     {fmt.Errorf("%w: %w", fault.ErrUnavailable, target.ErrNoUnsealer), "n/a"},
		"restart precondition": {fmt.Errorf("%w: Vault might not recover", fault.ErrUnavailable), "FAIL not tested"},
	} {
		inBubble(t, func(t *testing.T, g Gomega) {
			a := &App{calls: Apps{"a": succeed}}
			m := step{fault: func(faulttest.State) (fault.Fault, error) { return nil, c.refusal }}.measurement([]*App{a})
			g.Expect(m.run(t.Context(), func(context.Context) (faultLoad, error) { return &simulated{}, nil })).To(BeEmpty())
			m.blocksAll = true
			o := new(Vault).refused("Unreachable", []*App{a}, m)[a]
			g.Expect(a.report(t, "Unreachable", o, func(T, Finding) {})).To(Equal(c.want), name)
		})
	}
}

func TestApplicationThatNeverWorksFailsOnlyItsOwnRow(t *testing.T) {
	inBubble(t, func(t *testing.T, g Gomega) {
		newApp := func(name string, call func(context.Context) error) *App {
			return &App{
				Name: name, calls: Apps{name: call}, secrets: &tenantSecrets{}, ResumeWithin: defaultResumeLimit,
				Allow: []Problem{NotStarted},
			}
		}
		s := &simulated{down: failoverTime}
		good, bad := newApp("good", s.failing(0, failoverTime, forever, refuse)), newApp("bad", refuse)
		killActive, apps := step{name: "KillActive", fault: choosing(&fault.PodDelete{})}, []*App{good, bad}
		m := killActive.measurement(apps)
		m.unreachable, m.observer = &s.unreachable, observing(inventory{}, inventory{})
		results, err := m.run(t.Context(), func(context.Context) (faultLoad, error) { return s, nil })
		g.Expect(err).NotTo(HaveOccurred())
		outcomes := killActive.evaluate(apps, m, results)
		g.Expect(good.report(t, "KillActive", outcomes[good], nil)).To(HavePrefix("ok "))
		g.Expect(bad.report(t, "KillActive", outcomes[bad], func(T, Finding) {})).To(Equal("FAIL not started"))
		g.Expect(bad.stoppedBy).To(Equal("KillActive"))
	})
}

func TestLoginPerRequestNeedsNoTokenToRevoke(t *testing.T) {
	g, app, r := NewWithT(t), &App{needsVault: true}, Result{Calls: 1, missed: "no token"}
	g.Expect(app.evaluate(step{revokes: true}, "", r)).To(BeEmpty())
	g.Expect(app.evaluate(step{}, "", r)).To(ConsistOf(HaveField("Problem", NotReached)))
}

func TestIdleApplicationFailsOnlyIfNoLaterStepEvaluatesIt(t *testing.T) {
	idle := map[string]Result{"a": {Calls: 1, missed: "no token", idle: true}}
	for name, c := range map[string]struct {
		app  App
		want string
	}{
		"reads its secret once":      {App{restartable: true}, "not affected"},
		"cannot be restarted":        {App{}, "FAIL not reached"},
		"has no cold start":          {App{restartable: true, noColdStart: true}, "FAIL not reached"},
		"lost a token":               {App{restartable: true, heldToken: true}, "FAIL not reached"},
		"logs in only for a refresh": {App{heldToken: true, served: []*servedValue{{follows: true}}}, "not affected"},
	} {
		c.app.calls = Apps{"a": succeed}
		cell := c.app.report(t, "SealAll", c.app.evaluateFault(step{}, idle), func(T, Finding) {})
		NewWithT(t).Expect(cell).To(Equal(c.want), name)
	}
}

func TestTableExplainsWhatWasNotRunOrChecked(t *testing.T) {
	g := NewWithT(t)
	broken := &App{Name: "broken", secrets: &tenantSecrets{}}
	broken.noteValues()
	results := &table{apps: []*App{broken}, fail: func(T, Finding) {}, cells: map[*App][]string{}}
	for _, name := range []string{"KillActive", "SealAll"} {
		results.run(t, name, func(*App) bool { return true }, "-", func(T, []*App) map[*App]outcome {
			return map[*App]outcome{broken: {findings: []Finding{{Problem: NotResumed}}}}
		})
	}
	g.Expect(results.String()).To(Equal(`application  KillActive        SealAll  values
broken       FAIL not resumed  not run  not checked
broken: values were not checked, because Call returns no response; add Paths
broken: the steps after KillActive were not run, because it did not work after that step
`))
}

func TestSilentConnectionNamesTheSetting(t *testing.T) {
	g, app := NewWithT(t), &App{Name: "shop", ResumeWithin: defaultResumeLimit}
	findings := app.evaluate(steps(nil)[4], "shop /", Result{Calls: 1, Lag: 27 * time.Second})
	g.Expect(findings).To(HaveLen(1))
	g.Expect(findings[0].String()).To(MatchRegexp(`(?s)^shop /, Unreachable: not resumed.*403.*\nfix: .*SendPingTimeout`))
}

func TestLongErrorKeepsVaultsStatusCode(t *testing.T) {
	message := "502 Bad Gateway: " + strings.Repeat("context ", 100) + "Error making API request.\n\n" +
		"URL: GET https://vault-active.vault.svc:8200/v1/kv/data/price\nCode: 403. Errors:\n\n* permission denied"
	NewWithT(t).Expect(shorten(message)).
		To(MatchRegexp(`^502 Bad Gateway: .* … .* GET /v1/kv/data/price Code: 403. Errors: \* permission denied$`))
}
