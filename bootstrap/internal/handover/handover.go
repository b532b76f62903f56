package handover

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/delay"
	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
)

const (
	// Budget limits a handover that keeps making progress. Vault cancels a request after 90 s (max_request_duration), so
	// a much longer wait would not save it. control.HandoverLimit is slightly longer than Budget plus Settle.
	Budget = 83 * time.Second
	// Settle is how long Vault stays up after a handover so that clients can follow. Traffic arrives here until every
	// kube-proxy has synced, on GKE up to ten seconds after the successor is labeled; this Vault, now a standby, forwards
	// it. A pod cannot observe the other nodes' routing. The remaining seconds are for the sync itself and for the last
	// requests, which together take more than one on a busy node.
	//
	// Stopping within ten seconds would not be faster: for that long after a step-down, Vault sleeps uninterruptibly
	// (manualStepDownSleepPeriod in vault/core.go), and once stopped it would block every request until the sleep ends.
	Settle = 13 * time.Second

	pollEvery = 50 * time.Millisecond
	// leaderTimeout bounds one sys/leader request. Vault delays responses while it changes role.
	leaderTimeout = time.Second
	tokenTimeout  = 5 * time.Second
	// roleTimeout is how long a busy Vault may take to report whether it is active.
	roleTimeout = 5 * time.Second
	// usualHandover is the longest handover whose waiting requests Settle covers.
	usualHandover = 3 * time.Second
	// moveTimeout bounds the time in which Vault responds without naming a successor.
	moveTimeout = 4 * time.Second
	// againAfter is how long to wait for a step-down to take effect before it is tried again. Vault
	// carries one out in well under a second.
	againAfter = 1500 * time.Millisecond
	// stuckAfter is how long the cluster may lack a leader after the step-down. Raft transfers leadership within
	// 100 ms or stalls. A false positive is cheap, because this Vault is about to stop.
	stuckAfter = 700 * time.Millisecond
	// slowRequest is the age from which a running request delays the step-down, for at most slowRequestWait.
	slowRequest, slowRequestWait = 200 * time.Millisecond, 15 * time.Second
	// attempts is the maximum number of step-down requests.
	attempts = 2
)

// ErrStuck means that Vault stepped down and no pod took over; see the package documentation.
var ErrStuck = errors.New("Vault stepped down, but no new leader was elected")

var errBlocked = errors.New("Vault is still completing a request, or its successor is still loading")

// Vault is the local Vault, or one of its peers.
type Vault interface {
	Leader(ctx context.Context) (vault.Leader, error)
	StepDown(ctx context.Context, token []byte) error
}

// Handover is one attempt to transfer leadership.
type Handover struct {
	Vault Vault
	// Secret is the name of the token's secret, for messages. Token reads it.
	Secret string
	Token  func(ctx context.Context) ([]byte, error)
	// LongestRequest, if set, returns the age of the oldest request that Vault is serving.
	LongestRequest func(ctx context.Context, token []byte) (time.Duration, error)
	// Settle is how long to stay after leadership has moved.
	Settle time.Duration
}

// Run hands leadership over if this Vault has it, and returns one sentence that says what happened.
// After an error this Vault may still be active.
func (h *Handover) Run(ctx context.Context) (string, error) {
	was, err := h.role(ctx)
	if err != nil {
		return fmt.Sprintf("nothing to hand over: cannot confirm that Vault is active (%v)", err), nil
	}
	if !was.Self {
		return "nothing to hand over: Vault is not active", nil
	}
	token, err := delay.Within(ctx, tokenTimeout, h.Token)
	if err != nil {
		return "", fmt.Errorf("leadership was not handed over: cannot read the handover token: %w", err)
	}
	defer clear(token)
	budget, cancel := context.WithTimeout(ctx, Budget)
	defer cancel()
	h.awaitSlowRequests(budget, token)
	begin := time.Now()
	next, err := h.move(budget, was.Address, token)
	took := time.Since(begin)
	// Whichever role Vault has now, it serves or forwards the requests that have waited. The longer they waited, the
	// more there are.
	if err == nil || errors.Is(err, errBlocked) {
		delay.Sleep(ctx, h.Settle+max(0, took-usualHandover))
	}
	if err != nil {
		return "", fmt.Errorf("leadership was not handed over: %w", err)
	}
	return fmt.Sprintf("leadership handed over to %s in %d ms", next, took.Milliseconds()), nil
}

// role repeats a query that times out, because a busy leader needs the handover most.
func (h *Handover) role(ctx context.Context) (vault.Leader, error) {
	ctx, cancel := context.WithTimeout(ctx, roleTimeout)
	defer cancel()
	for {
		leader, err := h.Vault.Leader(ctx)
		if !errors.Is(err, context.DeadlineExceeded) || ctx.Err() != nil {
			return leader, err
		}
	}
}

// awaitSlowRequests delays the step-down while a slow request is running, because all new requests would wait for it.
// The handover also works without this, so an error ends the wait.
func (h *Handover) awaitSlowRequests(ctx context.Context, token []byte) {
	if h.LongestRequest == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, slowRequestWait)
	defer cancel()
	for ; ctx.Err() == nil; delay.Sleep(ctx, slowRequest) {
		query, cancel := context.WithTimeout(ctx, leaderTimeout)
		longest, err := h.LongestRequest(query, token)
		cancel()
		if err != nil || longest < slowRequest {
			return
		}
	}
}

// move steps down and waits until a Vault other than own is active. Vault does not respond while it completes its
// requests or while [Role] holds it, so that time counts only against the deadline of ctx.
func (h *Handover) move(ctx context.Context, own string, token []byte) (next string, err error) {
	var requested time.Time // time of the last step-down request
	var left time.Time      // when Vault was first seen inactive after that
	var lastErr error
	progress := time.Now()
	for requests := 0; time.Since(progress) < moveTimeout; delay.Sleep(ctx, pollEvery) {
		now, err := delay.Within(ctx, leaderTimeout, h.Vault.Leader)
		switch {
		case ctx.Err() != nil:
			return "", errBlocked
		case errors.Is(err, context.DeadlineExceeded):
			progress = time.Now()
		case err != nil:
			lastErr = err
		case !now.Self && now.Address != "" && now.Address != own:
			return now.Address, nil
		case !now.Self && left.IsZero():
			left = time.Now()
			progress = left
		case !now.Self && time.Since(left) > stuckAfter:
			return "", ErrStuck
		case !now.Self:
		case requests < attempts && (!left.IsZero() || time.Since(requested) > againAfter):
			requests++
			left = time.Time{}
			lastErr = h.Vault.StepDown(ctx, token)
			requested = time.Now()
			progress = requested
			if vault.Denied(lastErr) {
				return "", fmt.Errorf("Vault denies sys/step-down to the token in secret %s: the token is no longer valid or "+
					"lacks the handover policy; the active pod's sidecar uses the provisioner token to issue a new one at its "+
					"next check, or immediately after a leader change", h.Secret)
			}
		}
	}
	err = errors.New("no other pod became active after the request to step down")
	if !left.IsZero() {
		err = ErrStuck
	}
	if lastErr != nil {
		err = fmt.Errorf("%w (last failure: %w)", err, lastErr)
	}
	return "", err
}
