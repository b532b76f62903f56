package fault

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
)

// healTimeout bounds restoring the key store after a failed injection.
const healTimeout = 10 * time.Second

// failureCodes maps each mode to the gRPC codes that it leaves in the key store's access log. The delay mode is
// missing because its calls succeed, so it has no witness. Canceled is logged if the caller gives up before its deadline.
var failureCodes = map[string][]string{
	"deny":        {"PermissionDenied"},
	"unavailable": {"Unavailable"},
	"quota":       {"ResourceExhausted"},
	"deadline":    {"DeadlineExceeded", "Canceled"},
}

// CustodyOutage makes the key store reject calls or leave them unanswered.
type CustodyOutage struct {
	Switch CustodySwitch
	Fault  CustodyFault
	// Principal and Prefix select the failed call that serves as the witness, by the caller's namespace and
	// service account and by the prefix of the secret ID. Empty matches any call.
	Principal, Prefix string
}

// Kind returns "custody-" followed by the mode.
func (f *CustodyOutage) Kind() string { return "custody-" + f.Fault.Mode }

// Target describes the key store calls that fail.
func (f *CustodyOutage) Target() string {
	target := "the key store"
	if f.Fault.Method != "" {
		target += ", " + f.Fault.Method
	}
	if f.Fault.Secret != "" {
		target += ", secret " + f.Fault.Secret
	}
	return target
}

func (*CustodyOutage) Terminates(corev1.Pod) bool { return false }
func (*CustodyOutage) Obstacles() Obstacle        { return NoUnseal }

// Inject makes the key store fail. The fault ends automatically if the run dies; see the implementations
// of CustodySwitch.
func (f *CustodyOutage) Inject(ctx context.Context) (Injected, error) {
	if f.Switch == nil {
		return nil, fmt.Errorf("%w: this key store does not support fault injection", ErrUnavailable)
	}
	if failureCodes[f.Fault.Mode] == nil {
		return nil, fmt.Errorf("%w: mode %q leaves no entry in the key store's access log that could serve as a witness",
			ErrUnavailable, f.Fault.Mode)
	}
	at := time.Now()
	if err := f.Switch.Set(ctx, f.Fault); err != nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), healTimeout)
		defer cancel()
		return nil, errors.Join(fmt.Errorf("injecting a key store failure (%s): %w", f.Kind(), err), f.Switch.Heal(ctx))
	}
	return &keyStoreFailing{fault: f, at: at}, nil
}

type keyStoreFailing struct {
	fault *CustodyOutage
	at    time.Time
}

// Witness waits until the key store's access log has a call that failed in the requested mode.
func (o *keyStoreFailing) Witness(ctx context.Context) (Witness, error) {
	poll := witnessPoll{unseen: "the key store's access log was not read in time"}
	return poll.await(ctx, func(ctx context.Context) (string, bool, error) {
		calls, err := o.fault.Switch.Calls(ctx, o.at)
		evidence, failed := o.fault.failedCall(calls)
		return evidence, failed, err
	})
}

// failedCall looks for a call that the fault made fail.
func (f *CustodyOutage) failedCall(calls []CustodyCall) (evidence string, found bool) {
	matching := 0
	for _, c := range calls {
		otherCaller := f.Principal != "" && c.Principal != f.Principal
		if otherCaller || !strings.HasPrefix(c.Secret, f.Prefix) || !matchesCall(f.Fault, c) {
			continue
		}
		matching++
		if slices.Contains(failureCodes[f.Fault.Mode], c.Code) {
			return fmt.Sprintf("key store access log: %s of %s by %s at %s ended with %s", c.Method, c.Secret, c.Principal,
				c.At.UTC().Format(time.RFC3339), c.Code), true
		}
	}
	return fmt.Sprintf("of %d calls in the key store's access log, %d match %s, and none ended with %s", len(calls), matching, f.Target(),
		strings.Join(failureCodes[f.Fault.Mode], " or ")), false
}

// Recover restores the key store.
func (o *keyStoreFailing) Recover(ctx context.Context) error {
	if err := o.fault.Switch.Heal(ctx); err != nil {
		return fmt.Errorf("restoring the key store after %s: %w", o.fault.Kind(), err)
	}
	return nil
}

// matchesCall reports whether a fault applies to a call.
func matchesCall(f CustodyFault, c CustodyCall) bool {
	if f.Method != "" && c.Method != f.Method {
		return false
	}
	if start, many := strings.CutSuffix(f.Secret, "*"); many {
		return strings.HasPrefix(c.Secret, start)
	}
	return f.Secret == "" || f.Secret == c.Secret
}
