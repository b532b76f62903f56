package trial

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// watchReturn runs p.Return in the background. The returned function stops it and returns its error.
func (p Plan) watchReturn(ctx context.Context, hit ActiveFault) func() error {
	if p.Return == nil {
		return func() error { return nil }
	}
	ctx, cancel := context.WithCancel(ctx)
	seen := make(chan error, 1)
	go func() { seen <- p.Return(ctx, hit) }()
	return func() error {
		cancel()
		return <-seen
	}
}

// recoveryResult is called as soon as the wait for a healthy Vault has ended with err, and returns a function that
// evaluates that wait once the trial is measured. A cancellation or a lost cluster in between does not change the
// result.
func (t runner) recoveryResult(ctx context.Context, p Plan, states []target.PodState, err error) func(Result) error {
	if err == nil {
		return func(Result) error { return nil }
	}
	if ctx.Err() != nil {
		return func(res Result) error {
			return t.r.Inconclusive("the check timed out while waiting for Vault to become healthy after %s of %s: %w",
				res.Kind, res.Target, err)
		}
	}
	reachable := t.reach(context.WithoutCancel(ctx)) == nil
	hint := stillSealed(ctx, t.r, states, err)
	return func(res Result) error {
		result := unhealthyResult(t.r, res, states, fmt.Errorf("Vault is not healthy %s after %s of %s: %w%s",
			p.recoveryTimeout(), res.Kind, res.Target, err, hint))
		if !reachable {
			return result
		}
		return t.proven(result)
	}
}

// unhealthyResult evaluates a Vault that did not become healthy in time. On an overloaded machine, status requests
// may merely be slow, so the result is inconclusive if all pods are Ready and the outage has ended. If all pods did
// respond, the problem is with the active pod, and the check fails.
func unhealthyResult(r *conformance.Case, res Result, states []target.PodState, failure error) error {
	why := res.Overload()
	if why == "" || res.Outage.Open || states != nil && len(states) != r.Target.Replicas {
		return failure
	}
	unresponsive := states == nil // the API server did not respond
	for _, s := range states {
		if !s.ReadyAsDesigned() || s.Err == nil && !s.Unsealed() {
			return failure
		}
		unresponsive = unresponsive || s.Err != nil
	}
	if !unresponsive {
		return failure
	}
	return r.Overloaded("%w; but %s", failure, why)
}

// stillSealed returns a message suffix that names the unsealer responsible for a sealed pod, or "" if none exists.
func stillSealed(ctx context.Context, r *conformance.Case, states []target.PodState, unhealthy error) string {
	for _, s := range states {
		if s.Err != nil || !s.Initialized || !s.Sealed {
			continue
		}
		// unhealthy names only the first pod with a problem, which may merely lack a quorum.
		var named string
		if sealed := "pod " + s.Pod.Name + " is sealed"; !strings.Contains(unhealthy.Error(), sealed) {
			named = "; " + sealed
		}
		if exit := RepeatedExit(r, s.Pod.Name); exit != "" {
			return named + "; " + exit
		}
		unsealer, err := r.Target.Unsealer(ctx)
		if err != nil {
			return named
		}
		return named + leftSealed(s.Pod, r.Target.Container, unsealer)
	}
	return ""
}

// RepeatedExit describes a known cause, such as a probe, that has ended a pod's container again since it was last
// unsealed, or returns "". The first exit does not count, because it may be what sealed the pod.
func RepeatedExit(r *conformance.Case, pod string) string {
	var cause string
	for _, e := range slices.Backward(r.Log.Since(time.Now())) {
		switch {
		case e.Subject != pod:
		case e.Kind == timeline.Seal && e.Value == "unsealed":
			return ""
		case e.Kind == timeline.Exit && cause != "":
			return "its container restarted again before it was unsealed (" + cause + ")"
		case e.Kind == timeline.Exit:
			cause = e.Value
		}
	}
	return ""
}

// leftSealed returns a message suffix that describes what the unsealer missed.
func leftSealed(pod corev1.Pod, container, unsealer string) string {
	if status, _ := kube.ContainerStatus(&pod, container); status.RestartCount > 0 {
		return fmt.Sprintf("; its container %s restarted in the same pod, and %s did not unseal it: "+
			"the unsealer must watch Vault's seal status, not only new pods", container, unsealer)
	}
	return fmt.Sprintf("; %s did not unseal it", unsealer)
}
