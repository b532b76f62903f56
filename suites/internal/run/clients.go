package run

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/conformance/outcome"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// clientsTimeout limits the tests of clients before and after one check. The wait for clients can last twice the
// longest clientBudget.
const clientsTimeout = 25 * time.Minute

func (pl *planner) mayLogIn() bool {
	return (pl.onKind || pl.opts.TestLogins) && !pl.access.readOnly
}

// clientsAdvice replaces the remediation of a check that only failed because clients stopped working.
var clientsAdvice = report.Advice{
	Rank:    int(conformance.RiskOutage),
	Problem: "Clients stopped working after a restart or a fault",
	Cost:    "Vault looks healthy, but workloads cannot log in or get their secrets.",
	Fix: "Fix the clients that the check names, which may still be broken. " +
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
func (ck *checker) guardClients(ctx context.Context, c registered, r *conformance.Case) *clientVerifier {
	if c.Disruption(ck.plan.traits) == "" {
		return nil
	}
	v := &clientVerifier{}
	for _, guard := range registry.ClientGuards {
		if verify := guard(ctx, r); verify != nil {
			v.verify = append(v.verify, verify)
		}
	}
	if len(v.verify) == 0 {
		return nil
	}
	// A check may leave the end of its fault to DeferCleanup, and clients cannot recover before that.
	evaluation(r).WrapCleanups(func(f func(context.Context) error) func(context.Context) error {
		var once sync.Once
		undo := func(ctx context.Context) (err error) {
			once.Do(func() { err = f(ctx) })
			return err
		}
		v.mu.Lock()
		v.deferred = append(v.deferred, undo)
		v.mu.Unlock()
		return undo
	})
	return v
}

// run returns an error if clients stopped working. checkErr is the result of the check.
func (v *clientVerifier) run(ctx context.Context, checkErr error) error {
	status, _ := outcome.Of(checkErr)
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
		return outcome.Inconclusive{Cause: fmt.Errorf("the check was stopped before its clients were verified: %w", context.Cause(ctx))}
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
	case conformance.IsFailure(checkErr) && !errors.As(checkErr, new(report.BlockedError)):
		return conformance.Join("; in addition, ", checkErr, clientErr)
	}
	return fmt.Errorf("%s; in addition, %w", checkErr.Error(), clientErr)
}

var clientsFailed = conformance.Cause{ID: "clients-failed", Legacy: true}

// clientNotes describes for the plan how the run tests clients.
func (pl *planner) clientNotes() []string {
	if len(registry.ClientGuards) == 0 {
		return nil
	}
	logins := "Logins at Kubernetes auth mounts are not tested: pass --test-logins to test them with a temporary role."
	if pl.mayLogIn() {
		logins = loginNote
	}
	return []string{"Clients that work before a disruption must work again after it. " +
		"External Secrets is tested with a temporary ExternalSecret for each store, which writes no Secret.", logins}
}

const loginNote = "Logins at this cluster's Kubernetes auth mounts are tested with a temporary ServiceAccount and a role that grants nothing."
