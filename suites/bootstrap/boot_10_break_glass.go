package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/vault/api"
	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vault/ceremony"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

var boot10 = conformance.Check{
	ID: "BOOT-10", Area: area, Level: conformance.Should, Needs: conformance.NeedBootstrap,
	Title:     "the stored keys can generate an emergency root token",
	Assertion: "break-glass access works: the stored unseal keys (plus an admin token since Vault 2.0) generate a root token, which is used, revoked and not stored",
	Source:    `Vault production hardening, "Avoid root tokens"; bank-vaults operator_client.go:475-556 (breaks on 2.0)`,
	Observe:   "runs sys/generate-root on the active pod, makes a privileged read with the new token, and calls auth/token/lookup-self after revoking it; counts the root token versions in the key store before and after",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "A root token cannot be generated in an emergency",
		Impact:  "An administrator who is locked out cannot regain access.",
		Fix:     "Enable the unseal keys in the key store and, since Vault 2.0, the token that is allowed to start sys/generate-root.",
	},
}

var _ = conformance.Assert(boot10, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	if _, err := r.Target.Active(ctx); err != nil {
		return r.Inconclusive("generating a root token requires an active pod: %w", err)
	}
	seen := breakGlassResult{before: conformance.Observe(readableRoots(ctx, r.Target))}

	r.By("generating, using and revoking a root token")
	var token []byte
	defer func() { clear(token) }()
	started := time.Now()
	var use error // an error from testing the token, as opposed to generating it
	err := r.Target.BreakGlass(ctx, func(ctx context.Context, root *api.Client) error {
		r.Measure("ceremony_ms", float64(time.Since(started).Milliseconds()))
		token = []byte(root.Token())
		use = seen.use(ctx, root)
		return use
	})
	conformance.Prepare(use)
	switch {
	case errors.Is(err, custody.ErrDenied):
		return r.Skip("the runner is not allowed to read the unseal keys in the key store: %v", err)
	case errors.Is(err, custody.ErrUnavailable), errors.Is(err, ceremony.ErrBusy), errors.Is(err, target.ErrRawAudit):
		return r.ObservationError(err)
	case err != nil:
		return breakGlassFailed(err)
	}

	r.By("looking for the token in Vault and in the key store")
	conformance.Prepare(seen.observeRevocation(ctx, r, token))
	g.Expect(seen).To(workAndLeaveNoRootToken())
	return nil
})

// breakGlassFailed returns the failure for a root token that could not be generated.
func breakGlassFailed(cause error) error {
	return fmt.Errorf("sys/generate-root with the stored unseal keys failed: %w; want a root token that works and is then revoked (bank-vaults operator_client.go:475-556 breaks on Vault 2.0)", cause)
}

// breakGlassResult records the generation, use and revocation of a root token.
type breakGlassResult struct {
	policies      []string // the token's policies
	open          bool     // the generate-root attempt was still in progress after the token was issued
	read          bool     // a privileged read succeeded
	alive         bool     // the token was still valid after revocation
	before, after int      // number of readable versions of the root token in the key store
}

// use tests the generated token.
func (c *breakGlassResult) use(ctx context.Context, root *api.Client) error {
	self, err := root.Auth().Token().LookupSelfWithContext(ctx)
	if err != nil {
		return fmt.Errorf("looking up the generated root token: %w", err)
	}
	c.policies = walk.Strings(self.Data["policies"])
	status, err := root.Sys().GenerateRootStatusWithContext(ctx)
	if err != nil {
		return fmt.Errorf("reading sys/generate-root/attempt: %w", err)
	}
	c.open = status.Started
	list, err := root.Logical().ListWithContext(ctx, "auth/token/accessors")
	if err != nil {
		return fmt.Errorf("listing auth/token/accessors with the generated root token: %w", err)
	}
	c.read = list != nil
	return nil
}

// observeRevocation records the state after revocation. If the token is still valid, it is revoked when the check ends.
func (c *breakGlassResult) observeRevocation(ctx context.Context, r *conformance.Case, token []byte) error {
	client, done, err := r.Target.ActiveClient(ctx)
	if err != nil {
		return err
	}
	defer done()
	_, err = lookupSelf(ctx, client, token)
	if err != nil && !errors.Is(err, errTokenRefused) {
		return err
	}
	c.alive = err == nil
	if c.alive {
		left := slices.Clone(token)
		r.DeferCleanup(func(ctx context.Context) error { return revoke(ctx, r.Target, left) })
	}
	c.after, err = readableRoots(ctx, r.Target)
	return err
}

func revoke(ctx context.Context, t *target.Target, token []byte) error {
	defer clear(token)
	client, done, err := t.ActiveClient(ctx)
	if err != nil {
		return err
	}
	defer done()
	client.SetToken(string(token))
	//lint:ignore ownership this check generated the token
	if err := client.Auth().Token().RevokeSelfWithContext(ctx, ""); err != nil {
		return fmt.Errorf("revoking the generated root token: %w", err)
	}
	return nil
}

// readableRoots counts the enabled versions of the root token in the key store, without reading them.
func readableRoots(ctx context.Context, t *target.Target) (int, error) {
	if t.Custody == nil {
		return 0, fmt.Errorf("%w: %s", target.ErrNoCustody, t.CustodyReason)
	}
	versions, err := t.Custody.Versions(ctx, t.CustodyPrefix+"-"+target.RootTokenSecret)
	if err != nil && !errors.Is(err, custody.ErrNotFound) {
		return 0, fmt.Errorf("listing the versions of the root token in the key store: %w", err)
	}
	return enabled(versions), nil
}

func enabled(versions []custody.Version) (n int) {
	for _, v := range versions {
		if v.State == custody.Enabled {
			n++
		}
	}
	return n
}

// workAndLeaveNoRootToken verifies that the root token worked and that nothing was left behind.
func workAndLeaveNoRootToken() OmegaMatcher {
	return conformance.Matcher(func(c breakGlassResult) error {
		switch {
		case !slices.Contains(c.policies, "root"):
			return fmt.Errorf("the generated token has policies %v, want root", c.policies)
		case !c.read:
			return errors.New("the generated token cannot list auth/token/accessors, want a root token that can")
		case c.open:
			return errors.New("sys/generate-root/attempt reports started=true after the token was generated, want the attempt to be finished: anyone could continue it")
		case c.alive:
			return errors.New("auth/token/lookup-self returns 200 for the generated token after it was revoked, want 403 (production hardening, \"Avoid root tokens\")")
		case c.after > c.before:
			return fmt.Errorf("the key store has %d readable versions of the root token after sys/generate-root and had %d before, want no increase", c.after, c.before)
		}
		return nil
	})
}
