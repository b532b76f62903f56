package tenancy

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

// overloadFunc reports whether the machine was overloaded between two instants.
type overloadFunc func(from, to time.Time) bool

// overloadIn uses the prober's measurements. They say nothing about a Vault on other machines.
func overloadIn(r *conformance.Case, events []timeline.Event) overloadFunc {
	samples := slices.DeleteFunc(slices.Clone(events), func(e timeline.Event) bool { return e.Kind != timeline.Contention })
	return func(from, to time.Time) bool {
		return !r.Traffic.Apart && r.Traffic.Machine(samples, from, to).Overload() != ""
	}
}

// halveLoad halves the load until the check ends. Logins and the tenant cluster cost as much CPU time as that load, and
// on two cores all of them together made an active Vault lose its leadership without any fault.
func halveLoad(ctx context.Context, r *conformance.Case) error {
	r.DeferCleanup(func(ctx context.Context) error {
		if err := r.Traffic.ReduceRate(ctx, 1); err != nil {
			return err
		}
		return r.Traffic.Flow(ctx, trial.Calm) // counts as the traffic before the next fault
	})
	return r.Traffic.ReduceRate(ctx, 2)
}

// ping times a request to the tenants' API server. It takes milliseconds, and Vault has no part in it.
func (e *Env) ping(ctx context.Context) outcome {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	o := outcome{began: time.Now()}
	o.err = e.Cluster.Client.Discovery().RESTClient().Get().AbsPath("/version").Do(ctx).Error()
	o.took = time.Since(o.began)
	return o
}

// overloadBy uses pings, for checks that run before the prober starts.
func overloadBy(pings []outcome) overloadFunc {
	return func(from, to time.Time) bool {
		return slices.ContainsFunc(pings, func(o outcome) bool {
			return conformance.Machine{Late: o.took}.Overload() != "" && o.began.Before(to) && o.began.Add(o.took).After(from)
		})
	}
}

// sortedLoad is the load of a trial, with the requests set aside that an overloaded machine delayed.
type sortedLoad struct {
	// outage is computed from all other requests.
	outage probe.Window
	// Of total requests, slow ones succeeded late and timedOut ones got no response.
	total, slow, timedOut int
}

// sortLoad never sets aside an error response, a refused connection, or a delay on a machine that was not overloaded.
func sortLoad(res trial.Result, overloaded overloadFunc) sortedLoad {
	var load sortedLoad
	var rest []timeline.Event
	for _, e := range res.Events {
		if e.Kind != timeline.Operation {
			continue
		}
		inTrial := !e.At.Before(res.At) && e.At.Before(res.End)
		if inTrial {
			load.total++
		}
		// A connection attempt times out sooner than probe.Patience.
		delayed := inTrial && (e.End().Sub(e.At) >= probe.Patience || probe.TimedOut(e)) && overloaded(e.At, e.End())
		switch {
		case delayed && e.OK:
			load.slow++
		case delayed && e.Value == "": // no pod responded
			load.timedOut++
		default:
			rest = append(rest, e)
		}
	}
	load.outage = probe.Total(probe.Outages(rest, res.At, res.End))
	// The requests that ended the outage may be among those set aside.
	load.outage.Open = load.outage.Open && res.Outage.Open
	return load
}

// result evaluates a trial that is over budget. It fails if the outage is too long even without the delayed requests.
// Otherwise it is inconclusive, because a Vault that hangs delays requests too.
func (l sortedLoad) result(r *conformance.Case, res trial.Result) error {
	total := res.Outage
	res.Outage = l.outage
	if err := trial.HeldToBudget(r, []trial.Result{res}, r.Budget); err != nil {
		return err
	}
	return r.Overloaded("after %s, an outage lasted %s, budget %s; but %s: rerun with less load on it", res.ID, trial.Round(total.Length()), r.Budget, l)
}

func (l sortedLoad) String() string {
	return fmt.Sprintf("while the machine was overloaded, %d of %d requests took %s or longer and %d more timed out", l.slow, l.total, probe.Patience, l.timedOut)
}

// unaffected evaluates a trial whose fault must not affect the load.
func unaffected(r *conformance.Case, res trial.Result, overloaded overloadFunc) error {
	if trial.HeldToBudget(r, []trial.Result{res}, r.Budget) == nil {
		return nil
	}
	load := sortLoad(res, overloaded)
	err := load.result(r, res)
	if load.slow+load.timedOut == 0 || conformance.IsFailure(err) {
		return err
	}
	r.Measure("slow_on_overloaded_machine_total", float64(load.slow))
	// ACT-04 compares every fault's outage with its budget again.
	r.AmendFaults(func(f *report.Fault) {
		if f.ID == res.ID {
			f.Unjudged = load.String()
		}
	})
	return err
}
