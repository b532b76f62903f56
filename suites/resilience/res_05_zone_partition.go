package resilience

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"github.com/onsi/gomega/types"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/record/history"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

const (
	// partitionLifetime is when the partition expires if the run is killed. It covers the election and the writes.
	partitionLifetime = 2 * time.Minute
	// electionTimeout is how long the majority may take to elect a leader, unless the budgets allow for longer.
	electionTimeout = 25 * time.Second
	// afterElection is how long the partition continues after the election, so that an isolated pod that still
	// considers itself active has time to misbehave.
	afterElection = 4 * time.Second
	// refusalTimeout is how long the cut-off pod may take to refuse a write.
	refusalTimeout = 8 * time.Second
)

var res05 = conformance.Check{
	ID: "RES-05", Area: area, Level: conformance.Must,
	Title:    "service resumes when the active zone is partitioned",
	Profiles: conformance.ProfileQuick | conformance.ProfileFailover,
	Assertion: "when the active pod's zone is partitioned, that pod acknowledges no writes, " +
		"another pod takes over within the budget, and the cluster recovers",
	Source: "hashicorp/vault#22063",
	Observe: "two-way partition of the active pod's zone, or of only that pod if the other zones have no majority; " +
		"load through the active Service; direct writes to the partitioned pod",
	Trials:   3,
	Timeout:  60 * time.Minute,
	Needs:    conformance.NeedRaft | conformance.NeedStandby | conformance.NeedPartition,
	Breaks:   "partitions the active pod from the other Vault pods",
	Uses:     conformance.ChaosMesh,
	Duration: 42 * time.Second,
	// The leader on the minority side steps down after 2.5 s, and the majority elects a new one.
	Budget: conformance.Budget{P95: 8 * time.Second, Election: 6 * time.Second},
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskData,
		Problem: "A partitioned zone blocks clients or accepts writes",
		Impact:  "Acknowledged writes can be lost, or one zone can make Vault unavailable in all zones.",
		Fix:     "Run one pod in each of three zones, and set raft's performance_multiplier to 1.",
		Example: "storage \"raft\" { performance_multiplier = 1 }   # in the existing stanza\n",
	},
	Injections: conformance.Injections{UntilTakeover: true},
}

var _ = conformance.Assert(res05, conformance.Chaos, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	if err := trial.InRaft(ctx, r); err != nil {
		return err
	}
	r.By("partitioning the zone of the active pod under load")
	var directWrites []attempt
	results, err := trial.Repeat(ctx, r, trial.Plan{
		Make: func(_ context.Context, states []target.PodState, active target.PodState) (fault.Fault, error) {
			return trial.CutOff(r, states, active, partitionLifetime+trial.FailoverTimeout(r, 0)+trial.Overtime(r))
		},
		Hold: func(ctx context.Context, injected trial.ActiveFault) (err error) {
			directWrites = nil
			if electionTimedOut(ctx, r, injected) {
				return nil // failOverToStandby reports it
			}
			r.By("writing directly to the partitioned pod %s", injected.Active)
			for end := time.Now().Add(afterElection + r.RoutingDelay); err == nil && time.Now().Before(end); {
				key := fmt.Sprintf("cut-off/%d-%d", injected.Trial, time.Now().UnixMilli())
				directWrites = append(directWrites, tryWrite(ctx, r, injected.Active, key, refusalTimeout)...)
				err = r.Traffic.Flow(ctx, 500*time.Millisecond)
			}
			return r.ObservationError(err)
		},
		Outage: r.Budget,
	}, afterEachTrial(ctx, r, func(g Gomega, res trial.Result) {
		g.Expect(res).To(failOverToStandby())
		g.Expect(directWrites).To(beRejectedAfterElection(r, res.Active, res.Elected()))
		g.Expect(r.Traffic.Operations()).To(haveNoneServedByOldLeader(r, res))
	}))
	if err != nil {
		return err
	}
	r.By("comparing the outages with the budget")
	g.Expect(results).To(stayWithin(r, r.Budget))
	return nil
})

// electionTimedOut waits until another pod is active, and reports whether none was in time.
func electionTimedOut(ctx context.Context, r *conformance.Case, injected trial.ActiveFault) bool {
	election, cancel := context.WithTimeout(ctx, trial.FailoverTimeout(r, electionTimeout))
	defer cancel()
	return trial.AwaitSuccessor(election, r.Target, injected.Active) == "" && ctx.Err() == nil
}

// tryWrite writes directly to a pod. It returns no attempt if the request could not be sent.
func tryWrite(ctx context.Context, r *conformance.Case, pod, key string, timeout time.Duration) []attempt {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	a := attempt{at: time.Now()}
	a.err = r.Traffic.WriteTo(ctx, pod, key)
	if errors.Is(a.err, conformance.ErrNotSent) {
		return nil
	}
	return []attempt{a}
}

// reelected returns when the isolated pod legitimately became active again, or the end of the trial if it did not.
func reelected(res trial.Result, elected time.Time) time.Time {
	for _, e := range res.Events {
		if e.Kind == timeline.Leader && e.Subject == res.Active && e.Value == "active" && e.At.After(elected) && e.At.Before(res.End) {
			return e.At
		}
	}
	return res.End
}

// attempt is a direct write to the isolated pod. err is nil if the write was acknowledged.
type attempt struct {
	at  time.Time
	err error
}

// beRejectedAfterElection requires that the isolated pod rejected all direct writes after the election.
func beRejectedAfterElection(r *conformance.Case, isolatedPod string, elected time.Time) types.GomegaMatcher {
	return conformance.Matcher(func(attempts []attempt) error {
		tried := 0
		for _, a := range attempts {
			if a.at.Before(elected) {
				continue
			}
			tried++
			if a.err == nil {
				return fmt.Errorf("pod %s, isolated from the majority, acknowledged a write at %s, "+
					"%s after another pod was elected; it must reject writes (hashicorp/vault#22063)",
					isolatedPod, trial.Clock(a.at), trial.Round(a.at.Sub(elected)))
			}
		}
		if tried == 0 {
			return r.Inconclusive("cannot verify that pod %s rejects writes: no write reached it after the election at %s",
				isolatedPod, trial.Clock(elected))
		}
		return nil
	})
}

// haveNoneServedByOldLeader requires that the faulted pod acknowledged no request between another pod's election and
// its own reelection. Reads count too, because they would be stale, unless standbys serve reads by design.
func haveNoneServedByOldLeader(r *conformance.Case, res trial.Result) types.GomegaMatcher {
	return conformance.Matcher(func(ops []probe.Operation) error {
		elected := res.Elected()
		own, evaluated := res.Isolation(elected, reelected(res, elected)).Own(ops)
		for _, op := range own {
			if op.Kind == history.Read && res.Vault.StandbyReads {
				continue
			}
			called := time.Unix(0, op.Call)
			return fmt.Errorf("pod %s, isolated from the majority, acknowledged a request (%s) at %s, "+
				"%s after another pod was elected; it must not acknowledge any (hashicorp/vault#22063)",
				res.Active, op.Kind, trial.Clock(called), trial.Round(called.Sub(elected)))
		}
		if evaluated == 0 {
			return r.Inconclusive("no response after the election at %s names the pod that served it, and no request went "+
				"directly to pod %s, so it is unknown whether that pod acknowledged any", trial.Clock(elected), res.Active)
		}
		return nil
	})
}
