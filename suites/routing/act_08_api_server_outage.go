package routing

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

const (
	// apiOutage is how long the API server stays unreachable after the active Vault is killed: long enough for Vault's
	// retries to back off to 30 s.
	apiOutage = 45 * time.Second
	// apiOutageLifetime is when the partition expires if the run is killed.
	apiOutageLifetime = 2 * time.Minute
	// apiOutageWait is how long the kill may be delayed without the partition ending before apiOutage has passed.
	apiOutageWait = apiOutageLifetime - apiOutage - 15*time.Second
	// labelTimeout is how long the labels may take once the API server is back: Vault's maximum back-off of 30 s, plus its
	// poll interval of 5 s.
	labelTimeout = 35 * time.Second
	// directWriteTimeout bounds a direct write to the new active pod.
	directWriteTimeout = 5 * time.Second
)

var act08 = conformance.Check{
	ID: "ACT-08", Area: area, Level: conformance.Must,
	Title:    "a standby takes over without the API server",
	Profiles: conformance.ProfileFailover,
	Assertion: "while the Vault pods cannot reach the API server, a standby takes over within the budget, " +
		"and the labels are correct within 35 s after the API server is reachable again",
	Source: "hashicorp/vault serviceregistration/kubernetes/client/client.go: " +
		"a PATCH is tried 10 times before activation continues",
	Observe: "Vault pods partitioned from the API server's addresses for 45 s; " +
		"SIGKILL of the active Vault; sys/leader of each pod and direct writes; labels",
	Timeout:         20 * time.Minute,
	Needs:           conformance.NeedStandby | conformance.NeedFence | conformance.NeedPartition,
	Breaks:          "partitions all Vault pods from the API server for 45 s, and kills the active Vault",
	Uses:            conformance.ChaosMesh,
	MeasuredWithout: conformance.NeedFence,
	Duration:        63 * time.Second,
	// Measured from SIGKILL until another pod is active, while the API server is unreachable. That takes the
	// same election as in RES-02, where 5.1 s was measured on two cores.
	Budget: conformance.Budget{P95: 7 * time.Second, Election: 6 * time.Second, BeforeRouting: true},
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "No standby takes over while the API server is unreachable",
		Impact:  "A control plane outage becomes a Vault outage.",
		Fix: "Vault tries to label its pod before it serves requests. Run a registrar in the pod that accepts " +
			"the label change and writes it to the API server later, as the sidecar of the hardened stack does.",
	},
	Injections: conformance.Injections{Fixed: 2},
}

var _ = conformance.Assert(act08, conformance.Chaos, func(ctx ginkgo.SpecContext, _ Gomega, r *conformance.Case) error {
	if err := usesAPIServer(r); err != nil {
		return err
	}

	r.By("killing the active Vault while the pods cannot reach the API server")
	o := &apiOutageTrial{r: r}
	res, err := trial.Run(ctx, r, 1, trial.Plan{Make: o.start, Hold: o.hold, UndoBegan: func() time.Time { return o.ending }})
	if ctx.Err() != nil && o.witnessed && !r.MeasuresOnly() { // a later cancellation does not explain a rejected write
		_ = r.Proven(expectAll(ctx, r, res, acceptDirectWrite(o)))
	}
	if endErr := o.end(ctx); endErr != nil {
		return trial.JoinErrors([]error{err, endErr})
	}
	if err != nil {
		return err
	}

	r.By("checking the takeover and the labels")
	measured := func(name string, at time.Time, from time.Time) {
		if !at.IsZero() {
			r.Measure(name, float64(at.Sub(from).Milliseconds()))
		}
	}
	measured("activation_ms", res.Elected(), res.ImpactTime())
	measured("labels_after_api_ms", labelsCorrectAt(res), o.restored)
	if r.MeasuresOnly() {
		trial.RemarkIfNotBypassed(r, []trial.Result{res})
		return expectAll(ctx, r, res, endOutage())
	}
	return r.Proven(trial.InTime(r, res, r.Budget, func(budget time.Duration) error {
		return expectAll(ctx, r, res, activateStandby(o.restored, budget), acceptDirectWrite(o), correctLabels(o.restored), endOutage())
	}))
})

// usesAPIServer makes the check not applicable if nothing labels the pods. They then send no request during a takeover,
// so the partition would have no effect and no witness.
func usesAPIServer(r *conformance.Case) error {
	if r.Target.NoRegistration && !r.Traits.ActiveRoute && !r.Traits.Fence {
		return r.NotApplicable(`Vault has no service_registration "kubernetes" stanza, so a takeover does not depend on the API server`)
	}
	return nil
}

// apiOutageTrial partitions only the Vault pods from the API server while the active Vault is killed.
type apiOutageTrial struct {
	r         *conformance.Case
	partition interface { // a trial.Injection
		Witness(ctx context.Context) error
		Undo(ctx context.Context) error
		Report(ctx context.Context)
	}
	began     time.Time
	ending    time.Time // when the undo began
	restored  time.Time // when it was undone
	successor string    // the new active pod; an interrupted trial has no events that name it
	refused   error     // result of the write to the new active pod
	witnessed bool      // the write ended and the partition was confirmed before any cancellation
}

// start partitions the pods and returns the fault that kills the active Vault.
func (o *apiOutageTrial) start(ctx context.Context, states []target.PodState, active target.PodState) (fault.Fault, error) {
	kill := &fault.ProcessKill{Env: o.r.Faults, Pod: active.Pod.Name}
	if o.partition != nil { // an earlier attempt was discarded
		if waited := time.Since(o.began); waited > apiOutageWait {
			return nil, o.r.Inconclusive("the active pod was not killed, "+
				"because the partition from the API server would end too soon: the trial had to wait for %s", trial.Round(waited))
		}
		return kill, nil
	}
	o.began = time.Now()
	partition := &fault.APIPartition{Env: o.r.Faults, Duration: apiOutageLifetime + o.r.Budget.Round(time.Second)}
	partition.Pods = target.PodNames(states)
	injection, err := trial.Inject(ctx, o.r, 2, partition)
	if err != nil {
		return nil, err
	}
	o.partition = injection
	return kill, nil
}

// hold waits for a new active pod, writes to it, finds the partition's witness and undoes the partition.
func (o *apiOutageTrial) hold(ctx context.Context, injected trial.ActiveFault) error {
	defer o.partition.Report(ctx)
	end := injected.At.Add(max(apiOutage, o.r.Budget)) // a large Vault may load for longer
	outage, cancel := context.WithDeadline(ctx, end)
	defer cancel()
	if pod := trial.AwaitSuccessor(outage, o.r.Target, injected.Active); pod != "" {
		write, cancel := context.WithTimeout(ctx, directWriteTimeout)
		o.successor = pod
		o.refused = o.r.Traffic.WriteTo(write, pod, "api-out/1")
		cancel()
	}
	// A pod that takes over tries to change its label, so there are dropped packets whether or not it succeeded.
	err := o.partition.Witness(ctx)
	if err == nil {
		o.witnessed = ctx.Err() == nil
		err = trial.FlowUntil(ctx, o.r, end)
	}
	o.ending = time.Now()
	err = errors.Join(err, o.partition.Undo(ctx))
	o.restored = time.Now()
	return err
}

// end undoes the partition if no pod was killed, because Vault was unstable or the kill failed.
func (o *apiOutageTrial) end(ctx context.Context) error {
	if o.partition == nil || !o.restored.IsZero() {
		return nil
	}
	defer o.partition.Report(ctx)
	err := errors.Join(o.partition.Witness(ctx), o.partition.Undo(ctx))
	o.restored = time.Now()
	return err
}

// acceptDirectWrite succeeds unless the direct write to the new active pod failed.
func acceptDirectWrite(o *apiOutageTrial) OmegaMatcher {
	return conformance.Matcher(func(res trial.Result) error {
		switch {
		case o.refused == nil:
			return nil
		case errors.Is(o.refused, conformance.ErrNotSent):
			return o.r.ObservationError(o.refused)
		}
		pod, _ := successor(res.Events, res.Active, res.At, res.End)
		return fmt.Errorf("pod %s took over while the API server was unreachable, but rejected a direct write: %w",
			cmp.Or(pod, o.successor), o.refused)
	})
}

// activateStandby checks how long another pod took to become active. restored is when the API server was reachable again.
func activateStandby(restored time.Time, budget time.Duration) OmegaMatcher {
	return conformance.Matcher(func(res trial.Result) error {
		if budget <= 0 {
			return errors.New("no budget is set for the activation")
		}
		elected := res.Elected()
		switch {
		case elected.IsZero():
			return fmt.Errorf("no pod became active after %s, while the API server was unreachable for %s; want an active pod within %s",
				res.ID, max(apiOutage, budget), budget)
		case elected.After(restored):
			return fmt.Errorf("no pod became active for %s after %s (%s of %s), until the API server was reachable again; "+
				"want an active pod within %s: activation waits for a label that cannot be set",
				trial.Round(elected.Sub(res.ImpactTime())), res.ID, res.Kind, res.Target, budget)
		case elected.Sub(res.ImpactTime()) > budget:
			return fmt.Errorf("a pod became active %s after %s (%s of %s), while the API server was unreachable; "+
				"want an active pod within %s",
				trial.Round(elected.Sub(res.ImpactTime())), res.ID, res.Kind, res.Target, budget)
		}
		return nil
	})
}

// labelsCorrectAt returns when only the new active pod had the label, or the zero time if that never happened.
func labelsCorrectAt(res trial.Result) time.Time {
	if res.Phases.Labelled == nil {
		return time.Time{}
	}
	return res.At.Add(time.Duration(*res.Phases.Labelled * float64(time.Millisecond)))
}

// correctLabels checks how long the labels took to become correct after the API server was back.
func correctLabels(restored time.Time) OmegaMatcher {
	return conformance.Matcher(func(res trial.Result) error {
		corrected := labelsCorrectAt(res)
		switch {
		case corrected.IsZero():
			return fmt.Errorf("the label %s was still not on only the new active pod at %s, "+
				"although the API server had been reachable since %s; want it corrected within %s",
				trial.ActiveLabel(res.Vault), trial.Clock(res.End), trial.Clock(restored), labelTimeout)
		case corrected.Sub(restored) > labelTimeout:
			return fmt.Errorf("the label %s was corrected %s after the API server was reachable again, want within %s",
				trial.ActiveLabel(res.Vault), trial.Round(corrected.Sub(restored)), labelTimeout)
		}
		return nil
	})
}
