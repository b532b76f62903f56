package expiry

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/sidecar"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

const (
	// notice is how long before an end date a warning begins.
	notice = 30 * assess.Day
	// ownNotice is shorter, because the operator who reads the report can replace the token of the run.
	ownNotice = 7 * assess.Day
	// maxManual is the number of identical credentials above which a program evidently issues and replaces them.
	maxManual = 10
	// createPath is the prefix of the paths that create a token without a login.
	createPath = "auth/token/create"
	// ownPrefix starts the display name or the policies of every token that vaultproof creates.
	ownPrefix = "vaultproof"
	// unlessRenewed describes a renewable token without evidence that its consumer renews it.
	unlessRenewed = "expires unless it is renewed"
)

// Tokens evaluates the tokens that were created for a consumer, which cannot log in again when its token expires.
// maxTTL is the token auth method's max TTL, or 0 if it is unknown. status is empty if Vault has no vaultproof sidecar.
func Tokens(tokens []walk.Token, status sidecar.Status, maxTTL time.Duration, now time.Time) (result assess.Result) {
	type kind struct {
		name, policies string
		ttl            time.Duration
	}
	kindOf := func(t walk.Token) kind { return kind{t.DisplayName, strings.Join(t.Policies, ","), t.CreationTTL} }
	tokens = slices.DeleteFunc(slices.Clone(tokens), func(t walk.Token) bool { return !forConsumer(t) })
	count, newest := map[kind]int{}, map[kind]time.Time{}
	for _, t := range tokens {
		k := kindOf(t)
		count[k]++
		newest[k] = timeline.Later(newest[k], t.Expires)
	}
	// The most urgent warnings come first, because the report shortens long lists.
	slices.SortStableFunc(tokens, func(a, b walk.Token) int { return a.Expires.Compare(b.Expires) })
	for _, t := range tokens {
		if count[kindOf(t)] > maxManual {
			continue
		}
		end, why := lastValid(t, maxTTL)
		name := describe(t)
		row := report.Expiry{Kind: "token", Name: name, At: end, Detail: why}
		replaced := named(t) && t.Expires.Before(newest[kindOf(t)])
		switch {
		case !end.Equal(t.Expires) && !replaced && renewalOverdue(t, now):
			row.At, row.Detail = t.Expires, "is not being renewed"
			result.Warn("token %s expires on %s and is not being renewed: renew it, or let its consumer log in with an auth method", name, assess.When(t.Expires, now))
		case end.IsZero() && replaced:
			continue
		case end.IsZero():
			row.At, row.Detail = renewal(t, status, now)
		case end.Sub(now) < notice:
			// Only a name shows that the token has a consumer.
			result.FailIf(endsSoon.Of(t.DisplayName), named(t) && !replaced && Overdue(t.Created, end, now), "token %s expires on %s, because it %s: give its consumer a new token, or let it log in with an auth method", name, assess.When(end, now), why)
		}
		result.Row(row)
	}
	return result
}

// OwnToken evaluates the token that the run was given. A token for less than a day was created for this run.
func OwnToken(t walk.Token, status sidecar.Status, maxTTL time.Duration, now time.Time) (result assess.Result) {
	if t.Expires.IsZero() {
		return result
	}
	row := report.Expiry{Kind: "token", Name: describe(t) + ", the token of this run", At: t.Expires, Detail: unlessRenewed, OfRun: true}
	switch end, why := lastValid(t, maxTTL); {
	case end.IsZero():
		row.At, row.Detail = renewal(t, status, now)
	case end.Equal(t.Expires):
		row.Detail = why
	}
	result.Row(row)
	if t.Expires.Sub(t.Created) > assess.Day && t.Expires.Sub(now) < ownNotice && (!t.Renewable || t.Period == 0 || renewalOverdue(t, now)) {
		result.Warn("the token of this run, %s, expires on %s: renew or replace it before the next scheduled run", describe(t), assess.When(t.Expires, now))
	}
	return result
}

// SidecarTokens reports the expired tokens of vaultproof's sidecar. Vault deletes an expired token, so only its consumer
// can prove that it is still needed.
func SidecarTokens(status sidecar.Status, now time.Time) (result assess.Result) {
	for _, name := range slices.Sorted(maps.Keys(status.TokenTTLSeconds)) {
		if ttl := status.TokenTTLSeconds[name]; ttl < 0 {
			at := now.Add(time.Duration(ttl * float64(time.Second)))
			result.Row(report.Expiry{Kind: "token", Name: "the sidecar's " + name + " token", At: at})
			result.Fail(expired.Of("sidecar token "+name), "the sidecar's %s token expired on %s: see the renewal error in the sidecar's log in pod %s", name, assess.When(at, now), status.Pod)
		}
	}
	return result
}

// forConsumer excludes login tokens, vaultproof's own tokens, and short-lived child tokens such as Terraform's.
func forConsumer(t walk.Token) bool {
	own := strings.HasPrefix(t.DisplayName, "token-"+ownPrefix) ||
		slices.ContainsFunc(t.Policies, func(policy string) bool { return strings.HasPrefix(policy, ownPrefix+"-") })
	if own || t.Expires.IsZero() || !strings.HasPrefix(t.Path, createPath) || slices.Contains(t.Policies, "response-wrapping") {
		return false
	}
	lifetime := max(t.CreationTTL, t.Expires.Sub(t.Created))
	switch {
	case named(t) && t.Orphan:
		return lifetime >= 10*time.Minute
	case named(t), t.Orphan:
		return lifetime >= time.Hour
	}
	return lifetime >= assess.Day
}

// named reports whether the creator chose a display name. Vault's default is "token".
func named(t walk.Token) bool { return strings.HasPrefix(t.DisplayName, "token-") }

// lastValid returns the date beyond which no renewal extends a token, and the reason. It is zero if none is known.
func lastValid(t walk.Token, maxTTL time.Duration) (end time.Time, why string) {
	if !t.Renewable {
		return t.Expires, "cannot be renewed"
	}
	limit := t.ExplicitMaxTTL
	// A period overrides the max TTL of the auth method. It is unknown for a token from a role, and for one that was only
	// seen as a lease.
	if t.Period == 0 && t.Role == "" && t.Accessor != "" && maxTTL > 0 && (limit == 0 || maxTTL < limit) {
		limit = maxTTL
	}
	if limit == 0 {
		return time.Time{}, ""
	}
	// Vault reports the creation time in seconds.
	end = t.Created.Add(limit)
	if end.Sub(t.Expires) < time.Minute {
		end = t.Expires
	}
	return end, "cannot be renewed beyond its max TTL of " + assess.Span(limit)
}

// renewal returns the end date of a token without a known max TTL, and its description. A periodic token that is being
// renewed has no end date.
func renewal(t walk.Token, status sidecar.Status, now time.Time) (end time.Time, detail string) {
	bySidecar := slices.ContainsFunc(t.Policies, func(policy string) bool { return status.TokenTTLSeconds[policy] > 0 })
	switch left := t.Expires.Sub(now); {
	case t.Period == 0:
	case bySidecar && left > granted(t)/2: // the sidecar renews after a third of the TTL
		return time.Time{}, "is renewed by the sidecar; its period is " + assess.Span(t.Period)
	case !bySidecar && t.LastRenewed.After(t.Created) && !renewalOverdue(t, now):
		return time.Time{}, "is being renewed, last on " + assess.When(t.LastRenewed, now)
	}
	return t.Expires, unlessRenewed
}

// granted returns the TTL that a token had after its creation or last renewal.
func granted(t walk.Token) time.Duration {
	if t.LastRenewed.After(t.Created) {
		return t.Expires.Sub(t.LastRenewed)
	}
	return t.Expires.Sub(t.Created)
}

// renewalOverdue reports whether a client that renews the token would have done so. Vault's own clients renew after
// about two thirds of the TTL.
func renewalOverdue(t walk.Token, now time.Time) bool {
	return t.Expires.Sub(now) < min(notice, granted(t)/5)
}

// describe identifies a token without its full accessor, which is enough to revoke it.
func describe(t walk.Token) string {
	created := t.Created.UTC().Format(time.DateOnly)
	if t.Accessor == "" && t.DisplayName == "" {
		return fmt.Sprintf("from %s (created %s)", t.Path, created)
	}
	return fmt.Sprintf("%q (accessor %s, created %s, policies %s)", t.DisplayName, cmp.Or(abbreviate(t.Accessor), "none"), created, strings.Join(t.Policies, ", "))
}

func abbreviate(accessor string) string {
	const shown = 6
	if len(accessor) <= shown {
		return ""
	}
	return accessor[:shown] + "…"
}

const leaseLookup = "sys/leases/lookup"

// MaxTokenTTL reads the effective max TTL of the token auth method.
func (r Reader) MaxTokenTTL(ctx context.Context) (time.Duration, error) {
	tune, err := r.read(ctx, "sys/mounts/auth/token/tune")
	return tune.Seconds("max_lease_ttl"), err
}

// UnsampledTokens finds the tokens without a login that a sample missed. Vault lists leases by the path that created
// them, so a few such tokens stand out among any number of logins. A lease has no display name or policies.
func (r Reader) UnsampledTokens(ctx context.Context, sampled []walk.Token) ([]walk.Token, error) {
	var leases []string
	for _, path := range []string{createPath + "/", createPath + "-orphan/"} {
		keys, err := walk.Keys(ctx, r.Client, leaseLookup+"/"+path)
		if err != nil {
			return nil, err
		}
		if len(keys) > walk.MaxLeases {
			continue // a second sample would add little to the first
		}
		for _, key := range keys {
			if !strings.HasSuffix(key, "/") {
				leases = append(leases, path+key)
			}
		}
	}
	tokens, _, err := walk.Sample(ctx, r.Rand, "token leases", leases, len(leases), r.tokenOfLease)
	return slices.DeleteFunc(tokens, func(t walk.Token) bool {
		return t.Expires.IsZero() || slices.ContainsFunc(sampled, func(s walk.Token) bool { return s.Expires.Equal(t.Expires) })
	}), err
}

func (r Reader) tokenOfLease(ctx context.Context, id string) (walk.Token, error) {
	secret, err := r.Client.Logical().WriteWithContext(ctx, leaseLookup, map[string]any{"lease_id": id})
	if vaultclient.HasStatus(err, http.StatusBadRequest) || err == nil && secret == nil {
		return walk.Token{}, nil // it expired after the list
	}
	if err != nil {
		return walk.Token{}, fmt.Errorf("looking up the lease of a token: %w", err)
	}
	lease := walk.Fields(secret.Data)
	t := walk.Token{
		Path: id[:strings.LastIndexByte(id, '/')], Renewable: lease["renewable"] == true,
		Created: lease.Date("issue_time"), Expires: lease.Date("expire_time"), LastRenewed: lease.Date("last_renewal"),
	}
	t.CreationTTL = t.Expires.Sub(t.Created).Round(time.Minute)
	return t, nil
}
