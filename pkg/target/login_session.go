package target

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
)

// renewRetryEvery is the interval of the attempts to renew a token while Vault is unavailable.
const renewRetryEvery = 5 * time.Second

var errCannotRevoke = errors.New("its policies do not allow auth/token/revoke-self: give the role the default policy")

// loginSession renews the token of a [Login], and revokes it at the end.
type loginSession struct {
	reach       reach
	auth        *api.SecretAuth
	stopRenewal context.CancelFunc
	renewal     sync.WaitGroup
	ended       sync.Once
}

func startSession(ctx context.Context, to reach, auth *api.SecretAuth) *loginSession {
	s := &loginSession{reach: to, auth: auth}
	// The cleanup after an interrupt still needs the token.
	ctx, s.stopRenewal = context.WithCancel(context.WithoutCancel(ctx))
	ttl := time.Duration(auth.LeaseDuration) * time.Second
	if !auth.Renewable {
		slog.Warn("the login's token is not renewable: for a longer run, set token_type=service on the role", "ttl", ttl)
		return s
	}
	s.renewal.Go(func() { keepRenewed(ctx, ttl, s.renew) })
	return s
}

// keepRenewed renews a token after a third of its TTL, which leaves the rest for retries during an outage.
func keepRenewed(ctx context.Context, ttl time.Duration, renew func(context.Context) (time.Duration, error)) {
	var warnAboutMaxTTL sync.Once
	for ttl > 0 && timeline.Sleep(ctx, ttl/3) == nil {
		var next time.Duration
		retry := kube.Retry{Interval: renewRetryEvery, Timeout: ttl - ttl/3, Permanent: isRejected}
		err := retry.Do(ctx, func(ctx context.Context) (err error) {
			next, err = renew(ctx)
			return err
		})
		switch {
		case ctx.Err() != nil:
			return
		case err != nil:
			slog.Warn("cannot renew the login's token, so it may expire during the run", "reason", err.Error())
			return
		case next < ttl:
			warnAboutMaxTTL.Do(func() {
				slog.Warn("the login's token has reached its maximum TTL: for a longer run, increase the role's token_max_ttl",
					"remaining", next)
			})
		}
		ttl = next
	}
}

// renew returns the token's new TTL.
func (s *loginSession) renew(ctx context.Context) (time.Duration, error) {
	client, done, err := s.reach(ctx)
	if err != nil {
		return 0, err
	}
	defer done()
	secret, err := client.Auth().Token().RenewTokenAsSelfWithContext(ctx, s.auth.ClientToken, 0)
	if err != nil {
		return 0, err
	}
	return secret.TokenTTL()
}

func (s *loginSession) end(ctx context.Context) {
	s.ended.Do(func() {
		s.stopRenewal()
		s.renewal.Wait()
		if s.auth.Accessor == "" {
			return // Vault cannot revoke a batch token
		}
		retry := kube.Retry{Interval: revokeEvery, Timeout: revokeFor, Permanent: func(err error) bool {
			return errors.Is(err, errCannotRevoke)
		}}
		err := retry.Do(context.WithoutCancel(ctx), func(ctx context.Context) error { return s.reach.use(ctx, nil, s.revoke) })
		if err != nil {
			slog.Warn("cannot revoke the login's token, so it remains valid until its TTL ends", "reason", err.Error())
		}
	})
}

func (s *loginSession) revoke(ctx context.Context, client *api.Client) error {
	err := vaultclient.RevokeToken(ctx, client, s.auth.ClientToken)
	if err != nil {
		return err
	}
	// RevokeToken cannot distinguish a denied request from a token that is already revoked.
	client.SetToken(s.auth.ClientToken)
	_, err = client.Auth().Token().LookupSelfWithContext(ctx)
	if err == nil {
		return errCannotRevoke
	}
	return nil
}
