package resilience

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"github.com/onsi/gomega/types"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/record/history"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

const (
	// quorumOutFor is how long quorum is lost: long enough for the active pod to step down (2.5 s) and for several
	// elections to fail.
	quorumOutFor = 15 * time.Second
	// quorumLossLifetime is when the fault expires if the run is killed.
	quorumLossLifetime = 3 * time.Minute
	// lostWriteTimeout is how long a pod may take to reject a write. It is short so that every pod is tried more
	// than once.
	lostWriteTimeout = 2 * time.Second
)

var res07 = conformance.Check{
	ID: "RES-07", Area: area, Level: conformance.Must,
	Title:    "writes stop without quorum, and resume with it",
	Profiles: conformance.ProfileFailover,
	Assertion: "without quorum, no pod acknowledges a write; when quorum returns, " +
		"service resumes within the budget, with every acknowledged write and without manual intervention",
	Source: "hashicorp/vault#20336; hashicorp/vault#22063",
	Observe: "partition between every pair of Vault pods; direct writes to each pod; " +
		"load through the active Service; reads after recovery compared with the writes acknowledged before the fault",
	Timeout:  60 * time.Minute, // covers many trials; each has its own timeout
	Needs:    conformance.NeedRaft | conformance.NeedStandby | conformance.NeedPartition,
	Breaks:   "partitions all Vault pods from each other",
	Uses:     conformance.ChaosMesh,
	Duration: 34 * time.Second,
	// Measured from when reconnection starts. Chaos Mesh needs a second to reconnect the pods, raft resends
	// dropped messages only after its timeouts (up to 10 s), and an election follows.
	Budget: conformance.Budget{P95: 15 * time.Second, Election: 4 * time.Second},
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskData,
		Problem: "Vault does not handle a loss of quorum",
		Impact:  "Vault acknowledges writes that are not stored, or does not recover without manual intervention.",
		Fix:     "Check the run's timeline for the pod that responded, and check that the pods rejoin by DNS name.",
	},
}

var _ = conformance.Assert(res07, conformance.Chaos, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	if err := trial.InRaft(ctx, r); err != nil {
		return err
	}
	r.By("partitioning all pods from each other under load, and writing directly to each")
	var loss quorumLoss
	var returned []trial.Result // measured from when quorum is restored
	_, err := trial.Repeat(ctx, r, trial.Plan{
		Make: func(_ context.Context, states []target.PodState, _ target.PodState) (fault.Fault, error) {
			loss = quorumLoss{pods: target.PodNames(states)}
			return &fault.QuorumLoss{Env: r.Faults, Pods: loss.pods, Duration: quorumLossLifetime}, nil
		},
		Hold: func(ctx context.Context, injected trial.ActiveFault) error { return loss.hold(ctx, r, injected.Trial) },
	}, afterEachTrial(ctx, r, func(g Gomega, res trial.Result) {
		late := outageAfter(res, loss.until)
		r.Measure(trial.Name(r, len(returned)+1, "return_ms"), late.Outage.MS())
		returned = append(returned, late)
		g.Expect(loss).To(rejectDirectWrites(r))
		g.Expect(r.Traffic.Operations()).To(acknowledgeNoWriteDuring(loss))
		g.Expect(r.Traffic.Ops()).To(keepWritesFromBefore(r, loss, len(returned), res))
	}))
	if len(returned) == 0 {
		return err
	}
	r.By("comparing the recovery times with the budget")
	overrun := r.Intercept(ctx, func(g Gomega) { g.Expect(returned).To(stayWithin(r, r.Budget)) })
	return trial.JoinErrors([]error{err, overrun})
})

// quorumLoss records the period without quorum and the writes attempted in it.
type quorumLoss struct {
	pods        []string
	from, until time.Time // from the witness until reconnection starts
	attempts    map[string][]attempt
}

// hold keeps the fault in place and sends a write to each pod in turn.
func (l *quorumLoss) hold(ctx context.Context, r *conformance.Case, n int) error {
	l.from = time.Now()
	l.attempts = map[string][]attempt{}
	defer func() { l.until = time.Now() }()
	for tried := 0; time.Since(l.from) < quorumOutFor; tried++ {
		pod := l.pods[tried%len(l.pods)]
		l.attempts[pod] = append(l.attempts[pod], tryWrite(ctx, r, pod, fmt.Sprintf("no-quorum/%d-%d", n, tried), lostWriteTimeout)...)
		if err := r.Traffic.Flow(ctx, 250*time.Millisecond); err != nil {
			return r.ObservationError(err)
		}
	}
	return nil
}

// rejectDirectWrites requires that every direct write was rejected.
func rejectDirectWrites(r *conformance.Case) types.GomegaMatcher {
	return conformance.Matcher(func(l quorumLoss) error {
		for _, pod := range l.pods {
			for _, a := range l.attempts[pod] {
				if a.err == nil {
					return fmt.Errorf("pod %s acknowledged a write at %s, %s after all pods were partitioned from each other; "+
						"it must reject writes that it cannot replicate to a majority (hashicorp/vault#22063)",
						pod, trial.Clock(a.at), trial.Round(a.at.Sub(l.from)))
				}
			}
			if len(l.attempts[pod]) == 0 {
				return r.Inconclusive("cannot verify that pod %s rejects writes: no write reached it while quorum was lost", pod)
			}
		}
		return nil
	})
}

// acknowledgeNoWriteDuring requires that no write that was sent and completed without quorum was acknowledged.
func acknowledgeNoWriteDuring(l quorumLoss) types.GomegaMatcher {
	return conformance.Matcher(func(ops []probe.Operation) error {
		for _, op := range ops {
			isWrite := op.Kind == history.Write || op.Kind == history.Append
			if !isWrite || op.Outcome != history.OK {
				continue
			}
			sent, completed := time.Unix(0, op.Call), time.Unix(0, op.Return)
			if sent.Before(l.from) || completed.After(l.until) {
				continue
			}
			return fmt.Errorf("pod %s acknowledged a write to %s that was sent at %s, %s after all pods were partitioned "+
				"from each other; it must reject writes that it cannot replicate to a majority (hashicorp/vault#22063)",
				op.Pod, op.Key, trial.Clock(sent), trial.Round(sent.Sub(l.from)))
		}
		return nil
	})
}

// keepWritesFromBefore requires that the n-th trial read at least one key again, and that none had lost a write.
func keepWritesFromBefore(r *conformance.Case, l quorumLoss, n int, res trial.Result) types.GomegaMatcher {
	return conformance.Matcher(func(ops []history.Op) error {
		read, err := l.readAgain(ops, res.Vault.StandbyReads)
		r.Measure(trial.Name(r, n, "keys_read_again_total"), float64(read))
		if err == nil && read == 0 {
			return r.Inconclusive("cannot verify that no write was lost: no key written before %s was read afterward", res.ID)
		}
		return err
	})
}

// readAgain checks that no read after recovery returns a version older than the last one acknowledged before the
// fault, and returns the number of keys read. Standbys that serve reads must catch up first, so with staleAllowed only the
// newest version read of each key counts.
func (l *quorumLoss) readAgain(ops []history.Op, staleAllowed bool) (keys int, err error) {
	acknowledged := map[string]int{} // version by key
	for _, op := range ops {
		if op.Kind == history.Write && op.Outcome == history.OK && time.Unix(0, op.Return).Before(l.from) {
			acknowledged[op.Key] = max(acknowledged[op.Key], op.Version)
		}
	}
	read := map[string]int{} // the newest version by key
	after := slices.DeleteFunc(slices.Clone(ops), func(op history.Op) bool {
		return op.Kind != history.Read || op.Outcome != history.OK || acknowledged[op.Key] == 0 || time.Unix(0, op.Call).Before(l.until)
	})
	for _, op := range after {
		read[op.Key] = max(read[op.Key], op.Version)
	}
	for _, op := range after {
		version := acknowledged[op.Key]
		if op.Version < version && (!staleAllowed || read[op.Key] < version) && err == nil {
			err = fmt.Errorf("an acknowledged write is lost: key %s was acknowledged at version %d before quorum was lost, "+
				"but pod %s returned version %d at %s, after quorum was restored (hashicorp/vault#20336)",
				op.Key, version, op.Pod, op.Version, trial.Clock(time.Unix(0, op.Return)))
		}
	}
	return len(read), err
}

// outageAfter sets the result's outage to the sum of those after from, which is the time to recover once recovery
// was possible. It drops the events, which are no longer needed.
func outageAfter(res trial.Result, from time.Time) trial.Result {
	windows := probe.Outages(res.Events, res.At, res.End)
	for i, w := range windows {
		windows[i] = restOf(w, from)
	}
	res.Outage = probe.Total(windows)
	res.Events = nil
	return res
}

// outageBefore returns the length of the part of a trial's outage before until.
func outageBefore(res trial.Result, until time.Time) time.Duration {
	return outageAfter(res, time.Time{}).Outage.Length() - outageAfter(res, until).Outage.Length()
}

// restOf returns the part of an outage after from.
func restOf(w probe.Window, from time.Time) probe.Window {
	switch {
	case !w.Open && !w.End.After(from):
		return probe.Window{}
	case w.Start.Before(from):
		w.Start = from
	}
	return w
}
