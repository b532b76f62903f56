package keys

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

// A Vault that is restored into another namespace or cluster has the original's keys and cluster ID. The claim
// therefore records every deployment that uses the keys: the one that initialized Vault and each restored one, until
// it is retired. A superseded one still counts, because that can be reversed. The keys are deleted only with the last.

// Signature is one version of the claim.
type Signature struct {
	Claim
	Version string
}

// History holds the readable versions of the claim, oldest first.
type History []Signature

// DeploymentOf returns the NAMESPACE@CLUSTER of a [Holder], or "" if the holder is only a pod name.
func DeploymentOf(holder string) string {
	place, _, found := strings.Cut(holder, "@")
	if !found {
		return ""
	}
	return holder[strings.LastIndex(place, ".")+1:]
}

// FirstHolder returns the holder of ordinal 0 in the same deployment. Readers of the claim expect no other ordinal.
func FirstHolder(pod, namespace, cluster string) string {
	return Holder(strings.TrimRight(pod, "0123456789")+"0", namespace, cluster)
}

// Deployment returns the NAMESPACE@CLUSTER of the holder.
func (c Claim) Deployment() string { return DeploymentOf(c.Holder) }

// ReadHistory reads all versions of the claim. Reading by number gives every reader the same result immediately.
func (r *Ring) ReadHistory(ctx context.Context) (History, error) { return r.extend(ctx, nil, true) }

// extend returns known with the versions that follow it. Unless it is strict, it skips one that it cannot parse.
func (r *Ring) extend(ctx context.Context, known History, strict bool) (History, error) {
	history, last := slices.Clip(known), 0
	if len(known) > 0 {
		last, _ = strconv.Atoi(known[len(known)-1].Version) // set below
	}
	for number := last + 1; ; number++ {
		version := strconv.Itoa(number)
		s, err := r.ReadVersion(ctx, r.ClaimID(), version)
		switch {
		case errors.Is(err, custody.ErrNotFound):
			return history, nil
		case errors.Is(err, custody.ErrCorrupt), errors.Is(err, custody.ErrState):
			continue
		case err != nil:
			return nil, err
		}
		c, ok := parseClaim(s.Payload)
		if !ok && !strict {
			continue
		}
		if !ok {
			return nil, &Failure{ID: r.ClaimID(), Err: fmt.Errorf("version %d is not an initialization claim that this sidecar can parse: %w", number, custody.ErrCorrupt)}
		}
		history = append(history, Signature{Claim: c, Version: version})
	}
}

// Initial returns the signature that decides the initialization. Two deployments that share a key store may both have
// signed. The first signature wins, along with its holder's later ones.
func (h History) Initial() (initial Signature) {
	for _, s := range h {
		if !initial.Found() || s.follows(initial.Claim) && !s.Restored && !s.Retired {
			initial = s
		}
	}
	return initial
}

// Initialized reports whether a deployment is known to have initialized Vault.
func (h History) Initialized(deployment string) bool {
	return deployment != "" && DeploymentOf(h.Initial().Holder) == deployment
}

// SeriesSuffix returns what follows the cluster ID in the names of a deployment's snapshots.
func (h History) SeriesSuffix(deployment string) string {
	if h.Initialized(deployment) {
		return ""
	}
	sum := sha256.Sum256([]byte(deployment))
	return fmt.Sprintf(".%x", sum[:4])
}

// Author returns the deployment that took the snapshots of a series, or "" if it never signed the claim.
func (h History) Author(series string) string {
	if !strings.Contains(series, ".") {
		return h.Initial().Deployment()
	}
	for _, s := range h {
		// While the claim is unreadable, the deployment that initialized Vault also uses a suffix.
		if strings.HasSuffix(series, History(nil).SeriesSuffix(s.Deployment())) {
			return s.Deployment()
		}
	}
	return ""
}

// member is a deployment that uses or once used the keys.
type member struct {
	Claim               // with which it last started to use them
	watches      bool   // its sidecars respond to Asking
	retired      bool   // it no longer needs the keys
	removed      bool   // its data is known to be deleted
	supersededBy string // a deployment
}

// mayServe reports whether the deployment is listed, and neither retired nor superseded.
func (m member) mayServe() bool { return m.Found() && !m.retired && m.supersededBy == "" }

// members replays the history. own is zero if the deployment never used the keys.
func (h History) members(deployment string) (own member, others []member) {
	if len(h) == 0 {
		return own, nil
	}
	all := []member{{Claim: h.Initial().Claim}}
	for _, s := range h {
		i := slices.IndexFunc(all, func(m member) bool { return m.Deployment() == s.Deployment() })
		if s.Event == Asking || i < 0 && !s.Restored {
			continue
		}
		if i < 0 {
			i, all = len(all), append(all, member{Claim: s.Claim})
		}
		switch {
		case s.Event == Superseding:
			for other := range all {
				all[other].supersededBy = s.Deployment()
			}
			all[i] = member{Claim: s.Claim, watches: true}
		case s.Event == Serving:
			all[i].watches = true
		case s.Retired:
			all[i].retired, all[i].removed = true, s.Event == Removed
		case s.Restored: // by an earlier release
			all[i].retired, all[i].removed = false, false
		}
	}
	for _, m := range all {
		if m.Deployment() == deployment {
			own = m
		} else {
			others = append(others, m)
		}
	}
	return own, others
}

// Users returns the signature of the deployment, which is zero unless it uses the keys, and those of the other users.
func (h History) Users(deployment string) (own Claim, others []Claim) {
	self, members := h.members(deployment)
	if !self.retired {
		own = self.Claim
	}
	for _, m := range members {
		if !m.retired {
			others = append(others, m.Claim)
		}
	}
	return own, others
}

// Outdated reports whether a deployment was superseded or retired, or has restored a snapshot since a time.
func (h History) Outdated(deployment string, at time.Time) bool {
	own, _ := h.members(deployment)
	return own.Found() && (!own.mayServe() || own.FromSnapshot && at.Before(own.At))
}

// Leave records that the Vault of holder has no data, and no longer needs the keys.
func (r *Ring) Leave(ctx context.Context, holder string, now time.Time) error {
	_, err := r.Sign(ctx, Claim{Holder: holder, Phase: Stored, At: now, Retired: true, Event: Removed})
	return err
}
