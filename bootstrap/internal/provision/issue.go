package provision

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/hashicorp/vault/api"
	"github.com/vaultproof/vaultproof/bootstrap/internal/failpoint"
	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

// issueTimeout bounds creating and storing a token, which stopping the sidecar does not interrupt.
const issueTimeout = 8 * time.Second

// renew renews every valid token that is due. It continues after a failure, so that the other tokens do not expire.
func (p *Provisioner) renew(ctx context.Context, have tokens) error {
	var errs []error
	for _, k := range p.wanted() {
		t := have.of(k)
		if !t.alive || t.due() > 0 {
			continue
		}
		failpoint.Hit("before-renew-" + k.policy)
		_, err := t.client.Auth().Token().RenewSelfWithContext(ctx, 0)
		failpoint.Hit("after-renew-" + k.policy)
		if err == nil {
			var now token
			if now, err = lookupSelf(ctx, k, t.client); err == nil {
				now.version, now.newest = t.version, t.newest
				*t = now.withCappedPeriod()
			}
		}
		switch {
		case vault.Denied(err):
			t.alive = false
		case err != nil:
			errs = append(errs, fmt.Errorf("renewing the %s token: %w", k.policy, err))
		}
	}
	return errors.Join(errs...)
}

// replace reissues every invalid, corrupt or too old token, updates have, and disables superseded versions. It tries
// all tokens. It returns an error if the provisioner token is invalid or, when a root token is available, if any token
// is, because the root token must not be revoked before then. Other failures become warnings.
func (p *Provisioner) replace(ctx context.Context, root rootFound, have tokens, warn *warnings) error {
	var errs []error
	for _, k := range p.wanted() {
		t := have.of(k)
		maker := root.client
		if maker == nil {
			maker = have.of(provisioner).client
		}
		wasAlive := t.alive
		err := p.refresh(ctx, maker, k, t)
		switch {
		case err == nil:
		case !wasAlive && (root.client != nil || k.policy == provisioner.policy):
			errs = append(errs, err)
		case !wasAlive:
			warn.add("secret %s needs a new token, but creating one failed (%s), so %s: if this persists, %s",
				k.secret(p.Ring), err, k.without, p.remediation())
		default:
			warn.add("the %s token is valid but could not be rotated: %s", k.policy, err)
		}
		if errors.Is(err, custody.ErrDenied) {
			warn.denied = errors.Join(warn.denied, err)
		}
		warn.left = warn.left || errors.Is(err, errLeft)
	}
	return errors.Join(errs...)
}

// refresh ensures that t is valid, not too old, and the only readable version of its secret.
func (p *Provisioner) refresh(ctx context.Context, maker *api.Client, k kind, t *token) error {
	if !t.alive || !t.newest || t.old(p.MaxAge, time.Now()) == 0 {
		if maker == nil {
			return fmt.Errorf("creating a %s token: no valid token is available to create it with", k.policy)
		}
		made, err := p.issue(ctx, maker, k)
		if err != nil {
			return err
		}
		*t = made
	}
	return p.supersede(ctx, k, t.version)
}

// errLeft marks a denied key store write whose token could not be revoked.
var errLeft = errors.New("retrying in an hour")

// issue creates a token of kind k and stores it. A token that is not stored expires unused after one period.
func (p *Provisioner) issue(ctx context.Context, maker *api.Client, k kind) (token, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), issueTimeout)
	defer cancel()
	failpoint.Hit("before-create-token-" + k.policy)
	s, err := maker.Auth().Token().CreateWithRoleWithContext(ctx, &api.TokenCreateRequest{
		Policies:        []string{p.name(k.policy)},
		NoDefaultPolicy: true,
		// The role also sets the period, but only this value appears in the token itself.
		Period:      fmt.Sprintf("%ds", int(p.period(k).Seconds())),
		Renewable:   new(true),
		DisplayName: k.policy,
	}, p.name(k.policy))
	if err != nil {
		return token{}, fmt.Errorf("creating a %s token: %w", k.policy, err)
	}
	if s == nil || s.Auth == nil || s.Auth.ClientToken == "" {
		return token{}, fmt.Errorf("creating a %s token: Vault's response contains no token", k.policy)
	}
	failpoint.Hit("after-create-token-" + k.policy)
	raw := []byte(s.Auth.ClientToken)
	defer clear(raw)
	version, err := p.Ring.PutVersion(ctx, k.secret(p.Ring), raw)
	//lint:ignore ownership the accessor is that of the token which this call created
	if errors.Is(err, custody.ErrDenied) && maker.Auth().Token().RevokeAccessorWithContext(ctx, s.Auth.Accessor) != nil {
		err = fmt.Errorf("%w (%w)", err, errLeft) // only a root token may revoke it
	}
	if err != nil {
		return token{}, fmt.Errorf("storing the %s token: %w", k.policy, err)
	}
	t, err := p.inspect(ctx, k, raw)
	if err == nil && !t.alive {
		err = fmt.Errorf("the %s token that was just created and stored is not valid", k.policy)
	}
	if err != nil {
		return token{}, err
	}
	t = t.withCappedPeriod()
	t.version, t.newest = version, true
	p.Log.Info(k.policy+" token issued and stored", "secret", k.secret(p.Ring), "version", t.version, "period", p.period(k).String())
	return t, nil
}

// supersede disables the enabled versions older than current, which holds a valid token. The old tokens are not
// revoked, because a client may still be using one; they expire without renewal.
func (p *Provisioner) supersede(ctx context.Context, k kind, current string) error {
	if current == "1" {
		return nil
	}
	id := k.secret(p.Ring)
	versions, err := p.Ring.Versions(ctx, id)
	if err != nil {
		return err
	}
	var errs []error
	for i, older := len(versions)-1, true; i >= 0 && older; i-- { // the oldest first
		v := versions[i]
		older = v.Name != current
		if !older || v.State != custody.Enabled {
			continue
		}
		// Another deployment may depend on this token. Within a period, it notices the newer version and issues its own.
		if p.shared && i > 0 && time.Since(versions[i-1].Created) < p.Period {
			continue
		}
		if err := disable(ctx, p.Ring.Store, id, v.Name); err != nil {
			errs = append(errs, fmt.Errorf("disabling version %s, which version %s supersedes: %w", v.Name, current, err))
			continue
		}
		p.Log.Info("superseded version disabled", "secret", id, "version", v.Name, "current", current)
	}
	return errors.Join(errs...)
}

// oldest returns the time until the next valid token must be replaced. It skips overdue tokens, whose replacement has
// just failed with a warning.
func (p *Provisioner) oldest(have tokens) time.Duration {
	in := time.Duration(math.MaxInt64)
	for _, t := range have {
		if left := t.old(p.MaxAge, time.Now()); t.alive && left > 0 {
			in = min(in, left)
		}
	}
	return in
}
