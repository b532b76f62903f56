package run

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/onsi/ginkgo/v2"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/target/ingress"
)

// whole holds the traits of a Vault that meets every need.
var whole = target.Traits{
	Storage: "raft", HAStorage: "raft", Replicas: 3, Zones: 3, PerformanceMultiplier: 1, ActiveRoute: true, Fence: true, Entrance: true, Bootstrap: true,
}

// A check with an unmet need does not start, and leaves no gap.
func TestInapplicableChecksAreNotStarted(t *testing.T) {
	c := checkOf("RES-07", conformance.Disturbs, func(ginkgo.SpecContext, *conformance.Case) error {
		t.Error("the check was started")
		return nil
	})
	c.Kind, c.Check.Needs = conformance.Chaos, conformance.NeedRaft
	s := newTestRun(t)
	s.plan.traits = target.Traits{Storage: "consul"}
	got := s.checker.evaluate(parallelSpec{t.Context()}, c, s.prepareCheck, s.checker.newCase(c.Check, func(func(context.Context) error) {}))
	if got.Status != report.Skipped || !got.Inapplicable || !strings.Contains(got.Reason, "not raft") {
		t.Errorf("%+v, want it not applicable, with the reason", got)
	}
	if s.load.traffic != nil {
		t.Error("a check that does not apply started the load")
	}
}

func TestInapplicableChecksAreNotRequired(t *testing.T) {
	checks := checksNamed("ACT-01", "RES-05", "RES-07")
	checks[1].Needs, checks[2].Needs = conformance.NeedZones, conformance.NeedRaft
	withCatalogue(t, checks...)
	registry.Checks[1].Kind, registry.Checks[2].Kind = conformance.Chaos, conformance.Chaos
	for name, c := range map[string]struct {
		edit     func(*target.Traits)
		required []string
		verdict  report.Verdict
		reason   string
	}{
		"all apply":        {func(*target.Traits) {}, []string{"ACT-01", "RES-05", "RES-07"}, report.Certified, ""},
		"another storage":  {func(t *target.Traits) { t.Storage = "consul" }, []string{"ACT-01", "RES-05"}, report.Certified, "RES-07 is not applicable to this Vault: the storage backend is consul"},
		"no fault is left": {func(t *target.Traits) { t.Storage, t.Zones = "consul", 1 }, []string{"ACT-01"}, report.VerdictInconclusive, "none of its fault checks (2) applies to this Vault, so resilience was not tested"},
		"unknown storage":  {func(t *target.Traits) { t.Storage = "" }, []string{"ACT-01", "RES-05", "RES-07"}, report.Certified, ""},
	} {
		s := newTestRun(t)
		s.plan.required, s.plan.selected, s.plan.traits = []string{"ACT-01", "RES-05", "RES-07"}, []string{"ACT-01", "RES-05", "RES-07"}, whole
		c.edit(&s.plan.traits)
		if err := s.inspector.dropInapplicable(checks); err != nil || !slices.Equal(s.plan.required, c.required) {
			t.Errorf("%s: required checks are %v (%v), want %v", name, s.plan.required, err, c.required)
		}
		if got := s.plan.applicableIDs(checks); !slices.Equal(got, c.required) { // only their budgets are mentioned in the report
			t.Errorf("%s: applicable checks are %v, want %v", name, got, c.required)
		}
		for _, check := range registry.Checks {
			check.Body = passes
			if check.Kind == conformance.Chaos && check.Check.Lacks(s.plan.traits) == "" {
				s.checker.keep(report.Check{ID: check.Check.ID, Area: "resilience", Level: report.Must, Status: report.Passed})
				continue
			}
			s.checker.keep(s.checker.evaluate(parallelSpec{t.Context()}, check, s.prepareCheck, s.checker.newCase(check.Check, func(func(context.Context) error) {})))
		}
		if _, err := s.finish(t.Context()); err != nil {
			t.Fatal(err)
		}
		r, err := report.Load(s.recorder.dir)
		if err != nil {
			t.Fatal(err)
		}
		if all := strings.Join(r.Reasons, " "); r.Verdict != c.verdict || !strings.Contains(all, c.reason) || c.reason == "" && all != "" {
			t.Errorf("%s: %s because of %q, want %s and %q", name, r.Verdict, r.Reasons, c.verdict, c.reason)
		}
	}
}

// Unlike a skipped check, one that reports itself as not applicable leaves no gap.
func TestACheckCanReportItselfNotApplicable(t *testing.T) {
	for want, verdict := range map[report.Verdict]func(*conformance.Case) error{
		report.Certified:           func(r *conformance.Case) error { return r.NotApplicable("nothing is notified") },
		report.VerdictInconclusive: func(r *conformance.Case) error { return r.Skip("nothing is notified") },
	} {
		withCatalogue(t, checksNamed("ACT-01", "OPS-19")...)
		registry.Checks[0].Body = passes
		registry.Checks[1].Body = func(_ ginkgo.SpecContext, r *conformance.Case) error { return verdict(r) }
		s := newTestRun(t)
		s.plan.required, s.plan.selected, s.plan.traits = []string{"ACT-01", "OPS-19"}, []string{"ACT-01", "OPS-19"}, whole
		for _, c := range registry.Checks {
			s.checker.keep(s.checker.evaluate(parallelSpec{t.Context()}, c, s.prepareCheck, s.checker.newCase(c.Check, func(func(context.Context) error) {})))
		}
		if got, err := s.finish(t.Context()); err != nil || got != want {
			t.Errorf("%s (%v), want %s", got, err, want)
		}
		r, err := report.Load(s.recorder.dir)
		if err != nil || !strings.Contains(strings.Join(r.Reasons, " "), "nothing is notified") {
			t.Errorf("the reasons are %q (%v), want that of OPS-19 among them", r.Reasons, err)
		}
	}
}

func TestRunsReportsSelectedApplicableChecks(t *testing.T) {
	withCatalogue(t, checksNamed("REH-01", "REH-02")...)
	registry.Checks[1].Check.Needs = conformance.NeedRaft
	s := newTestRun(t)
	s.plan.selected, s.plan.traits = []string{"REH-01", "REH-02"}, target.Traits{Storage: "consul"}
	r := s.checker.newCase(registry.Checks[0].Check, nil)
	if !r.Runs("REH-01") {
		t.Error("REH-01 does not run")
	}
	if r.Runs("REH-02") {
		t.Error("REH-02 runs, although it is not applicable")
	}
	if r.Runs("REH-03") {
		t.Error("REH-03 runs, although it is not selected")
	}
}

// In an interrupted run, a check that would not have applied leaves no gap, unless the traits were never detected.
func TestInterruptedRunMarksInapplicableChecks(t *testing.T) {
	checks := checksNamed("ACT-01", "RES-07")
	checks[1].Needs = conformance.NeedRaft
	withCatalogue(t, checks...)
	for _, learnt := range []bool{true, false} {
		s := newTestRun(t)
		s.plan.selected, s.results.interrupted, s.plan.traits = []string{"ACT-01", "RES-07"}, "by a signal", target.Traits{Storage: "consul"}
		if learnt {
			s.plan.traits.How = map[string]string{}
		}
		for _, c := range s.reporter.assemble(time.Now()).Checks {
			if want := learnt && c.ID == "RES-07"; c.Inapplicable != want || strings.Contains(c.Reason, "by a signal") == want {
				t.Errorf("%s is not applicable: %t, because %q; want %t", c.ID, c.Inapplicable, c.Reason, want)
			}
		}
	}
}

func TestSinceDoesNotApplyToOpenBao(t *testing.T) {
	s := given{traits: target.Traits{Product: target.ProductOpenBao}}.runner()
	s.plan.version = "2.6.2"
	if why, err := s.plan.inapplicable(conformance.Check{ID: "BOOT-09", Since: "2.0"}); err != nil || !strings.Contains(why, "this is OpenBao 2.6.2") {
		t.Errorf("a check for Vault 2.0 applies to OpenBao: %q (%v)", why, err)
	}
}

func TestIngressTrait(t *testing.T) {
	for name, c := range map[string]struct {
		routes        ingress.Ways
		err           error
		known, exists bool
	}{
		"a gateway's":            {ingress.Ways{Doors: []ingress.Route{{Object: "TLSRoute a/b", Host: "vault.example.org"}}}, nil, true, true},
		"none":                   {ingress.Ways{Absent: []string{"Route: not known here"}}, nil, true, false},
		"a forbidden kind":       {ingress.Ways{Hidden: []string{"TLSRoute: forbidden"}}, nil, false, false},
		"a balancer":             {ingress.Ways{Unnamed: []string{"Service a/b ends TLS"}}, nil, false, false},
		"an unresponsive server": {ingress.Ways{}, errors.New("no\nanswer"), false, false},
	} {
		before := target.Traits{How: map[string]string{}, Unknown: map[string]string{target.TraitEntrance: "only its namespace"}}
		got := withIngress(before, c.routes, c.err)
		if _, unknown := got.Unknown[target.TraitEntrance]; unknown == c.known || got.Entrance != c.exists {
			t.Errorf("%s: entrance %t, unknown because of %q", name, got.Entrance, got.Unknown[target.TraitEntrance])
		}
		if len(before.Unknown) != 1 || len(before.How) != 0 {
			t.Errorf("%s: the shared traits were modified", name)
		}
	}
}

func TestBudgetsFollowTheVault(t *testing.T) {
	withBudgets(t)
	built, err := LoadBudgets("")
	if err != nil {
		t.Fatal(err)
	}
	own := Budgets{"RES-03": {P95: 9 * time.Second, Median: time.Second}, "RES-05": {P95: 3 * time.Second}}
	selected := []string{"ACT-07", "RES-01", "RES-02", "RES-03", "RES-05"}
	fenced := func(t target.Traits) target.Traits { t.Fence = true; return t }
	chart := target.Traits{Storage: "raft", HAStorage: "raft", PerformanceMultiplier: 5, How: map[string]string{target.TraitMultiplier: "the default"}}
	quick := chart
	quick.PerformanceMultiplier = 1
	for name, c := range map[string]struct {
		traits         target.Traits
		killed, median time.Duration // of RES-02 and RES-01
		remarks        []string
	}{
		"the stack":           {whole, 7 * time.Second, 2 * time.Second, nil},
		"the chart":           {chart, 31 * time.Second, 4 * time.Second, []string{"performance_multiplier is 5 (the default)", "the Service follows labels that only Vault updates: RES-01 4s instead of 2s."}},
		"the chart, tuned":    {quick, 7 * time.Second, 4 * time.Second, []string{"RES-01 4s instead of 2s (at worst 14s instead of 8s"}},
		"the chart, fenced":   {fenced(chart), 31 * time.Second, 2 * time.Second, []string{"performance_multiplier is 5"}},
		"not known":           {fenced(target.Traits{Storage: "raft", HAStorage: "raft", Unknown: map[string]string{target.TraitMultiplier: "forbidden"}}), 7 * time.Second, 2 * time.Second, []string{"is not known (forbidden)", "inconclusive if it is within the budget for the default value, 5"}},
		"Consul":              {target.Traits{Storage: "consul", HAStorage: "consul"}, 51 * time.Second, 4 * time.Second, []string{"stored in consul, where the lock of a dead pod lasts for up to 50s"}},
		"Consul, longer":      {target.Traits{Storage: "consul", HAStorage: "consul", LockTTL: 30 * time.Second}, 81 * time.Second, 4 * time.Second, []string{"lasts for up to 1m20s"}},
		"PostgreSQL":          {target.Traits{Storage: "postgresql", HAStorage: "postgresql"}, 21 * time.Second, 5 * time.Second, []string{"lasts for up to 20s", "pods poll postgresql every 1s for a released lock, and the Service"}},
		"a bucket, and fence": {fenced(target.Traits{Storage: "gcs", HAStorage: "gcs"}), 26 * time.Second, 7 * time.Second, []string{"pods poll gcs every 5s for a released lock: RES-01 7s instead of 2s."}},
		"standalone":          {target.Traits{Storage: "file", Standalone: true}, 7 * time.Second, 2 * time.Second, nil},
		"raft for lock":       {fenced(target.Traits{Storage: "s3", HAStorage: "raft", PerformanceMultiplier: 2}), 13 * time.Second, 2 * time.Second, []string{"performance_multiplier is 2"}},
	} {
		got, _, remark := built.effective(own, c.traits, 0, selected)
		if got["RES-02"].P95 != c.killed {
			t.Errorf("%s: RES-02 has %s, want %s", name, got["RES-02"].P95, c.killed)
		}
		if got["RES-01"].Median != c.median {
			t.Errorf("%s: RES-01 has the median %s, want %s", name, got["RES-01"].Median, c.median)
		}
		if got["ACT-07"] != built["ACT-07"] {
			t.Errorf("%s: ACT-07 has %+v, want it unchanged", name, got["ACT-07"])
		}
		unsure := time.Duration(0) // the additional time for RES-02 if Raft's multiplier is the default
		if _, hidden := c.traits.Unknown[target.TraitMultiplier]; hidden {
			unsure = 24 * time.Second
		}
		if got["RES-02"].Unsure != unsure || got["ACT-07"].Unsure != 0 {
			t.Errorf("%s: the inconclusive margin is %s for RES-02 and %s for ACT-07; want %s and 0", name, got["RES-02"].Unsure, got["ACT-07"].Unsure, unsure)
		}
		if got["RES-03"] != own["RES-03"] || got["RES-05"] != own["RES-05"] {
			t.Errorf("%s: the budgets from the file became %+v and %+v", name, got["RES-03"], got["RES-05"])
		}
		if strings.Contains(remark, "RES-03") || strings.Contains(remark, "RES-05") {
			t.Errorf("%s: the remark names a budget from the file: %s", name, remark)
		}
		if c.killed > 7*time.Second {
			c.remarks = append(c.remarks, "RES-02 "+c.killed.String()+" instead of 7s")
		}
		for _, want := range c.remarks {
			if !strings.Contains(remark, want) {
				t.Errorf("%s: the remark is %q, want %q", name, remark, want)
			}
		}
		if len(c.remarks) == 0 && remark != "" {
			t.Errorf("%s: unexpected remark %q", name, remark)
		}
	}
	// Raft may transfer leadership to a pod that gets no votes, which only the vaultproof sidecar detects quickly.
	for want, traits := range map[time.Duration]target.Traits{8 * time.Second: whole, 14 * time.Second: quick, 32 * time.Second: chart} {
		if got, _ := built.forVault(traits, selected); got["RES-01"].P95 != want {
			t.Errorf("a graceful stop may cost %s with performance_multiplier %d, want %s", got["RES-01"].P95, traits.PerformanceMultiplier, want)
		}
	}
	// A shorter limit in the file keeps this Vault's median; a longer limit removes it.
	for longest, want := range map[time.Duration]time.Duration{time.Minute: 0, 20 * time.Second: 4 * time.Second, 3 * time.Second: 3 * time.Second} {
		if got, _, _ := built.effective(Budgets{"RES-01": {P95: longest}}, chart, 0, []string{"RES-01"}); got["RES-01"] != (conformance.Budget{P95: longest, Median: want}) {
			t.Errorf("with RES-01: %s it is held to %+v, want the median %s", longest, got["RES-01"], want)
		}
	}
	// The report and the evidence list the budgets that exceed the built-in ones for this Vault.
	for want, one := range map[string]conformance.Budget{
		"": {P95: 32 * time.Second}, "RES-01 10m0s instead of 32s": {P95: 10 * time.Minute},
		"RES-01 median 5s instead of 4s": {P95: 8 * time.Second, Median: 5 * time.Second},
	} {
		if _, longer, _ := built.effective(Budgets{"RES-01": one, "RES-08": {P95: time.Hour}}, chart, 0, []string{"RES-01"}); strings.Join(longer, ", ") != want {
			t.Errorf("%+v: the longer budgets are %q, want %q", one, longer, want)
		}
	}
	if built["RES-02"].P95 != 7*time.Second || built["RES-01"].Median != 2*time.Second {
		t.Error("the built-in budgets were changed")
	}
	if _, remark := built.forVault(target.Traits{Storage: "consul", HAStorage: "consul"}, []string{"ACT-07"}); remark != "" {
		t.Errorf("a run without elections has the remark %q", remark)
	}
}
