package routing

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

var act11 = conformance.Check{
	ID: "ACT-11", Area: area, Level: conformance.Must,
	Title:     "a pod serves requests once it is labeled active",
	Profiles:  conformance.ProfileQuick,
	Assertion: "a pod can serve requests within the budget after it is labeled vault-active=true, and no operation fails on it in between",
	Source:    "hashicorp/vault vault/ha.go: advertiseLeader comes before postUnseal",
	Observe:   "every change of the label to true under load, compared with the pod's sys/leader and the first response that names the pod",
	Last:      true,
	Needs:     conformance.NeedStandby | conformance.NeedActiveRoute | conformance.NeedFence,
	Budget:    conformance.Budget{P95: time.Second},
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "A pod is labeled active before it can serve requests",
		Impact:  "On every failover, clients wait from the label change until the pod can serve.",
		Fix:     "Check the run's timeline for what the pod was waiting for. Large amounts of data and many leases take long to load.",
	},
}

var _ = conformance.Assert(act11, conformance.Chaos, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	g.Expect(r.Budget).To(BeNumerically(">", 0), conformance.Because("no budget is set for the early label"))

	r.By("finding the pods that were labeled active in this run")
	conformance.Prepare(trial.CaughtUp(ctx, r))
	events := r.Log.Events()
	published := labelPeriods(events)
	r.Measure("labels_published_total", float64(len(published)))
	const noFailover = "no pod was newly labeled active under load in this run: run this check together with checks that " +
		"inject faults, such as RES-*"
	g.Expect(len(published)).To(BeNumerically(">", 1), r.Inconclusive(noFailover)) // the first is the initial state
	published = underLoad(events, published)
	g.Expect(len(published)).To(BeNumerically(">", 0), r.Inconclusive(noFailover))

	r.By("checking when each could serve requests")
	worst := time.Duration(0)
	var errs []error
	for _, p := range published {
		// The prober takes two samples of the contention per second, and whatever delayed Vault began earlier.
		machine := r.Traffic.Machine(events, p.at.Add(-time.Second), p.waitEnd().Add(time.Second))
		err := evaluateLabel(ctx, r, p, machine)
		if !p.serves.IsZero() && !conformance.IsOverloaded(err) {
			worst = max(worst, p.serves.Sub(p.at))
		}
		errs = append(errs, err)
	}
	r.Measure("label_before_service_ms", float64(worst.Milliseconds()))
	return r.Proven(trial.JoinSamples(r, errs))
})

// evaluateLabel returns the result of one failover.
func evaluateLabel(ctx context.Context, r *conformance.Case, p labelPeriod, machine conformance.Machine) error {
	return trial.Sample(r, machine, func(budget time.Duration) error {
		period := p
		if budget > r.Budget && machine.Overload() != "" {
			period.failed = nil // a stalled machine can reorder the label, the role and the responses
		}
		return expectAll(ctx, r, period, serveWithin(budget))
	})
}

// labelPeriod is a period in which a pod was labeled active.
type labelPeriod struct {
	pod     string
	at, end time.Time // when the label was true
	serves  time.Time // when the pod could serve: never before at, and zero if not before end
	failed  []timeline.Event
}

// labelPeriods returns all such periods, except those in which a check set the label.
func labelPeriods(events []timeline.Event) []labelPeriod {
	if len(events) == 0 {
		return nil
	}
	begin, end := events[0].At, events[len(events)-1].At.Add(time.Nanosecond)
	pods := map[string]bool{}
	var found []labelPeriod
	for _, e := range events {
		if e.Kind != timeline.Label || pods[e.Subject] {
			continue
		}
		pods[e.Subject] = true
		tampered := tamperings(events, e.Subject, end)
		for _, s := range labeled(events, e.Subject, begin, end) {
			if slices.ContainsFunc(tampered, func(t span) bool { return !s.from.Before(t.from) && s.from.Before(t.to) }) {
				continue
			}
			p := labelPeriod{pod: e.Subject, at: s.from, end: s.to}
			p.watch(events)
			found = append(found, p)
		}
	}
	return found
}

// underLoad returns the periods that began while clients sent requests. Without requests, as in a rehearsal's
// step-down, only the roles show when a pod serves, and they are sampled less often than the budget requires.
func underLoad(events []timeline.Event, all []labelPeriod) []labelPeriod {
	return slices.DeleteFunc(slices.Clone(all), func(p labelPeriod) bool {
		return !slices.ContainsFunc(events, func(e timeline.Event) bool {
			return e.Kind == timeline.Operation && e.At.Before(p.at.Add(time.Second)) && e.End().After(p.at)
		})
	})
}

// watch finds when the pod could first serve, and the operations that failed on it before that.
func (p *labelPeriod) watch(events []timeline.Event) {
	isActive := func(v string) bool { return v == "active" }
	if active := intervalsWhere(events, timeline.Leader, p.pod, isActive, p.at, p.end); len(active) > 0 {
		p.serves = active[0].from
	}
	for _, e := range events {
		if e.Kind != timeline.Operation || e.Value != p.pod || !e.OK || e.End().Before(p.at) || !e.End().Before(p.end) {
			continue
		}
		if p.serves.IsZero() || e.End().Before(p.serves) {
			p.serves = e.End()
		}
	}
	for _, e := range events {
		if e.Kind == timeline.Operation && e.Value == p.pod && !e.OK && !e.At.Before(p.at) && e.End().Before(p.waitEnd()) {
			p.failed = append(p.failed, e)
		}
	}
}

// serveWithin fails if the pod was labeled too long before it could serve, or an operation failed meanwhile.
func serveWithin(budget time.Duration) OmegaMatcher {
	return conformance.Matcher(func(p labelPeriod) error {
		switch {
		case p.serves.IsZero() && p.end.Sub(p.at) > budget:
			return fmt.Errorf("pod %s was labeled active from %s to %s but could not serve requests in that time; "+
				"want it to serve within %s", p.pod, trial.Clock(p.at), trial.Clock(p.end), budget)
		case len(p.failed) > 0:
			return fmt.Errorf("%d operations failed on pod %s, which was labeled active at %s but could not serve yet; "+
				"the first failed at %s: %s",
				len(p.failed), p.pod, trial.Clock(p.at), trial.Clock(p.failed[0].At), p.failed[0].Detail)
		case p.serves.Sub(p.at) > budget:
			return fmt.Errorf("pod %s was labeled active at %s and could serve requests only %s later; want within %s",
				p.pod, trial.Clock(p.at), trial.Round(p.serves.Sub(p.at)), budget)
		}
		return nil
	})
}

// waitEnd returns when the pod could serve or, if it never could, when it lost the label.
func (p labelPeriod) waitEnd() time.Time {
	if p.serves.IsZero() {
		return p.end
	}
	return p.serves
}

// tamperings returns the periods in which a check overrode a pod's labels.
func tamperings(events []timeline.Event, pod string, end time.Time) []span {
	what := (&fault.LabelTamper{}).Kind() + " of " + pod
	var spans []span
	open := map[string]time.Time{} // by fault
	for _, e := range events {
		if e.Kind != timeline.Fault || e.Detail != what {
			continue
		}
		since, isOpen := open[e.Subject]
		switch {
		case e.Value == "recovered" && isOpen:
			spans = append(spans, span{since, e.At})
			delete(open, e.Subject)
		case !isOpen && e.Value != "recovered":
			open[e.Subject] = e.At
		}
	}
	for _, since := range open {
		spans = append(spans, span{since, end})
	}
	return spans
}
