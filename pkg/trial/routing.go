package trial

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/timeline"
)

const (
	// routingCheck reports wrong routing for all trials of a run, so that one cause is one finding.
	routingCheck = "ACT-04"
	// routingTimeout is how long labels and endpoints may take to follow the leader of a healthy Vault. A pod that could
	// not reach the API server backs off for up to 30 s and then waits 5 s for its next attempt.
	routingTimeout = 45 * time.Second
	// routingPollInterval is long, because each poll needs a port-forward to every pod.
	routingPollInterval = time.Second
)

// RoutingLost is the cause of labels or endpoints that do not follow the leader after a fault.
var RoutingLost = conformance.Cause{
	ID: "routing-does-not-follow-leader", Risk: conformance.RiskOutage,
	Problem: "The Service does not follow the active pod after a fault",
	Fix: "Check that Vault's service account may patch its pods, that nothing else sets the active label, " +
		"and that the Service selects that label and no particular pod.",
}

// routingWait waits until labels and endpoints match the leader. Responses cannot show a mismatch, because a standby
// forwards requests and returns the leader's headers.
type routingWait struct {
	r         *conformance.Case
	traits    target.Traits
	states    func(context.Context) ([]target.PodState, error)
	endpoints func(context.Context) ([]target.Endpoint, error)
	// services is nil if the run's own Service routes only to the active pod.
	services func(context.Context, metav1.ListOptions) (*corev1.ServiceList, error)
}

func routingOnCluster(r *conformance.Case, traits target.Traits) routingWait {
	w := routingWait{r: r, traits: traits, states: r.Target.State, endpoints: r.Target.ActiveEndpoints}
	if !LeadsToActive(traits) {
		w.services = r.Target.Client.CoreV1().Services(r.Target.Namespace).List
	}
	return w
}

// wait returns how long routing was seen to be wrong and, if it ever was, how. err is nil if routing converged. known
// holds the current pod states, if the caller has them.
func (w routingWait) wait(ctx context.Context, known []target.PodState) (wrongFor time.Duration, how string, err error) {
	for began := time.Now(); ; known = nil {
		if err = w.compare(ctx, known); conformance.IsFailure(err) {
			wrongFor, how = time.Since(began), err.Error()
		}
		if err == nil || time.Since(began) >= routingTimeout || target.Denied(err) {
			return wrongFor, how, err
		}
		if stopped := timeline.Sleep(ctx, routingPollInterval); stopped != nil {
			return wrongFor, how, w.r.ObservationError(errors.Join(stopped, err))
		}
	}
}

// compare returns a failure if the labels or the endpoints do not match the leader now.
func (w routingWait) compare(ctx context.Context, states []target.PodState) (err error) {
	if states == nil {
		if states, err = w.states(ctx); err != nil {
			return w.r.ObservationError(err)
		}
	}
	active, err := target.OnlyActive(states)
	if err != nil {
		return w.r.ObservationError(err)
	}
	endpoints, err := w.endpoints(ctx)
	if err != nil {
		return w.r.ObservationError(err)
	}
	leader, label := active.Pod.Name, ActiveLabel(w.traits)
	var labeled, routed, wrong []string
	for _, s := range states {
		if s.Pod.Labels[label] == "true" {
			labeled = append(labeled, s.Pod.Name)
		}
	}
	if label != "" && !slices.Equal(labeled, []string{leader}) {
		wrong = append(wrong, fmt.Sprintf("the label %s=true is on %s", label, podList(labeled)))
	}
	for _, e := range endpoints {
		if name := cmp.Or(e.Pod.Name, e.Address); !slices.Contains(routed, name) { // a dual-stack pod has two
			routed = append(routed, name)
		}
	}
	if !slices.Contains(routed, leader) || LeadsToActive(w.traits) && len(routed) > 1 {
		wrong = append(wrong, fmt.Sprintf("Service %s routes to %s", w.r.Target.ActiveService, podList(routed)))
	}
	pinned, err := w.pinnedServices(ctx, states, leader)
	if wrong = append(wrong, pinned...); len(wrong) == 0 {
		return w.r.ObservationError(err)
	}
	return fmt.Errorf("pod %s is active, but %s", leader, strings.Join(wrong, ", and "))
}

func podList(names []string) string { return cmp.Or(strings.Join(names, " and "), "no pod") }

// afterTrial evaluates the routing of a Vault that has recovered from a trial. If budget is not 0, routing must
// converge within it.
func (w routingWait) afterTrial(ctx context.Context, res Result, states []target.PodState, budget time.Duration) error {
	began := time.Now()
	wrongFor, how, err := w.wait(ctx, states)
	if err == nil && budget > 0 && wrongFor > budget {
		late := fmt.Errorf("%s; want that corrected within %s", how, budget)
		err = InconclusiveIfBusy(w.r, w.r.Log.Since(began), began, time.Now(), late)
	}
	return describeRouting(fmt.Sprintf("Vault recovered from %s (%s of %s)", res.ID, res.Kind, res.Target), wrongFor, err)
}

func describeRouting(event string, wrongFor time.Duration, err error) error {
	switch {
	case err == nil:
		return nil
	case conformance.IsFailure(err):
		return RoutingLost.Errorf("", "%s after %s, %w", wrongFor.Round(time.Second), event, err)
	default:
		return fmt.Errorf("cannot verify the routing after %s: %w", event, err)
	}
}

// verifyRouting waits for the routing after a trial, and passes the result to the check that reports it.
func (p Plan) verifyRouting(ctx context.Context, r *conformance.Case, res Result, states []target.PodState) {
	if len(states) < 2 || r.Target.ActiveService == "" {
		return // any routing error is an outage
	}
	r.By("%s: comparing the labels and the endpoints with the active pod", res.ID)
	budget := r.BudgetOf(routingCheck)
	if p.Hold != nil {
		budget = 0 // the fault may have made a pod back off from the API server
	}
	switch err := routingOnCluster(r, res.Vault).afterTrial(ctx, res, states, budget); {
	case err == nil:
	case r.Selected(routingCheck):
		all := routingErrors(ctx, r)
		*all = append(*all, err)
	case conformance.IsFailure(err):
		_ = r.Proven(err)
	default:
		r.Unchecked("the routing", err)
	}
}

// routingErrors returns the run's list of trials after which routing was not verified. Trials never run concurrently.
func routingErrors(ctx context.Context, r *conformance.Case) *[]error {
	all, _ := conformance.Share(ctx, r, "routing", func(context.Context) (*[]error, error) { return new([]error), nil })
	return all
}

// RoutingConverged returns an error unless the labels and the endpoints matched the leader after every trial of the run,
// and match it now.
func RoutingConverged(ctx context.Context, r *conformance.Case) error {
	first := firstFailure(*routingErrors(ctx, r)...)
	if conformance.IsFailure(first) || r.Target.ActiveService == "" {
		return first
	}
	wrongFor, _, err := routingOnCluster(r, TraitsOf(ctx, r)).wait(ctx, nil)
	return firstFailure(first, describeRouting("the last fault", wrongFor, err))
}
