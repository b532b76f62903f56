package vaulttest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/faulttest"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

const maxTTLStep = "MaxTTL"

// roleLimits are the fields of a role that limit its tokens, in seconds.
type roleLimits struct {
	MaxTTL int `json:"token_max_ttl"`
	Period int `json:"token_period"`
}

// maxTTL is the fault that gives the roles of tenants a maximum TTL just above their TTL. Vault then refuses to renew
// the current tokens. Their replacements end as a token does after hours in production, with ever shorter renewals.
//
// A maximum above the age of the current tokens would save that first part, but a client that requests a long increment
// would get a token that outlasts the next steps.
type maxTTL struct {
	withProvisioner provisioner
	tenants         map[string]Tenant // by namespace
	original        map[string]roleLimits
}

func reachMaxTTL(withProvisioner provisioner, apps []*App) Fault {
	f := &maxTTL{withProvisioner, map[string]Tenant{}, map[string]roleLimits{}}
	for _, a := range apps {
		f.tenants[a.Tenant.Namespace] = a.Tenant
	}
	return func(faulttest.State) (fault.Fault, error) {
		names := strings.Join(slices.Sorted(maps.Keys(f.tenants)), ", ")
		return &fault.Func{Name: "maximum-token-ttl", Of: names, Do: f.inject, Undo: f.undo}, nil
	}
}

// ttl is the lifetime of the tenant's tokens during Verify.
func (s *tenantState) ttl() time.Duration { return cmp.Or(s.tokenTTL, shortTokenTTL) }

// awaitRenewal waits until the applications' first tokens have been renewed or have expired.
func awaitRenewal(ctx context.Context, apps []*App) error {
	var end time.Time
	for _, a := range apps {
		end = latest(end, a.started.Add(a.Tenant.state.ttl()))
	}
	return timeline.Sleep(ctx, time.Until(end))
}

// maximum lets at least one renewal extend a token.
func (s *tenantState) maximum() time.Duration { return s.ttl().Truncate(time.Second) + 2*time.Second }

func (f *maxTTL) inject(ctx context.Context) (evidence string, err error) {
	held, err := inspect(ctx, f.withProvisioner, f.tenants)
	if err != nil {
		return "", err
	}
	var wait time.Duration
	for namespace, t := range f.tenants {
		err := f.limit(ctx, t, t.state.maximum())
		if err != nil {
			return "", err
		}
		if slices.ContainsFunc(held[namespace].tokens, func(l lease) bool { return l.renewed }) {
			wait = max(wait, t.state.ttl()+t.state.maximum())
		}
	}
	err = timeline.Sleep(ctx, wait)
	if err != nil {
		return "", err
	}
	return witness(ctx, "no token is older than the maximum TTL", func(ctx context.Context) bool {
		held, err := inspect(ctx, f.withProvisioner, f.tenants)
		for namespace, t := range f.tenants {
			// The result reports a token that was issued with a longer TTL.
			tooOld := func(l lease) bool { return l.age > t.state.maximum() && l.ttl <= t.state.maximum() }
			if slices.ContainsFunc(held[namespace].tokens, tooOld) {
				return false
			}
		}
		return err == nil
	})
}

func (f *maxTTL) limit(ctx context.Context, t Tenant, maximum time.Duration) error {
	var original roleLimits
	err := f.withProvisioner(ctx, func(c *api.Client) (err error) {
		original, err = decode[roleLimits](c.Logical().ReadWithContext(ctx, t.rolePath()))
		return err
	})
	if err != nil {
		return fmt.Errorf("reading %s: %w", t.rolePath(), err)
	}
	f.original[t.Namespace] = original
	seconds := int(maximum.Seconds())
	return f.write(ctx, t, roleLimits{MaxTTL: min(seconds, cmp.Or(original.MaxTTL, seconds))})
}

func (f *maxTTL) undo(ctx context.Context) (err error) {
	for namespace, original := range f.original {
		err = errors.Join(err, f.write(ctx, f.tenants[namespace], original))
	}
	return err
}

func (f *maxTTL) write(ctx context.Context, t Tenant, limits roleLimits) error {
	return f.withProvisioner.write(ctx, t, t.rolePath(), map[string]any{"token_max_ttl": limits.MaxTTL, "token_period": limits.Period})
}
