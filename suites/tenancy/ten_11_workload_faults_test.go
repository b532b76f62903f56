package tenancy

import (
	"bytes"
	"context"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/deploy/tenant"
	"github.com/vaultproof/vaultproof/fixtures/tenant/journal"
	"github.com/vaultproof/vaultproof/fixtures/tenant/tenancy"
	"github.com/vaultproof/vaultproof/fixtures/tenant/workload"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

var noon = time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC)

func after(seconds float64) time.Time {
	return noon.Add(time.Duration(seconds * float64(time.Second)))
}

// span is a period in which operations fail, in seconds after the fault.
type span struct{ from, to float64 }

// steady returns operations at the given rate from 5 s before the fault until 30 s after it. All succeed immediately,
// except those in the failing spans.
func steady(rate float64, failing ...span) []timeline.Event {
	var events []timeline.Event
	for i := range int(35 * rate) {
		at := -5 + float64(i)/rate
		e := timeline.Event{At: after(at), Kind: timeline.Operation, Subject: "login", OK: true, LatencyMS: 20}
		if slices.ContainsFunc(failing, func(s span) bool { return at >= s.from && at < s.to }) {
			e.OK, e.Detail = false, "HTTP 503"
		}
		events = append(events, e)
	}
	return events
}

// killed is a trial in which the active Vault was killed.
var killed = trial.Result{ID: "TEN-11#1", Kind: "process-kill", Target: "vault-0", Active: "vault-0", At: noon, Undone: after(10), End: after(30)}

func TestFailuresAreAllowedOnlyDuringTheOutage(t *testing.T) {
	r := &conformance.Case{Budget: 8 * time.Second}
	hit := []moment{{"the injection", noon, noon, 8 * time.Second}}
	cut := append(hit[:1:1], moment{"the end of the cut", after(15), after(15), 8 * time.Second})
	drained := append(hit[:1:1], moment{"the end of the Vault", after(12), after(12), shutdownBudget})
	late := []moment{{"the injection", noon, after(6), 8 * time.Second}}
	starved := killed
	starved.Late = time.Second
	stood := killed
	stood.Late = 15 * time.Second
	for name, c := range map[string]struct {
		failing []span
		moments []moment
		res     trial.Result
		want    string
	}{
		"none":                           {nil, hit, killed, ""},
		"an outage":                      {[]span{{0, 3}}, hit, killed, ""},
		"those under way":                {[]span{{-1, 3}}, hit, killed, ""},
		"two within the budget":          {[]span{{0, 2}, {4, 6}}, hit, killed, ""},
		"an outage beyond the budget":    {[]span{{0, 9}}, hit, killed, "budget 8s"},
		"two beyond the budget":          {[]span{{0, 2}, {7, 9}}, hit, killed, "budget 8s"},
		"on a starved machine":           {[]span{{0, 9}}, hit, starved, "rerun with less load on it"},
		"for ever":                       {[]span{{2, 30}}, hit, killed, "still failing"},
		"long after a kill":              {[]span{{0, 2}, {20, 21}}, hit, killed, "want failures only within 8s of the injection at 12:00:00.000: after TEN-11#1"},
		"long after, and none before":    {[]span{{20, 20.1}}, hit, killed, "an outage began at 12:00:00.000 and lasted 20.1"},
		"long after, starved a second":   {[]span{{20, 20.1}}, hit, starved, "want failures only within 8s of the injection"},
		"long after, starved till then":  {[]span{{20, 20.1}}, hit, stood, "rerun with less load on it"},
		"a cut that came late":           {[]span{{8.5, 11}}, late, killed, ""},
		"when a cut ends":                {[]span{{0, 3}, {15, 17}}, cut, killed, ""},
		"between the cut and its end":    {[]span{{0, 3}, {10, 11}}, cut, killed, "within 8s of the injection at 12:00:00.000"},
		"led to a pod that is cut off":   {[]span{{0, 15.5}}, cut, killed, "within 8s of the injection"},
		"long after the end of a cut":    {[]span{{0, 3}, {24, 25}}, cut, killed, "within 8s of the end of the cut at 12:00:15.000"},
		"cut off when a Vault ends":      {[]span{{1, 3}, {11.9, 12.1}}, drained, killed, ""},
		"cut off, and slow to come back": {[]span{{1, 3}, {12, 16}}, drained, killed, "within 3s of the end of the Vault at 12:00:12.000"},
		"before a Vault ends":            {[]span{{1, 3}, {9.5, 9.6}}, drained, killed, "within 8s of the injection"},
		"after a Vault has ended":        {[]span{{1, 3}, {17, 17.1}}, drained, killed, "within 3s of the end of the Vault"},
	} {
		s := series{name: "login", what: "logins", rate: 50, events: steady(50, c.failing...)}
		err := s.evaluate(r, c.res, c.moments)
		testutil.WantError(t, name, err, c.want)
	}
}

// One slow response long after a fault is attributed to the machine. A failure is not.
func TestOneSlowResponseIsNotAnOutage(t *testing.T) {
	r := &conformance.Case{Budget: 8 * time.Second}
	hit := []moment{{"the injection", noon, noon, 8 * time.Second}}
	s := series{name: "login", what: "logins", rate: 50, events: steady(50)}
	slow := slices.IndexFunc(s.events, func(e timeline.Event) bool { return e.At.After(after(15)) })
	for _, ms := range []float64{900, 1200, 2500} {
		s.events[slow].LatencyMS = ms
		if err := s.evaluate(r, killed, hit); err != nil {
			t.Errorf("one answer after %.0f ms: %v", ms, err)
		}
	}
	s.events[slow].OK = false
	if err := s.evaluate(r, killed, hit); err == nil {
		t.Error("a login that failed long after the fault passes")
	}
}

// A failure when Vault stops, and slow responses while its replacement starts a few seconds later, are not one long
// outage. Slow responses by themselves do not end an outage.
func TestSlowResponsesAfterAShutdown(t *testing.T) {
	r := &conformance.Case{Budget: 8 * time.Second}
	moments := []moment{{"the injection", noon, noon, 8 * time.Second}, {"the end of the Vault", after(12), after(12), shutdownBudget}}
	for from, want := range map[float64]string{17: "", 12.1: "within 3s of the end of the Vault"} {
		s := series{name: "login", what: "logins", rate: 10, events: steady(10, span{12, 12.1})}
		for i, e := range s.events {
			if !e.At.Before(after(from)) && e.At.Before(after(20)) && e.OK {
				s.events[i].LatencyMS = 1500
			}
		}
		if err := s.evaluate(r, killed, moments); (want == "") != (err == nil) || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("slow from %g s on: %v, want %q", from, err, want)
		}
	}
}

func TestLateTimeoutsOnAnOverloadedMachineAreInconclusive(t *testing.T) {
	r := &conformance.Case{Budget: 8 * time.Second}
	moments := []moment{{"the shutdown", noon, noon, shutdownBudget}}
	overloaded := killed
	overloaded.Events = []timeline.Event{{At: after(10), Kind: timeline.Contention, Value: "30"}}
	blip := span{10, 10.03}
	for name, c := range map[string]struct {
		failing []span
		latency time.Duration
		res     trial.Result
		fails   bool
	}{
		"timeouts":            {[]span{blip}, clientTimeout, overloaded, false},
		"on an idle machine":  {[]span{blip}, clientTimeout, killed, true},
		"error responses":     {[]span{blip}, time.Millisecond, overloaded, true},
		"after a long outage": {[]span{{0, 6}, blip}, clientTimeout, overloaded, true},
		"without a recovery":  {[]span{{10, 30}}, clientTimeout, overloaded, true},
	} {
		s := series{rate: 50, events: steady(50, c.failing...)}
		for i, e := range s.events {
			if !e.OK {
				s.events[i].LatencyMS = milliseconds(c.latency)
			}
		}
		err := s.evaluate(r, c.res, moments)
		if err == nil {
			t.Errorf("%s: passed", name)
		} else if conformance.IsFailure(err) != c.fails {
			t.Errorf("%s: %v, want a failure: %t", name, err, c.fails)
		}
	}
}

func TestTenantsGetTheirBudgetAfterTheProberHasRecovered(t *testing.T) {
	r := &conformance.Case{Budget: 8 * time.Second}
	moments := []moment{{"the injection", noon, noon, r.Budget}}
	for outage, want := range map[float64]string{3: "", 7: "", 9: "lasted 9", 30: "still failing"} {
		res := killed
		res.End = after(6)
		s := series{rate: 50, events: steady(50, span{0, outage})}
		_, err := extendUntilServed(&res, 2*r.Budget, func() ([]series, error) { return []series{s}, nil })
		if err != nil {
			t.Fatal(err)
		}
		testutil.WantError(t, fmt.Sprint(outage), s.evaluate(r, res, moments), want)
	}
}

func TestConnectionsToPostgresNeverFail(t *testing.T) {
	r := &conformance.Case{Budget: 8 * time.Second}
	s := series{name: "postgres", what: "connections", rate: 4, independent: true, events: steady(4)}
	s.events[3].LatencyMS = 4000 // a busy machine delays connections but does not refuse them
	if err := s.evaluate(r, killed, nil); err != nil {
		t.Error(err)
	}
	for at, want := range map[float64]string{
		1:  "12:00:01.000 failed at 12:00:01.020: HTTP 503; want no failures, because the credentials outlive a Vault outage (process-kill of vault-0 was at 12:00:00.000)",
		-4: "11:59:56.000 failed", // between two trials
	} {
		s.events = steady(4, span{at, at + 0.2})
		if err := s.enough(killed); err != nil {
			t.Errorf("a failure must not make the series inconclusive: %v", err)
		}
		if err := s.evaluate(r, killed, nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("one failed: %v, want %q", err, want)
		}
	}
}

// A timeout on a stalled machine does not show that credentials are invalid, but a stall does not excuse a rejection.
func TestDatabaseTimeoutOnAStalledMachine(t *testing.T) {
	r := &conformance.Case{Budget: 8 * time.Second}
	s := series{name: "postgres", what: "connections", rate: 4, independent: true, events: steady(4, span{1, 1.2})}
	failed := slices.IndexFunc(s.events, func(e timeline.Event) bool { return !e.OK })
	overloaded := killed
	overloaded.Events = []timeline.Event{{At: after(1), Kind: timeline.Contention, Value: "30"}}
	for _, c := range []struct {
		detail string
		res    trial.Result
		broken bool
	}{
		{"timeout: context deadline exceeded", overloaded, false},
		{"timeout: context deadline exceeded", killed, true},
		{"password authentication failed", overloaded, true},
	} {
		s.events[failed].Detail = c.detail
		if err := s.evaluate(r, c.res, nil); err == nil || conformance.IsFailure(err) != c.broken {
			t.Errorf("%s, with %d looks at the machine: %v, want it to fail: %t", c.detail, len(c.res.Events), err, c.broken)
		}
	}
}

func TestFigures(t *testing.T) {
	s := series{rate: 50, events: steady(50, span{0.99, 1.09}, span{2.49, 2.99})}
	s.events[0].LatencyMS = 300
	got := s.figures(killed)
	want := map[string]float64{
		"operations_total": 1750, "failed_total": 30, "slowest_ms": 300, "first_failed_ms": 1000, "last_failed_ms": 2980,
		"outage_ms": 640, // both, each until its first successful response
	}
	if !maps.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
	s = series{rate: 4, independent: true, events: steady(4)}
	if got := s.figures(killed); !maps.Equal(got, map[string]float64{"operations_total": 140, "failed_total": 0, "slowest_ms": 20}) {
		t.Errorf("independent operations: %v", got)
	}
}

func TestLoginsScaleWithTheLoadThatFitsTheMachine(t *testing.T) {
	for loadRate, want := range map[float64]float64{200: 50, 100: 50, 50: 25, 25: 12.5, 12.5: 6.25, 2.5: 6} {
		if got := scaledLoginRate(loadRate); got != want {
			t.Errorf("with a load of %g requests per second: %g logins per second, want %g", loadRate, got, want)
		}
	}
}

func TestTheLowestLoginRateStillDetectsDefects(t *testing.T) {
	r := &conformance.Case{Budget: 8 * time.Second}
	moments := []moment{{"the injection", noon, noon, r.Budget}}
	for name, c := range map[string]struct {
		failing []span
		want    string
	}{
		"within the budget":        {[]span{{0, 7.5}}, ""},
		"over the budget":          {[]span{{0, 8.5}}, "budget 8s"},
		"a success among failures": {[]span{{0, 4}, {4.5, 9}}, "budget 8s"},
		"a second outage":          {[]span{{0, 2}, {20, 20.5}}, "want failures only within 8s"},
		"no recovery":              {[]span{{0, 30}}, "still failing"},
	} {
		// The streams of the tenants start together, so only the batch logins of one tenant set the resolution.
		const rate = minLoginRate/2 - storedRate
		s := series{rate: rate, events: steady(rate, c.failing...)}
		testutil.WantError(t, name, s.enough(killed), "")
		err := s.evaluate(r, killed, moments)
		testutil.WantError(t, name, err, c.want)
		if err != nil && !conformance.IsFailure(err) {
			t.Errorf("%s is inconclusive, want a failure: %v", name, err)
		}
	}
}

func TestEnoughOperations(t *testing.T) {
	s := series{rate: 50, events: steady(50, span{0, 5})}
	if err := s.enough(killed); err != nil {
		t.Error(err)
	}
	s.rate = 60
	if err := s.enough(killed); err == nil || !strings.Contains(err.Error(), "want at least 1890") {
		t.Errorf("with too few operations: %v", err)
	}
	s = series{rate: 50, events: timeline.Between(steady(50), after(-3), after(60)), since: after(-3)}
	if err := s.enough(killed); err != nil {
		t.Errorf("the trial before has had those of the first two seconds: %v", err)
	}
	broken := series{rate: 50, events: steady(50, span{-4, -3.9})}
	if err := broken.enough(killed); err == nil || !strings.Contains(err.Error(), "failed before the fault: HTTP 503") {
		t.Errorf("with failures before the fault: %v", err)
	}
}

func TestPlanSteps(t *testing.T) {
	for trials, want := range map[int]int{0: 5, 1: 5, 5: 5, 6: 10} {
		steps := planSteps([]string{"vault-0", "vault-1", "vault-2"}, trials, rand.New(rand.NewPCG(1, 2)))
		kinds := map[string]int{}
		for i, s := range steps {
			kinds[s.Kind]++
			if s.N != i+1 {
				t.Errorf("%d trials: step %d has the number %d", trials, i, s.N)
			}
		}
		if len(steps) != want || kinds[killActive] != want/5 || kinds[drainNode] != 3*want/5 || kinds[cutZone] != want/5 {
			t.Errorf("%d trials: %d steps, %v; want %d", trials, len(steps), kinds, want)
		}
	}
}

func TestEachStepCreatesItsFault(t *testing.T) {
	f := &tenantLoad{r: &conformance.Case{Budget: time.Second, Faults: &fault.Env{}, Target: &target.Target{}}}
	var states []target.PodState
	for _, n := range []string{"0", "1", "2"} {
		pod := corev1.Pod{Name: "vault-" + n, Spec: corev1.PodSpec{NodeName: "node-" + n}}
		states = append(states, target.PodState{Pod: pod, Zone: "zone-" + n})
	}
	for _, s := range planSteps([]string{"vault-0", "vault-1", "vault-2"}, 1, rand.New(rand.NewPCG(1, 2))) {
		p := f.plan(s)
		made, err := p.Make(context.Background(), states, states[1])
		if err != nil {
			t.Fatal(err)
		}
		want, lasts := "vault-1", false
		switch s.Kind {
		case drainNode:
			want = "node-" + strings.TrimPrefix(s.Target, "vault-")
		case cutZone:
			want, lasts = "zone-1", true
		}
		if !strings.Contains(made.Target(), want) || (p.Hold != nil) != lasts {
			t.Errorf("%s is a %s of %s, want of %s", s, made.Kind(), made.Target(), want)
		}
	}
	gone := f.plan(planSteps([]string{"vault-9"}, 1, rand.New(rand.NewPCG(1, 2)))[1])
	if _, err := gone.Make(context.Background(), states, states[0]); err == nil || !strings.Contains(err.Error(), "pod vault-9 no longer exists") {
		t.Errorf("a pod that is gone: %v", err)
	}
}

func TestCheckClockSkew(t *testing.T) {
	entries := []journal.Entry{{Due: after(0), TookMS: 2000}, {Due: after(1), TookMS: 20}}
	for seconds, want := range map[float64]string{2: "", 4.9: "", 5.1: "either it has stopped", 0.9: "its node's clock is wrong"} {
		err := checkClockSkew(entries, after(seconds))
		if (want == "") != (err == nil) || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%.1f s later: %v, want %q", seconds, err, want)
		}
	}
	if err := checkClockSkew(nil, noon); err == nil {
		t.Error("got no error for an application without operations")
	}
}

func TestTenantOperationsAreLogged(t *testing.T) {
	var file bytes.Buffer
	f := &tenantLoad{record: timeline.New(&file)}
	f.keep(series{name: "login", events: steady(1, span{0, 1})}, series{name: "a_kv", events: steady(2)})
	got, err := timeline.Read(&file)
	if err != nil {
		t.Fatal(err)
	}
	by := map[string]int{}
	for _, e := range got {
		by[e.Subject]++
		if !e.OK && (e.Subject != "login" || e.Detail != "HTTP 503" || !e.At.Equal(noon)) {
			t.Errorf("one that failed: %+v", e)
		}
	}
	if !maps.Equal(by, map[string]int{"login": 35, "a_kv": 70}) {
		t.Errorf("it holds %v", by)
	}
}

func TestApplicationRatesMatchTheManifest(t *testing.T) {
	text, err := fs.ReadFile(tenant.FS, "app/deployment.yaml")
	if err != nil || !strings.Contains(string(text), fmt.Sprintf("- -rate=%d\n            - -postgres-rate=%d\n", appRate, connectRate)) {
		t.Errorf("deploy/tenant does not tell the application of %d operations a second (%v)", appRate, err)
	}
}

func TestTheLedger(t *testing.T) {
	l, tenant := ledger{}, tenancy.NewTenant("a")
	in := func(account string, ok bool) journal.Entry {
		return journal.Entry{Kind: journal.Postgres, OK: ok, Account: account}
	}
	l.used(tenant, []journal.Entry{in("v-1", true), in("v-1", true), in("v-2", false), {Kind: journal.KV, OK: true}})
	l.used(tenant, []journal.Entry{in("v-2", true)})
	b := l.of(tenant)
	if b.current != "v-2" || b.changes != 1 {
		t.Errorf("it came in last with %s after %d changes, want v-2 after 1", b.current, b.changes)
	}
	b.recordExpiries([]workload.Account{{Name: "v-1", ValidUntil: after(10)}, {Name: "v-2", ValidUntil: after(60)}})
	b.recordExpiries([]workload.Account{{Name: "v-1", ValidUntil: after(10)}, {Name: "v-2", ValidUntil: after(100)}, {Name: "v-3", ValidUntil: after(160)}})
	if b.renewals != 1 {
		t.Errorf("%d renewals, want 1: a new account is not a renewal", b.renewals)
	}
}

func TestEachLeaseHasItsAccount(t *testing.T) {
	account := func(name string, until float64) workload.Account {
		return workload.Account{Name: name, ValidUntil: after(until)}
	}
	for name, c := range map[string]struct {
		leases   []string
		accounts []workload.Account
		current  string
		want     string
	}{
		"as it should be":      {[]string{"x", "y"}, []workload.Account{account("v-1", 60), account("v-2", 60)}, "v-1", ""},
		"about to be dropped":  {[]string{"x"}, []workload.Account{account("v-1", -20)}, "v-1", ""},
		"nothing":              {nil, nil, "", ""},
		"an account left over": {[]string{"x"}, []workload.Account{account("v-1", 60), account("v-2", 60)}, "v-1", "2 accounts (v-1, v-2) and Vault has 1 leases (x); want no account left behind"},
		"never dropped":        {[]string{"x", "y"}, []workload.Account{account("v-1", 60), account("v-2", -40)}, "v-1", "accounts v-2 (valid until 11:59:20.000) are left behind"},
		"a lease without one":  {[]string{"x", "y"}, []workload.Account{account("v-1", 60)}, "v-1", "Vault has 2 leases (x, y) and PostgreSQL has 1 accounts (v-1); want no lease whose account is lost"},
		"not the one in use":   {[]string{"x"}, []workload.Account{account("v-1", 60)}, "v-2", "account v-2, which the application uses"},
	} {
		err := leaseState{tenant: "a", leases: c.leases, accounts: c.accounts}.accounted(c.current, noon)
		testutil.WantError(t, name, err, c.want)
	}
	if err := (leaseState{tenant: "a"}).emptied(); err != nil {
		t.Error(err)
	}
	for _, s := range []leaseState{{leases: []string{"x"}}, {accounts: []workload.Account{account("v-1", 60)}}} {
		if err := s.emptied(); err == nil {
			t.Errorf("%+v is nothing left", s)
		}
	}
}

func TestRereadEntriesCountOnce(t *testing.T) {
	entries := []journal.Entry{
		{Kind: journal.Postgres, OK: true, Account: "first", Due: noon},
		{Kind: journal.Postgres, OK: true, Account: "second", Due: after(1)},
	}
	accounts := ledger{}
	accounts.used(tenancy.Tenant{}, entries)
	accounts.used(tenancy.Tenant{}, entries)
	if changes := accounts.of(tenancy.Tenant{}).changes; changes != 1 {
		t.Errorf("%d changes of the account, want 1", changes)
	}
}
