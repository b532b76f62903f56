package vaulttest

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/onsi/gomega/gcustom"
	"github.com/onsi/gomega/types"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/trial"
	"github.com/vaultproof/vaultproof/suites/internal/measure"
)

// Outage is a period without service, from Start to End. Open means that it outlasted the observation.
type Outage = probe.Window

// Result is the effect of one fault.
type Result struct {
	// Fault describes it, such as "process-kill of vault-0".
	Fault string
	// App is the sum of your application's outages. Vault is that of the prober, a client in a pod that reconnects at
	// once. Length returns the time, and LowerBound whether the client failed to recover during the fault.
	App, Vault Outage
	// Calls counts the calls of your function since the injection, and Errors the failed ones by their message.
	Calls  int
	Errors map[string]int
	// At is the time of the injection, and Outages lists the parts of App.
	At      time.Time
	Outages []Outage
	// Held is how long the fault lasted, and Observed how long the application was called afterward.
	Held, Observed time.Duration
	// Lag is the longest time for which the application was out while Vault was serving. For an outage that began after
	// Vault was healthy again, it counts from then, unless calls were only slow or Vault was out too.
	Lag time.Duration
	// Baseline and Latency are the median latencies of the successful calls before and during the fault.
	Baseline, Latency time.Duration
	// LeaderChanges counts how often a pod became active until Vault had recovered, even if it had been active before.
	LeaderChanges int
	// Sealed lists the pods that were sealed when the fault ended or, with auto-unseal, did not respond.
	Sealed []string
	// Promises has Vault's results for routing, re-unseal, custody and writes; see [KeepPromises].
	Promises []report.Promise
	// Restarts and Unready, the times without a ready pod, cover the namespaces of the test's tenants and port-forwards.
	Restarts []Restart
	Unready  []Outage
	// ChangedSecrets lists the tenants' KV secrets that were overwritten or deleted.
	ChangedSecrets []string
	// Alerts is nil without Options.Prometheus.
	Alerts *report.Alerts
	// Untested explains what the result does not show, such as the renewal of a long-lived token.
	Untested []string
	// Report is the path of the report page. Its directory also has the timeline and, unless the fault of Verify affected
	// only tenants, the client history and Vault's logs.
	Report string

	evidence     *measure.Evidence
	noApp        bool     // App is the prober's outage
	lost         []string // the tokens and leases that were not replaced
	stillUnready []string // replicas of workloads that kept a ready pod
	missed       string   // why the fault cannot have reached the application
	idle         bool     // it missed the fault because it did not use Vault
	usesDatabase bool
	unstable     bool    // Vault was out for a quarter of the time after its recovery
	contention   float64 // of the machine while the application was out
	lastError    string
	total        bool     // Vault could not serve the application until the fault ended
	vaultOutages []Outage // the parts of Vault
}

func (m *measurement) result(a *application, i measure.Injection) Result {
	now := time.Now()
	r := Result{
		Fault: i.Kind + " of " + i.Target, Vault: i.Outage, At: i.At, Held: m.ended.Sub(i.At), Observed: now.Sub(m.ended),
		Baseline: a.baseline, Latency: probe.Measure(a.events(false), i.At, m.ended).P50, total: !m.vaultServed || m.blocksSome,
		vaultOutages: i.Outages, LeaderChanges: i.LeaderChanges, Sealed: i.Sealed, Alerts: i.Alerts,
	}
	calls := a.events(true)
	// A call that was pending at the injection counts.
	r.Outages = slices.DeleteFunc(probe.Outages(calls, time.Time{}, now), func(w Outage) bool { return w.End.Before(i.At) })
	calls = slices.DeleteFunc(calls, func(e timeline.Event) bool { return e.End().Before(i.At) })
	r.App = probe.Total(r.Outages)
	for _, call := range calls {
		if call.LatencyMS > 0 || r.lastError == "" { // a pending call has no error yet
			r.lastError = cmp.Or(call.Detail, r.lastError)
		}
	}
	r.Calls = len(calls)
	r.Errors = probe.Measure(calls, time.Time{}, now).Errors
	r.App.CutShort, r.Vault.CutShort = !a.servedByUndo, !m.vaultServed
	again := slices.DeleteFunc(slices.Clone(i.Outages), func(w Outage) bool { return w.Start.Before(i.Recovered) })
	r.unstable = probe.Total(again).Length() > now.Sub(i.Recovered)/4
	if m.blocksSome {
		i.Outages = append([]Outage{{Start: i.At, End: m.ended}}, i.Outages...)
	}
	var slow time.Duration
	for _, outage := range r.Outages {
		from := timeline.Earlier(outage.Start, i.Recovered)
		overlaps := func(down Outage) bool { return down.Start.Before(outage.End) && down.End.After(outage.Start) }
		if slices.ContainsFunc(i.Outages, overlaps) {
			from = outage.Start
		} else if m.onlySlow(calls, outage) {
			from = outage.Start
			slow += outage.Length()
		}
		for _, down := range i.Outages {
			if down.End.After(from) && down.Start.Before(outage.End) {
				r.Lag = max(r.Lag, down.Start.Sub(from))
				from = down.End
			}
		}
		r.Lag = max(r.Lag, outage.End.Sub(from))
	}
	if m.errorsOnly { // recurring timeouts add up
		r.Lag = max(r.Lag, slow)
	}
	return r
}

// onlySlow reports whether an outage has no errors other than timeouts, which a busy machine causes at any time. Where
// latency counts, it accepts only one.
func (m *measurement) onlySlow(calls []timeline.Event, outage Outage) bool {
	failed := slices.DeleteFunc(slices.Clone(calls), func(e timeline.Event) bool {
		return e.OK || e.At.Before(outage.Start) || e.At.After(outage.End)
	})
	refused := slices.ContainsFunc(failed, func(e timeline.Event) bool { return e.End().Sub(e.At) < callTimeout })
	return !refused && (m.errorsOnly || len(failed) <= 1)
}

// affected reports whether a call failed, or was slow during the fault.
func (r Result) affected() bool {
	return len(r.Errors) > 0 || len(r.Outages) > 0 && r.App.Start.Before(r.At.Add(r.Held))
}

// stuck reports whether the application was still out at the end, or did not recover while Vault was serving.
func (r Result) stuck() bool { return r.App.Open || r.App.CutShort && !r.total }

// withoutApplication makes the prober the client that [RecoverWithin] evaluates.
func (r Result) withoutApplication() Result {
	r.noApp, r.App = true, probe.Total(r.vaultOutages)
	r.App.CutShort = r.Vault.CutShort
	return r
}

// summary is the first line of String.
func (r Result) summary() string {
	if r.noApp {
		return fmt.Sprintf("%s: Vault was out for %s", r.Fault, length(r.App, r.App.Open))
	}
	return fmt.Sprintf("%s: the application was out for %s, and Vault for %s", r.Fault,
		length(r.App, r.stuck()), length(r.Vault, r.Vault.Open))
}

// String shows both outages, the application's most frequent error, when it was out, and the path of the report.
func (r Result) String() string {
	text := r.summary()
	failed, usual := 0, ""
	for _, message := range slices.Sorted(maps.Keys(r.Errors)) {
		failed += r.Errors[message]
		if r.Errors[message] > r.Errors[usual] {
			usual = message
		}
	}
	if failed > 0 {
		text += fmt.Sprintf("\n  %d of %d calls failed, most often with: %s", failed, r.Calls, usual)
	}
	since := func(at time.Time) time.Duration { return elapsed(r.At, at) }
	text += fmt.Sprintf("\n  the fault lasted %s, and the observation another %s",
		since(r.At.Add(r.Held)), r.Observed.Round(time.Second))
	if !r.noApp {
		text += fmt.Sprintf("; median latency %s before the fault, %s during it",
			r.Baseline.Round(time.Millisecond), r.Latency.Round(time.Millisecond))
	}
	for _, w := range r.vaultOutages {
		text += fmt.Sprintf("\n  %s to %s: Vault was out", since(w.Start), since(w.End))
	}
	for n, w := range r.Outages {
		if n < 3 || n == len(r.Outages)-1 {
			text += fmt.Sprintf("\n  %s to %s: the application was out; %s", since(w.Start), since(w.End), w.FirstError)
		}
	}
	for _, w := range r.Unready {
		text += fmt.Sprintf("\n  %s to %s: %s", since(w.Start), since(w.End), w.FirstError)
	}
	for _, c := range r.Restarts {
		if c.Container == "" {
			text += fmt.Sprintf("\n  %s: pod %s was deleted", since(c.At), c.Pod)
			continue
		}
		text += fmt.Sprintf("\n  %s: container %s of pod %s exited after logging:\n    %s",
			since(c.At), c.Container, c.Pod, strings.ReplaceAll(c.Log, "\n", "\n    "))
	}
	if r.Lag >= time.Second {
		text += fmt.Sprintf("\n  it was out %s after Vault had resumed; the last error: %s",
			trial.Round(r.Lag), cmp.Or(r.lastError, "none"))
	}
	for _, path := range r.ChangedSecrets {
		text += "\n  secret " + path + " was overwritten or deleted"
	}
	if r.missed != "" {
		text += "\n  the fault cannot have reached the application: " + r.missed
	}
	return strings.Join(slices.Concat([]string{text}, r.stillUnready, r.lost, r.Untested), "\n  ") + reportLine(r.Report)
}

func length(w Outage, unfinished bool) string {
	if unfinished {
		return fmt.Sprintf("at least %s, without recovering", trial.Round(w.Length()))
	}
	return trial.Round(w.Length()).String()
}

// RecoverWithin matches a [Result] if the application recovered during the fault, and was out for at most limit.
// Without an application, it evaluates Vault's outage.
func RecoverWithin(limit time.Duration) types.GomegaMatcher {
	return gcustom.MakeMatcher(func(r Result) (bool, error) {
		return r.Calls > 0 && !r.App.LowerBound() && r.App.Length() <= limit, nil
	}).WithTemplate("Expected {{if call .Data .Actual}}Vault{{else}}the application{{end}} {{.To}} recover within "+
		limit.String()+"\n{{.Actual}}{{if .Actual.Vault.CutShort}}\n"+
		"Vault was out until the fault ended: to allow that, use ResumeWithin{{end}}",
		func(r Result) bool { return r.noApp })
}

// requireApplication keeps a comparison with Vault from passing for a result that has only Vault.
func (r Result) requireApplication() error {
	if r.noApp {
		return errors.New("this matcher compares an application with Vault: pass one to Inject, or use RecoverWithin")
	}
	return nil
}

// ResumeWithin matches a [Result] if the application resumed within limit after Vault did, and kept working; see
// Result.Lag. Unlike the other matchers, it accepts a fault during which Vault cannot serve, such as [SealAll].
func ResumeWithin(limit time.Duration) types.GomegaMatcher {
	return gcustom.MakeMatcher(func(r Result) (bool, error) {
		return r.Calls > 0 && !r.stuck() && r.Lag <= limit, r.requireApplication()
	}).WithTemplate("Expected the application {{.To}} resume within {{.Data}} after Vault, and keep working\n{{.Actual}}", limit)
}

// KeepPromises matches a [Result] if Vault violated no promise, and the named ones are verified to have held. The default
// is report.Writes, which every fault tests: routing requires a failover, and re-unseal a restart.
func KeepPromises(verified ...report.PromiseName) types.GomegaMatcher {
	if len(verified) == 0 {
		verified = []report.PromiseName{report.Writes}
	}
	return gcustom.MakeMatcher(func(r Result) (bool, error) {
		missing := sets.New(verified...)
		for _, p := range r.Promises {
			if len(p.Violations) > 0 {
				return false, nil
			} else if p.Status == report.Held {
				missing.Delete(p.Name)
			}
		}
		return len(missing) == 0, nil
	}).WithTemplate("Expected Vault {{.To}} keep its promises, with evidence for {{.Data}}"+promisesTemplate, verified)
}
