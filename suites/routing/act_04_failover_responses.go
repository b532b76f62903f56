package routing

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/base/english"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/promisecheck"
	"github.com/vaultproof/vaultproof/pkg/record/history"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

var act04 = conformance.Check{
	ID: "ACT-04", Area: area, Level: conformance.Must,
	Title:    "routing follows the active pod in every failover",
	Profiles: conformance.ProfileQuick | conformance.ProfileFailover,
	Assertion: "during every failover, only the active pod returns successful responses; " +
		"while there is a leader, the Service routes to no other pod for longer than this check's budget; " +
		"outages stay within the fault's budget, or within this check's budget when no fault is injected",
	Source: "hashicorp/vault#21473, hashicorp/vault#8522",
	Observe: "sys/leader of every pod every 250 ms, and every 10 to 50 ms during a failover, " +
		"labels, EndpointSlices and the X-Vault-Hostname header of every response, on one clock: " +
		"which pod responded and which was active, and how long no pod or two pods were active; if responses name no pod, " +
		"responses while no pod was active and stale reads; outages that began while no check was disrupting Vault",
	Last:  true,
	Needs: conformance.NeedStandby,
	// Applies to an outage that begins while no check is disrupting Vault, such as an extra election after a
	// pod returns. Same as after a graceful delete (RES-01).
	Budget: conformance.Budget{P95: 8 * time.Second, Election: 6 * time.Second},
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskData,
		Problem: "Clients waited too long for an active pod, or an inactive pod responded",
		Impact: "Requests fail while no pod is active. " +
			"A pod that is not active can return stale data, or acknowledge a write that is not stored.",
		Fix: "Check the run's timeline for which pod was active and which responded. " +
			"Route clients through a Service that selects only the active pod.",
	},
}

// A standby that forwards a request returns the active pod's headers, including X-Vault-Hostname. A response
// therefore names the pod that executed the request, and forwarding does not look like a stale response.
var _ = conformance.Assert(act04, conformance.Chaos, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	r.By("evaluating the routing promise over the record of the run")
	routing := r.Proven(trial.RoutingConverged(ctx, r))

	r.By("finding the failovers of this run")
	conformance.Prepare(trial.CaughtUp(ctx, r))
	var faults []report.Fault
	r.AmendFaults(func(f *report.Fault) { faults = append(faults, *f) })
	events := r.Log.Events()
	failovers := failoversIn(events)
	r.Measure("failovers_total", float64(failovers))
	g.Expect(failovers).NotTo(BeZero(), r.Inconclusive("no failover happened in this run: "+
		"run this check together with checks that inject faults, such as RES-*"))

	if !endpointsFollowed(events) {
		r.PassesAs("no outage exceeded its budget")
		r.Omit("whether Service %s routes only to the active pod", r.Target.ActiveService)
	}

	r.By("checking which pod served each request")
	from, to := loadPeriod(events)
	seen := probe.Route(events, r.Target.ActiveService, from, to)
	r.Measure("answers_total", float64(seen.Answers))
	for name, value := range seen.Measurements() {
		r.Measure(name, value)
	}
	g.Expect(seen.Answers+seen.Unnamed).NotTo(BeZero(), r.Inconclusive("cannot determine which pods respond: no operation succeeded"))
	traits := trial.TraitsOf(ctx, r)
	g.Expect(withoutStandbyReads(seen.Strays, traits)).To(haveNoInactiveResponder())
	if seen.Answers == 0 && !traits.StandbyReads {
		g.Expect(history.Stale(history.WithoutResumed(r.Traffic.Ops(), events), events)).To(haveNoStaleRead())
	}

	r.By("comparing each outage with its budget")
	outages, longest := spontaneousOutages(r, events, from, to, traits)
	r.Measure("unprovoked_outage_ms", math.Round(longest.Outage.MS()))
	spontaneous := expectAll(ctx, r, outages, endWithinBudget(r))
	if spontaneous == nil && longest.Outage.Length() >= probe.Patience {
		r.Remark("%s", describeOutage(longest, r.Budget))
	}
	tooLong := trial.JoinErrors([]error{expectAll(ctx, r, faults, meetTheirBudgets(r, traits)), spontaneous})
	return r.Proven(trial.JoinErrors([]error{routing, tooLong})) // the routing explains the outages
})

// endpointsFollowed reports whether the endpoints were seen to follow the active pod. The absence of a violation does
// not show that: a Service of all pods has none either.
func endpointsFollowed(events []timeline.Event) bool {
	promise, _ := promisecheck.Routing(events)
	return promise.Status == report.Held
}

// withoutStandbyReads drops the reads served by standbys if this Vault supports that. It keeps responses from a pod
// that was sealed, or unreachable while another pod was active, which are never legitimate.
func withoutStandbyReads(strays []probe.Answer, traits target.Traits) []probe.Answer {
	return slices.DeleteFunc(slices.Clone(strays), func(a probe.Answer) bool {
		standby := a.Pod == "" || !slices.ContainsFunc(a.Said, func(status string) bool { return status != "standby" })
		return traits.StandbyReads && a.Operation == string(history.Read) && standby
	})
}

// haveNoStaleRead evaluates responses that do not name their pod. An inactive pod would reveal itself by stale data.
func haveNoStaleRead() OmegaMatcher {
	return conformance.Matcher(func(stale []history.Anomaly) error {
		if len(stale) == 0 {
			return nil
		}
		return fmt.Errorf("%d reads returned stale data, which indicates a pod that is no longer active; first: %s (hashicorp/vault#21473)",
			len(stale), stale[0])
	})
}

// loadPeriod returns the period in which the load ran and the pods were polled.
func loadPeriod(events []timeline.Event) (from, to time.Time) {
	for _, e := range events {
		if e.Kind != timeline.Operation {
			continue
		}
		if from.IsZero() {
			from = e.At
		}
		to = e.At.Add(time.Nanosecond)
	}
	return from, to
}

// failoversIn counts the changes of the active pod.
func failoversIn(events []timeline.Event) (n int) {
	active := ""
	for _, e := range events {
		if e.Kind != timeline.Leader || e.Value != "active" || e.Subject == active {
			continue
		}
		if active != "" {
			n++
		}
		active = e.Subject
	}
	return n
}

// haveNoInactiveResponder fails if a pod served a request while it reported that it was not active.
func haveNoInactiveResponder() OmegaMatcher {
	return conformance.Matcher(func(strays []probe.Answer) error {
		if len(strays) == 0 {
			return nil
		}
		first := strays[0]
		if first.Pod == "" {
			return fmt.Errorf("%d responses came from a pod that was not active; first: a request (%s) scheduled for %s succeeded at "+
				"%s, while every pod reported that it was not active; only the active pod may serve requests (hashicorp/vault#21473)",
				len(strays), first.Operation, trial.Clock(first.Due), trial.Clock(first.At))
		}
		status := "reported no status"
		if len(first.Said) > 0 {
			status = "reported " + strings.Join(first.Said, ", then ")
		}
		return fmt.Errorf("%d responses came from a pod that was not active; first: pod %s served a request (%s) at %s, "+
			"although since %s it had %s, while %s active; only the active pod may serve requests (hashicorp/vault#21473)",
			len(strays), first.Pod, first.Operation, trial.Clock(first.At), trial.Clock(first.Due), status, podsWithVerb(first.Active))
	})
}

// podsWithVerb formats pods as a subject with the matching verb, such as "a and b were".
func podsWithVerb(pods []string) string {
	if len(pods) == 0 {
		return "no pod was"
	}
	return strings.Join(pods, " and ") + english.Plural(len(pods), " was", " were")
}

// meetTheirBudgets checks the outages of each check against its budget: the 95th percentile, or the longest of fewer
// than twenty. It leaves out an overrun whose timing is unreliable, which the check of that fault reports.
func meetTheirBudgets(r *conformance.Case, traits target.Traits) OmegaMatcher {
	return conformance.Matcher(func(faults []report.Fault) error {
		reliable := slices.DeleteFunc(slices.Clone(faults), func(f report.Fault) bool { return f.BudgetMS <= 0 })
		samples := make([]error, len(reliable))
		for i, f := range reliable {
			if f.Unjudged == "" {
				continue
			}
			reliable[i].OutageMS, reliable[i].LowerBound = 0, false
			if err := overruns([]report.Fault{f}, traits); err != nil {
				samples[i] = r.Inconclusive("%w; but the timing is unreliable: %s", err, f.Unjudged)
			}
		}
		if err := overruns(reliable, traits); err != nil {
			return err
		}
		return trial.JoinSamples(r, samples)
	})
}

func overruns(faults []report.Fault, traits target.Traits) error {
	byCheck := map[string][]report.Fault{}
	for _, f := range faults {
		if f.BudgetMS > 0 {
			byCheck[f.Check] = append(byCheck[f.Check], f)
		}
	}
	var errs []error
	for _, check := range slices.Sorted(maps.Keys(byCheck)) {
		byOutage := func(a, b report.Fault) int { return cmp.Compare(a.OutageMS, b.OutageMS) }
		sorted := slices.SortedFunc(slices.Values(byCheck[check]), byOutage)
		worst := sorted[int(math.Ceil(0.95*float64(len(sorted))))-1]
		if i := slices.IndexFunc(sorted, func(f report.Fault) bool { return f.LowerBound }); i >= 0 {
			f := sorted[i]
			errs = append(errs, fmt.Errorf("Vault was unavailable for at least %.0f ms after %s (%s of %s), and did not recover "+
				"by itself, budget %.0f ms", f.OutageMS, f.ID, f.Kind, f.Target, f.BudgetMS))
		} else if worst.OutageMS > worst.BudgetMS {
			errs = append(errs, fmt.Errorf("Vault was unavailable for %.0f ms after %s (%s of %s), budget %.0f ms%s",
				worst.OutageMS, worst.ID, worst.Kind, worst.Target, worst.BudgetMS, trial.Setting(traits)))
		}
	}
	return errors.Join(errs...)
}
