package sidecar

import (
	"context"
	"errors"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/machine"
	"github.com/vaultproof/vaultproof/bootstrap/internal/seal"
	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

// Secret Manager allows only 600 list calls a minute for the entire project. A sidecar that waits for an administrator
// therefore polls the key store less often than Vault.

const (
	// inspectInterval is how long a waiting Vault's key store inspection is cached. One inspection lists six secrets.
	inspectInterval = 10 * time.Second
	// minQuotaPause and maxQuotaPause bound the backoff after the per-minute quota is exhausted.
	minQuotaPause, maxQuotaPause = 5 * time.Second, 40 * time.Second
)

// quotaPause is the backoff state after the key store's quota was exhausted.
type quotaPause struct {
	err   error
	pause time.Duration
	until time.Time
}

// quotaSpent returns the last quota error until the backoff ends. It returns nil for steps that store keys or serve an
// unsealed Vault, and for unsealing, which has its own backoff.
func (s *Sidecar) quotaSpent(step machine.Step) error {
	switch step {
	case machine.Inspect, machine.Prove, machine.Take, machine.Retire, machine.Rebuild:
		if s.now().Before(s.quota.until) {
			return s.custody(s.quota.err)
		}
	}
	return nil
}

// noteQuota starts or ends the backoff, depending on a step's result.
func (s *Sidecar) noteQuota(err error) {
	if !errors.Is(err, custody.ErrQuota) {
		s.quota = quotaPause{}
		return
	}
	pause := min(max(2*s.quota.pause, minQuotaPause), maxQuotaPause)
	s.quota = quotaPause{err: err, pause: pause, until: s.now().Add(pause)}
}

// createAbsent creates missing secrets after the key store denied a read. It reports whether to retry the step.
func (s *Sidecar) createAbsent(ctx context.Context, step machine.Step, err error) bool {
	if s.created || !errors.Is(err, custody.ErrDenied) || (step != machine.Inspect && step != machine.Provision) {
		return false
	}
	created, err := s.o.Ring.CreateMissing(ctx)
	s.created = err == nil
	if created > 0 {
		s.o.Log.Info("the key store denies reads of secrets that do not exist, so they were created empty", "pod", s.o.Pod, "secrets", created)
	}
	return created > 0
}

// inspectIfStale queries the peers, and also the key store if a peer has changed or the last inspection is old.
func (s *Sidecar) inspectIfStale(ctx context.Context) error {
	peer := s.peerData(ctx)
	if s.facts.Inspected && peer == s.facts.PeerData && s.now().Before(s.nextInspection) {
		return nil
	}
	s.facts.PeerData = peer
	return s.look(ctx)
}

// explain reads the claim for a Vault with too few keys, which decides between two opposite remedies. It does so once
// per full attempt to fetch the keys.
func (s *Sidecar) explain(ctx context.Context, few *seal.TooFewError) {
	if few == s.few && (s.explained || s.now().Before(s.nextInspection)) {
		return
	}
	s.few, s.nextInspection = few, s.now().Add(inspectInterval)
	err := s.inspectClaim(ctx)
	s.explained = err == nil
	if err != nil {
		s.facts.Claimant = ""
	}
}

// inspectClaim reads the claim, and counts the keys if the claim is incomplete.
func (s *Sidecar) inspectClaim(ctx context.Context) error {
	c, err := s.o.Ring.ReadClaim(ctx)
	if err != nil {
		return err
	}
	if c.Found() && c.Phase != keys.Stored {
		return s.look(ctx)
	}
	s.claim(c)
	return nil
}
