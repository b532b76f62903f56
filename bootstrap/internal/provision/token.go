package provision

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/hashicorp/vault/api"
	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/bootstrap/policies"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

// kind is a kind of token that the sidecar keeps valid in the key store.
type kind struct {
	policy string // its only one, and the name of its role
	secret func(*keys.Ring) string
	// without describes the impact of not having this token.
	without string
}

var (
	provisioner = kind{policies.Provisioner, (*keys.Ring).Provisioner, "Vault cannot be configured"}
	// stepDown's token makes the active Vault hand its leadership over.
	stepDown = kind{policies.Handover, (*keys.Ring).Handover, "stopping the active pod can leave the cluster without a leader for a few seconds"}
	// snapshots' token takes Raft snapshots.
	snapshots = kind{policies.Snapshot, (*keys.Ring).Snapshot, "no snapshots are taken"}
)

// maxCorruptVersions is the number of corrupt versions beyond which no more are written, because the key store itself
// is then corrupting them.
const maxCorruptVersions = 2

// kinds is in creation order. The provisioner token is last, so a client that waits for it also finds the others.
var kinds = []kind{snapshots, stepDown, provisioner}

// wanted returns the kinds that need a token. The snapshot role is always written, so that snapshots can be enabled
// without a root token.
func (p *Provisioner) wanted() []kind {
	return slices.DeleteFunc(slices.Clone(kinds), func(k kind) bool { return k.policy == policies.Snapshot && !p.Snapshots })
}

// period is how long tokens of a kind live unless they are renewed.
func (p *Provisioner) period(k kind) time.Duration {
	if k.policy == policies.Handover {
		return max(p.Period, p.HandoverPeriod)
	}
	return p.Period
}

// token is the state of one token in the key store.
type token struct {
	alive       bool
	client      *api.Client // uses the token, if it is valid
	version     string      // in the key store
	prefix      string      // of the name of its policy
	newest      bool        // no newer version can be read
	ttl, period time.Duration
	made        time.Time
	expires     time.Time // unless it is renewed
}

// maxRenewalInterval leaves a token with a long period valid for almost all of it in every snapshot. From Vault 2.0,
// break-glass needs the handover token after the restore of a snapshot that is weeks old.
const maxRenewalInterval = 8 * time.Hour

// due returns how long it is until the token should be renewed: until a third of its period is used up, or
// maxRenewalInterval.
func (t token) due() time.Duration {
	return max(t.ttl-t.period+min(t.period/3, maxRenewalInterval), 0)
}

// withCappedPeriod limits the period of a newly created or renewed token to its TTL. Vault caps the TTL at
// max_lease_ttl but still reports the longer period.
func (t token) withCappedPeriod() token {
	t.period = min(t.period, t.ttl)
	return t
}

// old returns how long it is until the token should be replaced.
func (t token) old(maxAge time.Duration, now time.Time) time.Duration {
	if maxAge == 0 {
		return math.MaxInt64
	}
	return max(t.made.Add(maxAge).Sub(now), 0)
}

// tokens holds the state of each wanted token, by policy.
type tokens map[string]*token

func (t tokens) of(k kind) *token { return t[k.policy] }

// last returns the expiry of each valid token.
func (t tokens) last() map[string]time.Time {
	until := map[string]time.Time{}
	for policy, one := range t {
		if one.alive {
			until[policy] = one.expires
		}
	}
	return until
}

// due returns the time until the next valid token should be renewed.
func (t tokens) due() time.Duration {
	due := time.Duration(math.MaxInt64)
	for _, one := range t {
		if one.alive {
			due = min(due, one.due())
		}
	}
	return due
}

// lookupAll looks up each wanted token. On error it still returns the tokens that it could look up.
func (p *Provisioner) lookupAll(ctx context.Context) (tokens, error) {
	have := tokens{}
	var errs []error
	for _, k := range p.wanted() {
		t, err := p.lookup(ctx, k)
		have[k.policy], errs = &t, append(errs, err)
	}
	return have, errors.Join(errs...)
}

// lookup finds a valid token of kind k in the key store. If the newest version is invalid or corrupt, as after a torn
// write, it falls back to older enabled versions.
func (p *Provisioner) lookup(ctx context.Context, k kind) (token, error) {
	s, err := p.Ring.Read(ctx, k.secret(p.Ring))
	switch {
	case errors.Is(err, custody.ErrNotFound):
		return token{}, nil
	case errors.Is(err, custody.ErrCorrupt):
		t, damaged, olderErr := p.older(ctx, k, "")
		if olderErr == nil && !t.alive && damaged > maxCorruptVersions {
			return token{}, err // writing another version would not help
		}
		return t, olderErr
	case err != nil:
		return token{}, err
	}
	defer s.Payload.Wipe()
	t, err := p.inspect(ctx, k, s.Payload)
	if err != nil || t.alive || s.Version == "1" {
		t.version, t.newest = s.Version, true
		return t, err
	}
	t, _, err = p.older(ctx, k, s.Version)
	return t, err
}

// older searches the enabled versions other than except for a valid token, and counts the corrupt ones.
func (p *Provisioner) older(ctx context.Context, k kind, except string) (t token, damaged int, err error) {
	id := k.secret(p.Ring)
	versions, err := p.Ring.Versions(ctx, id)
	if err != nil {
		return token{}, 0, err
	}
	for _, v := range versions {
		if v.State != custody.Enabled || v.Name == except {
			continue
		}
		s, err := p.Ring.ReadVersion(ctx, id, v.Name)
		if errors.Is(err, custody.ErrCorrupt) {
			damaged++
			continue
		} else if err != nil {
			return token{}, damaged, err
		}
		t, err := p.inspect(ctx, k, s.Payload)
		s.Payload.Wipe()
		if err != nil || t.alive {
			t.version = v.Name
			return t, damaged, err
		}
	}
	return token{}, damaged, nil
}

// inspect looks up a token in Vault. Only a periodic orphan with the right policy counts as valid.
func (p *Provisioner) inspect(ctx context.Context, k kind, raw []byte) (token, error) {
	client, err := p.Vault.As(raw)
	if err != nil {
		return token{}, err
	}
	return lookupSelf(ctx, k, client)
}

// lookupSelf is like inspect, for a client that already uses the token.
func lookupSelf(ctx context.Context, k kind, client *api.Client) (token, error) {
	s, err := client.Auth().Token().LookupSelfWithContext(ctx)
	if vault.Denied(err) {
		return token{}, nil
	} else if err != nil {
		return token{}, fmt.Errorf("looking up the %s token: %w", k.policy, err)
	}
	t, err := parseLookup(k, s)
	t.client, t.expires = client, time.Now().Add(t.ttl)
	return t, err
}

// parseLookup parses a lookup-self response. It also accepts tokens created by the root token without the role.
func parseLookup(k kind, s *api.Secret) (token, error) {
	if s == nil {
		return token{}, fmt.Errorf("looking up the %s token: Vault's response is empty", k.policy)
	}
	ttl, err := s.TokenTTL()
	if err != nil {
		return token{}, fmt.Errorf("reading the %s token's time to live: %w", k.policy, err)
	}
	have, err := s.TokenPolicies()
	if err != nil {
		return token{}, fmt.Errorf("reading the %s token's policies: %w", k.policy, err)
	}
	period, err := seconds(s.Data["period"])
	if err != nil {
		return token{}, fmt.Errorf("reading the %s token's period: %w", k.policy, err)
	}
	made, err := seconds(s.Data["creation_time"])
	if err != nil || made == 0 {
		return token{}, fmt.Errorf("reading the %s token's creation time: %w", k.policy, errors.Join(err, errors.New("expected a Unix timestamp in seconds")))
	}
	orphan, _ := s.Data["orphan"].(bool)
	prefix := policies.PrefixOf(have, k.policy)
	return token{alive: orphan && period > 0 && slices.Contains(have, prefix+k.policy), prefix: prefix,
		ttl: ttl, period: period, made: time.Unix(0, 0).Add(made)}, nil
}

// seconds reads one of Vault's durations; an absent one is 0.
func seconds(v any) (time.Duration, error) {
	switch n := v.(type) {
	case nil:
		return 0, nil
	case json.Number:
		s, err := n.Int64()
		return time.Duration(s) * time.Second, err
	}
	return 0, fmt.Errorf("expected a number, got %T", v)
}
