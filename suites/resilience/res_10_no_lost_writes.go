package resilience

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/vault/api"
	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"github.com/onsi/gomega/types"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/promisecheck"
	"github.com/vaultproof/vaultproof/pkg/record/history"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

const (
	// finalTimeout is how long reading every key may take.
	finalTimeout = time.Minute
	// evaluationTimeout is how long the evaluation may take. It needs a minute per million operations, and an overnight run
	// has several million.
	evaluationTimeout = 15 * time.Minute
)

var res10 = conformance.Check{
	ID: "RES-10", Area: area, Level: conformance.Must,
	Title:    "no acknowledged write, token or lease is lost",
	Profiles: conformance.ProfileQuick | conformance.ProfileFailover,
	Assertion: "every acknowledged write is readable after all faults, " +
		"the client history is linearizable, and what Vault granted to clients stays valid",
	Source: "raft: an acknowledged write is stored on a majority of servers",
	Observe: "history of all client operations, saved before it is evaluated; " +
		"final state of every key and journal; linearizability check (Porcupine); " +
		"cluster_id, raft index and term of each pod. " +
		"A run without load or a complete final state is inconclusive. A leader that is frozen or starved of CPU " +
		"may serve stale reads until 3 seconds after that ends, which Vault cannot prevent. " +
		"Transit and ssh operations are evaluated only if the token can mount those engines. " +
		"If standbys serve reads, as in Vault Enterprise and OpenBao 2.5 or later, " +
		"only the active pod's reads and the final lookups count. On a performance secondary, only those lookups do",
	Timeout:  finalTimeout + evaluationTimeout + trial.HealthyTimeout + time.Minute,
	Last:     true,
	Duration: 7 * time.Second,
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskData,
		Problem: "Acknowledged writes are missing, or reads contradict each other",
		Impact:  "Secrets that applications stored successfully are lost.",
		Fix:     "Stop storing new secrets in this Vault, and inspect the affected key and its history on the run's violation page.",
	},
}

var _ = conformance.Assert(res10, conformance.Chaos, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	r.By("reading the final state of every key")
	// The history may prove a loss even if Vault is not healthy or the final state is unreadable.
	_, healthErr := r.WaitHealthy(ctx, trial.HealthyTimeout)
	finalCtx, cancel := context.WithTimeout(ctx, finalTimeout)
	defer cancel()
	ops, final, err := r.Traffic.Final(finalCtx)
	if final.Unread == "" {
		conformance.Prepare(err)
	} else if err := r.Traffic.Expired(time.Now()); err != nil {
		final.Unread = err.Error()
	}
	// The history is already saved. Saving the final state too allows the run to be evaluated again.
	final.Rate = r.Traffic.Rate()
	final.OldReads, err = allowedStaleReads(ctx, r)
	if err != nil {
		final.Unread = cmp.Or(final.Unread, "cannot determine whether Vault is a performance secondary: "+err.Error())
	}
	if healthErr != nil {
		final.Unread = "Vault is not healthy: " + healthErr.Error()
		if final.OldReads != "" { // a lagging standby may have served the state
			final.Registers, final.Journals = nil, nil
		}
	}
	final.Storage, err = trial.StorageOf(ctx, r)
	if err != nil {
		r.Note("cannot determine Vault's storage backend, assuming raft: %v", err)
	}
	conformance.Prepare(history.SaveFinal(filepath.Join(r.Dir, history.FinalFile), final))

	r.By("evaluating the history of all client operations")
	// Only recorded data is used from here on. If the cluster is already lost, the settings above may be wrong defaults.
	reachable := r.Target.Reach(ctx) == nil
	limited, cancel := context.WithTimeout(ctx, evaluationTimeout)
	defer cancel()
	run := promisecheck.Run{Ops: ops, Final: &final}
	run.Tell(r.Log.Events())
	j := promisecheck.Judge(limited, run)
	r.KeepHistoryResult(j)
	r.Measure("operations_total", float64(len(ops)))
	for _, p := range j.Promises {
		r.Measure(p.ID+"_total", float64(len(p.Broken)))
		r.Measure(p.ID+"_judged_total", float64(p.Judged))
	}
	if !evaluatedGrants(j) {
		r.PassesAs("no acknowledged write is lost")
	}
	if j.StaleOnResume > 0 {
		r.Remark("Stale reads from a frozen or starved leader, until %s after it resumed: %d. "+
			"This is not a violation, because every Vault serves reads until it notices that it was replaced.",
			history.StepDownGrace, j.StaleOnResume)
	}
	attributeLosses(r, j.Losses)
	if _, err := j.Draw(r.Dir); err != nil {
		r.Note("%v", err)
	}
	err = r.Intercept(ctx, func(g Gomega) { g.Expect(j).To(keepEveryGuarantee(r)) })
	if reachable {
		return r.Proven(err)
	}
	return err
})

// allowedStaleReads returns which pods may serve stale reads by design.
func allowedStaleReads(ctx context.Context, r *conformance.Case) (history.OldReads, error) {
	if !trial.TraitsOf(ctx, r).StandbyReads {
		return "", nil
	}
	client, closeClient, err := r.Target.ActiveClient(ctx)
	if err != nil {
		return history.OfAll, err
	}
	defer closeClient()
	health, err := client.Sys().HealthWithContext(ctx)
	return staleReadScope(health, err), err
}

// staleReadScope determines from the active pod's sys/health whether the cluster is a performance secondary. If that
// is unknown, it allows stale reads from all pods, to avoid a false failure.
func staleReadScope(health *api.HealthResponse, err error) history.OldReads {
	if err != nil || health.ReplicationPerformanceMode == "secondary" {
		return history.OfAll
	}
	return history.OfStandbys
}

// keepEveryGuarantee requires a history without violations. A gap in the history is inconclusive.
func keepEveryGuarantee(r *conformance.Case) types.GomegaMatcher {
	return conformance.Matcher(func(j promisecheck.Judgement) error {
		var violations []error
		for _, p := range j.Broken() {
			violations = append(violations, errors.New(p.Sentence()))
		}
		if len(violations) > 0 {
			cause := conformance.Cause{ID: report.OtherCause, Legacy: true}
			if j.Advice != nil {
				cause.Problem, cause.Fix = j.Advice.Problem, j.Advice.Fix
			}
			return cause.Wrap("", errors.Join(violations...))
		}
		if len(j.Gaps) > 0 {
			return r.Inconclusive("%s", strings.Join(j.Gaps, "; "))
		}
		return nil
	})
}

// evaluatedGrants reports whether the history has a token or a lease that could have been lost.
func evaluatedGrants(j promisecheck.Judgement) bool {
	return slices.ContainsFunc(j.Promises, func(p promisecheck.Promise) bool { return p.ID == "lost_grants" && p.Judged > 0 })
}

// attributeLosses attributes each lost write to the first fault after its acknowledgement, or to the last fault.
func attributeLosses(r *conformance.Case, losses []history.Loss) {
	if len(losses) == 0 {
		return
	}
	var faults []time.Time
	r.AmendFaults(func(f *report.Fault) { faults = append(faults, f.InjectedAt) })
	counts := make([]int, len(faults))
	for _, l := range losses {
		if i := nextFault(faults, l.At); i >= 0 {
			counts[i]++
		}
	}
	i := 0
	r.AmendFaults(func(f *report.Fault) {
		f.AckedWritesLost = counts[i]
		i++
	})
}

// nextFault returns the index of the first fault after at, or else of the last fault, or -1 if there are no faults.
// Faults must be in time order.
func nextFault(faults []time.Time, at time.Time) int {
	next := slices.IndexFunc(faults, func(f time.Time) bool { return !f.Before(at) })
	if next < 0 {
		return len(faults) - 1
	}
	return next
}
