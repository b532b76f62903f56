package conformance

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/vaultproof/vaultproof/pkg/report"
)

// clientsTimeout limits the tests of clients before and after one check. The wait for clients can last twice the
// longest clientBudget.
const clientsTimeout = 25 * time.Minute

// ClientGuard records which clients of Vault work before a check restarts or breaks it. It returns nil if there is
// nothing to verify. Otherwise, the runner calls verify after the check and its cleanup, and fails the check if verify
// returns an error. passed is false if the check has failed or was inconclusive.
type ClientGuard func(ctx context.Context, r *Case) (verify func(ctx context.Context, passed bool) error)

var clientGuards []ClientGuard

// GuardClients registers a guard for every check that restarts or breaks Vault. Call it from a package-level variable:
// var _ = GuardClients(…).
func GuardClients(guard ClientGuard) bool {
	clientGuards = append(clientGuards, guard)
	return true
}

// MayLogIn reports whether the run may create a role of its own in Vault's Kubernetes auth mounts, and log in with it.
func (r *Case) MayLogIn() bool { return r.session.mayLogIn() }

func (s *session) mayLogIn() bool {
	return (s.onKind || s.opts.TestLogins) && (s.target == nil || !s.target.ReadsOnly())
}

// clientsAdvice replaces the remediation of a check that only failed because clients stopped working.
var clientsAdvice = report.Advice{
	Rank:    int(RiskOutage),
	Problem: "Clients stopped working after a restart or a fault",
	Cost:    "Vault looks healthy, but workloads cannot log in or get their secrets.",
	Mend: "Fix the clients that the check names, which may still be broken. " +
		"If logins return 403, check whether token_reviewer_jwt was bound to a pod " +
		"that was replaced, and configure the mount without it. If the clients only recover slowly, raise clientBudget in the target file.",
}

// clientVerifier verifies the clients after one check.
type clientVerifier struct {
	verify []func(context.Context, bool) error

	mu       sync.Mutex
	deferred []func(context.Context) error
}

// guardClients runs the guards before a check. It returns nil if there is nothing to verify afterward.
func (s *session) guardClients(ctx context.Context, c registered, r *Case) *clientVerifier {
	if c.disruption(s.traits) == "" {
		return nil
	}
	v := &clientVerifier{}
	for _, guard := range clientGuards {
		if verify := guard(ctx, r); verify != nil {
			v.verify = append(v.verify, verify)
		}
	}
	if len(v.verify) == 0 {
		return nil
	}
	// A check may leave the end of its fault to DeferCleanup, and clients cannot recover before that.
	later := r.later
	r.later = func(f func(context.Context) error) {
		var once sync.Once
		undo := func(ctx context.Context) (err error) {
			once.Do(func() { err = f(ctx) })
			return err
		}
		v.mu.Lock()
		v.deferred = append(v.deferred, undo)
		v.mu.Unlock()
		later(undo)
	}
	return v
}

// run returns an error if clients stopped working. checkErr is the result of the check.
func (v *clientVerifier) run(ctx context.Context, checkErr error) error {
	status, _ := outcome(checkErr)
	if v == nil || status == report.Skipped {
		return nil
	}
	v.mu.Lock()
	undo := &cleanUps{ctx: context.WithoutCancel(ctx), funcs: slices.Clone(v.deferred)}
	v.mu.Unlock()
	undo.run()
	for _, verify := range v.verify {
		if ctx.Err() != nil {
			break
		}
		if err := verify(ctx, status == report.Passed); err != nil {
			return err
		}
	}
	if ctx.Err() != nil {
		return inconclusive{fmt.Errorf("the check was stopped before its clients were verified: %w", context.Cause(ctx))}
	}
	return nil
}

// withClientFailure returns the result of a check after which clients stopped working. It does not wrap checkErr,
// whose type could make the check inconclusive, or a part of another finding.
func withClientFailure(checkErr, clientErr error) error {
	clientErr = clientsFailed.Wrap("", clientErr)
	switch {
	case checkErr == nil:
		return clientErr
	case IsFailure(checkErr) && !errors.As(checkErr, new(report.BlockedError)):
		return Join("; in addition, ", checkErr, clientErr)
	}
	return fmt.Errorf("%s; in addition, %w", checkErr.Error(), clientErr)
}

var clientsFailed = Cause{ID: "clients-failed", Legacy: true}

// clientNotes describes for the plan how the run tests clients.
func (s *session) clientNotes() []string {
	if len(clientGuards) == 0 {
		return nil
	}
	logins := "Logins at Kubernetes auth mounts are not tested: pass --test-logins to test them with a temporary role."
	if s.mayLogIn() {
		logins = loginNote
	}
	return []string{"Clients that work before a disruption must work again after it. " +
		"External Secrets is tested with a temporary ExternalSecret for each store, which writes no Secret.", logins}
}

const loginNote = "Logins at this cluster's Kubernetes auth mounts are tested with a temporary ServiceAccount and a role that grants nothing."
