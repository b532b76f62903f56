package conformance

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance/outcome"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/fault/alerts"
	"github.com/vaultproof/vaultproof/pkg/fault/inject"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/record/leak"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// Case gives a running check access to the target, the load and the settings of the run.
type Case struct {
	Check  Check
	Target *target.Target
	// Traits describes the target's configuration, such as its storage backend and seal type.
	Traits target.Traits
	Log    *timeline.Log
	// Rand is seeded only from the run's seed and the check's ID, so its sequence does not depend on other checks.
	Rand *rand.Rand
	// Traffic is the continuous client load. It is nil in a Conformance check.
	Traffic *Traffic
	// Faults is the environment for creating faults.
	Faults *fault.Env
	// Guard evaluates the stop conditions for package trial. Not intended for use outside vaultproof.
	Guard *inject.Guard
	// CustodySwitch injects key store failures. It is nil if the target's key store does not support that.
	CustodySwitch fault.CustodySwitch
	// Power turns nodes off and on. It is nil if the cluster does not support that.
	Power fault.NodePower
	// Sandbox is nil unless vaultproof deployed Vault from the user's manifests.
	Sandbox Sandbox
	// Tenants identifies the tenant cluster. Its Kubeconfig is empty if none is configured.
	Tenants Tenants
	// ProberImage is the image of the prober and of the test pods. It is empty if the prober is streamed into Vault's
	// image; see [Case.HelperPods].
	ProberImage string
	// Registry is a registry that mirrors the official images; see [Case.Image].
	Registry string
	// Trials is the number of times to inject each fault.
	Trials int
	// Walk is the duration of the random sequence of faults.
	Walk time.Duration
	// GameDay replaces that sequence if it has faults.
	GameDay GameDay
	// Alerts is nil without Options.Prometheus. Not intended for use outside vaultproof.
	Alerts *alerts.Watch
	// Budget is the longest allowed outage, or 0 if the check has no budget.
	Budget time.Duration
	// MedianBudget is the longest allowed median outage, or 0 if the median is not limited.
	MedianBudget time.Duration
	// Noise is [MedianNoise] if the median budget is built in, and 0 if it is from a budgets file and therefore exact.
	Noise time.Duration
	// Unsure is the margin above Budget in which an outage is inconclusive instead of a failure. It is 0 unless the
	// target's election time is unknown.
	Unsure time.Duration
	// RoutingDelay is how much longer than usual this cluster takes to apply a change of a Service. A fault that must
	// outlast the failover has to be held that much longer.
	RoutingDelay time.Duration
	// ID identifies the run, and is a label on every object that the run creates. Dir is the run's directory.
	ID, Dir string

	host Host // the zero value outside a run

	mu             sync.Mutex
	measurements   map[string]float64
	discarded      []string // why attempts were discarded
	warnings       []warning
	verified       string // set by PassesAs
	omitted        []string
	unchecked      []error
	failedRequests error // what a failure hides; set by conclude
	proven         []error
	excused        []string // see report.Check.Excused
	coverage       []report.Coverage
	expiries       []report.Expiry
}

// Skip returns the error that skips the check, for example because the target lacks the component under test. A
// skipped check prevents certification if it is required.
func (r *Case) Skip(format string, args ...any) error {
	return outcome.Skipped{Reason: fmt.Sprintf(format, args...)}
}

// NotApplicable returns the error for a check that discovers at run time that it does not apply to this Vault. As
// with an unmet Need, the verdict is not affected, and the report lists the check with the reason. Never use it after
// a failed request.
func (r *Case) NotApplicable(format string, args ...any) error {
	return outcome.NotApplicable{Reason: fmt.Sprintf(format, args...)}
}

// Inconclusive returns the error for a check that cannot determine its result.
func (r *Case) Inconclusive(format string, args ...any) error {
	return outcome.Inconclusive{Cause: fmt.Errorf(format, args...)}
}

// ObservationError wraps an error that prevented an observation, so that the check is inconclusive instead of failed.
// It returns nil if err is nil.
func (r *Case) ObservationError(err error) error {
	if err == nil {
		return nil
	}
	return outcome.Inconclusive{Cause: err}
}

// Measure records a value for the report. End the name with the unit, as in outage_ms.
func (r *Case) Measure(name string, value float64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.measurements == nil {
		r.measurements = map[string]float64{}
	}
	r.measurements[name] = value
}

// Waited adds the time since began to a measurement, which the summary totals for the run. It ignores less than a
// second, which is the time of a query and not a wait.
func (r *Case) Waited(what report.Wait, began time.Time) {
	waited := time.Since(began)
	if waited < time.Second {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.measurements == nil {
		r.measurements = map[string]float64{}
	}
	r.measurements[string(what)] += waited.Seconds()
}

// Image returns the reference from which the cluster pulls an official image, such as vaultproof/prober:v0.13.0.
func (r *Case) Image(official string) string { return kube.InRegistry(r.Registry, official) }

// Fault records a fault for the report.
func (r *Case) Fault(f report.Fault) { r.host.AddFault(f) }

// AmendFaults calls edit for each fault recorded so far. A check that evaluates the entire run uses it to add
// results, such as the number of lost writes.
func (r *Case) AmendFaults(edit func(*report.Fault)) { r.host.AmendFaults(edit) }

// Limits returns the limits that apply to a number of trials in addition to Budget. A median needs three trials.
func (r *Case) Limits(trials int) report.Limits {
	limits := report.Limits{InconclusiveMS: float64(r.Unsure.Milliseconds())}
	if r.MedianBudget > 0 && trials >= 3 {
		limits.MedianBudgetMS = float64(r.MedianBudget.Milliseconds())
		limits.MedianNoiseMS = float64(r.Noise.Milliseconds())
	}
	return limits
}

// Note adds a message to the timeline.
func (r *Case) Note(format string, args ...any) {
	r.Log.Append(timeline.Event{Kind: timeline.Note, Subject: r.Check.ID, Value: r.redact(fmt.Sprintf(format, args...))})
}

// Remark adds a note to the report. It does not affect the verdict.
func (r *Case) Remark(format string, args ...any) {
	r.host.Remark(r.Check.ID + ": " + r.redact(fmt.Sprintf(format, args...)))
}

// DeferCleanup runs f when the check ends, whatever its result, with a timeout of one minute. An error from f is
// reported as an infrastructure failure.
func (r *Case) DeferCleanup(f func(context.Context) error) {
	r.host.Defer(func(ctx context.Context) error {
		err := outcome.Guard(func() error { return f(ctx) }) // a panic must not skip the other functions
		if err != nil {
			r.host.InfraFailure(fmt.Sprintf("cleaning up after %s: %v", r.Check.ID, err))
		}
		return err
	})
}

// Scanner returns a scanner for all secrets in the target's key store. The scanner has passed its self-test.
func (r *Case) Scanner(ctx context.Context) (*leak.Scanner, error) {
	needles, err := r.Target.Needles(ctx)
	if err != nil {
		return nil, err
	}
	return leak.NewTested(needles...)
}

// IsFailure reports whether err, returned by a check, means that the check failed, as opposed to being skipped, not
// applicable or inconclusive. Among joined errors, a failure wins.
func IsFailure(err error) bool {
	status, _ := outcome.Of(err)
	return status == report.Failed
}

// TimelineFile is the file in the run's directory that contains the raw events.
const TimelineFile = "timeline.ndjson"
