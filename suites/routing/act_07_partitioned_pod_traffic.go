package routing

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/record/history"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

const (
	// isolationLifetime is when the partition expires if the run is killed. It is longer than the partition is ever held.
	isolationLifetime = 2 * time.Minute
	// isolationElection is how long the other pods may take to elect a leader.
	isolationElection = 25 * time.Second
	// isolationAfter is how long the partition continues after the election, so that a stale label can have an effect.
	isolationAfter = 10 * time.Second
	// disconnectTime is how long clients may take to leave a pod that they are connected to: one second of errors, and
	// one for kube-proxy to route new connections.
	disconnectTime = 2 * time.Second
)

// The pod is partitioned from its peers and the API server, but clients, the key store and the kubelet can still reach
// it. That is the worst case for routing: the pod stays Ready, cannot correct its own label, and would receive
// traffic indefinitely.
var act07 = conformance.Check{
	ID: "ACT-07", Area: area, Level: conformance.Must,
	Title:    "a partitioned pod stops receiving traffic",
	Profiles: conformance.ProfileFailover,
	Assertion: "an active pod that is partitioned from its peers and the " +
		"API server receives no Service traffic once its successor is labeled",
	Source: "hashicorp/vault#18117",
	Observe: "two-way partition of the active pod's zone, or of only that pod if the other zones have no majority, from its " +
		"peers and the API server; EndpointSlices; the pod named in every response or, if none is named, direct requests to the pod",
	Timeout: 30 * time.Minute,
	Needs: conformance.NeedRaft | conformance.NeedStandby |
		conformance.NeedActiveRoute | conformance.NeedFence | conformance.NeedPartition,
	Breaks:          "partitions the active pod from the other Vault pods and the API server",
	Uses:            conformance.ChaosMesh,
	MeasuredWithout: conformance.NeedFence,
	Duration:        23 * time.Second,
	// Measured from when the successor is labeled until the partitioned pod is no longer an endpoint. This
	// allows for one pass of the label fence.
	Budget: conformance.Budget{P95: time.Second},
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "A partitioned pod still receives traffic",
		Impact:  "Clients are routed to a pod that has lost leadership and cannot serve them.",
		Fix: "Run a sidecar or controller that corrects the active label of a partitioned pod, " +
			"as the sidecar of the hardened stack does.",
	},
	Injections: conformance.Injections{UntilTakeover: true},
}

var _ = conformance.Assert(act07, conformance.Chaos, func(ctx ginkgo.SpecContext, _ Gomega, r *conformance.Case) error {
	if err := requireActiveLabel(r, r.Traits); err != nil {
		return err
	}
	if err := trial.InRaft(ctx, r); err != nil {
		return err
	}

	r.By("partitioning the active pod from its peers and the API server")
	_, err := trial.Repeat(ctx, r, trial.Plan{
		Make: func(ctx context.Context, states []target.PodState, active target.PodState) (fault.Fault, error) {
			return isolation(ctx, r, states, active)
		},
		Hold: func(ctx context.Context, injected trial.ActiveFault) error {
			election, cancel := context.WithTimeout(ctx, trial.FailoverTimeout(r, isolationElection))
			defer cancel()
			trial.AwaitSuccessor(election, r.Target, injected.Active) // trial.TookOver reports a missing successor
			return trial.FlowUntil(ctx, r, time.Now().Add(isolationAfter+r.RoutingDelay))
		},
	}, func(res trial.Result) error {
		r.By("checking the takeover, and the traffic that the partitioned pod received")
		if err := expectAll(ctx, r, res, failOver(), startAsEndpoint(r)); err != nil {
			return err
		}
		partition, err := newPartitionTrial(res)
		if err != nil {
			return err
		}
		last := lastEnd(listed(res.Events, r.Target.ActiveService, res.Active, partition.labeled, partition.until), partition.labeled)
		r.Measure("stale_endpoint_ms", float64(last.Sub(partition.labeled).Milliseconds()))
		if r.MeasuresOnly() {
			trial.RemarkIfNotBypassed(r, []trial.Result{res})
			return expectAll(ctx, r, partition, serveNothing(r, r.Traffic.Operations()), endPartitionOutage())
		}
		ops := r.Traffic.Operations()
		return trial.InTime(r, res, r.Budget, func(budget time.Duration) error {
			return expectAll(ctx, r, partition, leaveService(r.Target.ActiveService, budget),
				receiveNoTraffic(r, ops, budget), endPartitionOutage())
		})
	})
	return err
})

// isolation partitions the active pod, with its zone if possible, from the other Vault pods and the API server.
func isolation(ctx context.Context, r *conformance.Case, states []target.PodState, active target.PodState) (fault.Fault, error) {
	p, err := trial.CutOff(r, states, active, isolationLifetime+trial.FailoverTimeout(r, 0))
	if err != nil {
		return nil, err
	}
	p.External, err = r.Faults.APIServerAddresses(ctx)
	if err != nil {
		return nil, r.ObservationError(err)
	}
	return p, nil
}

// partitionTrial describes a trial in which a partitioned pod was replaced by a successor.
type partitionTrial struct {
	res     trial.Result
	pod     string    // the successor
	labeled time.Time // when the successor was both labeled and active
	until   time.Time // when the partitioned pod was reconnected or reelected
}

// newPartitionTrial finds the successor and the time at which it was both labeled and active.
func newPartitionTrial(res trial.Result) (partitionTrial, error) {
	partition := partitionTrial{res: res, until: reelectedAt(res)}
	if res.Undone.Before(partition.until) && !res.Undone.IsZero() {
		partition.until = res.Undone
	}
	pod, at := successor(res.Events, res.Active, res.At, partition.until)
	partition.pod = pod
	spans := labeled(res.Events, pod, res.At, partition.until)
	if len(spans) == 0 {
		return partition, fmt.Errorf("pod %s became active at %s but was still not labeled %s=true at %s, "+
			"while %s was partitioned; clients had no route to the active pod",
			pod, trial.Clock(at), trial.ActiveLabel(res.Vault), trial.Clock(partition.until), res.Active)
	}
	partition.labeled = timeline.Later(spans[0].from, at) // Vault sets the label while it takes over
	return partition, nil
}

// leaveService succeeds if the Service drops the pod within the budget.
func leaveService(service string, budget time.Duration) OmegaMatcher {
	return conformance.Matcher(func(c partitionTrial) error {
		if budget <= 0 {
			return errors.New("no budget is set for the stale endpoint")
		}
		spans := listed(c.res.Events, service, c.res.Active, c.labeled.Add(budget), c.until)
		if len(spans) == 0 {
			return nil
		}
		until := lastEnd(spans, c.labeled)
		return fmt.Errorf("the EndpointSlices of Service %s list the partitioned pod %s as ready until %s, "+
			"%s after its successor %s was labeled; want it removed within %s (hashicorp/vault#18117)",
			service, c.res.Active, trial.Clock(until), trial.Round(until.Sub(c.labeled)), c.pod, budget)
	})
}

// receiveNoTraffic succeeds if the pod returned no success after its successor took over, and no response at all once
// clients had had time to disconnect.
func receiveNoTraffic(r *conformance.Case, ops []probe.Operation, budget time.Duration) OmegaMatcher {
	return conformance.Matcher(func(c partitionTrial) error {
		success := c.noSuccess(r, ops)
		if conformance.IsFailure(success) {
			return success
		}
		left := c.labeled.Add(budget + disconnectTime + r.RoutingDelay)
		for _, op := range ops {
			called := time.Unix(0, op.Call)
			register := op.Route == probe.RouteService && (op.Kind == history.Read || op.Kind == history.Write)
			if register && op.Pod == c.res.Active && op.Outcome != history.OK && called.After(left) && called.Before(c.until) {
				return fmt.Errorf("a %s at %s still reached the partitioned pod %s, "+
					"%s after its successor %s was labeled, and failed (%s); the Service must no longer route to it",
					op.Kind, trial.Clock(called), c.res.Active, trial.Round(called.Sub(c.labeled)), c.pod, op.Error)
			}
		}
		return success
	})
}

// noSuccess checks that the pod served no request after its successor took over.
func (c partitionTrial) noSuccess(r *conformance.Case, ops []probe.Operation) error {
	own, evaluated := c.res.Isolation(c.labeled, c.until.Add(-1)).Own(ops)
	for _, op := range own {
		if !c.res.Vault.StandbyReads || op.Kind != history.Read {
			called := time.Unix(0, op.Call)
			return fmt.Errorf("the partitioned pod %s served a request (%s) at %s, %s after its successor %s was labeled; "+
				"it must not serve any (hashicorp/vault#18117)",
				c.res.Active, op.Kind, trial.Clock(called), trial.Round(called.Sub(c.labeled)), c.pod)
		}
	}
	if evaluated == 0 {
		return r.Inconclusive("cannot verify that pod %s serves no requests: "+
			"during the partition, no response named a pod and no request went directly to it", c.res.Active)
	}
	return nil
}

func serveNothing(r *conformance.Case, ops []probe.Operation) OmegaMatcher {
	return conformance.Matcher(func(c partitionTrial) error { return c.noSuccess(r, ops) })
}

func endPartitionOutage() OmegaMatcher {
	return conformance.Matcher(func(c partitionTrial) error { return trial.Ended(c.res) })
}
