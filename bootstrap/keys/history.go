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

// number returns the version as a number, which orders the signatures.
func (s Signature) number() int {
	n, _ := strconv.Atoi(s.Version) // set by extend
	return n
}

// History holds the versions of the claim, oldest first. One that is disabled or destroyed has a zero Claim, or is
// omitted by [Ring.ReadHistory].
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

// ReadAll is like ReadHistory, but keeps the gaps, and skips a version that it cannot parse.
func (r *Ring) ReadAll(ctx context.Context) (History, error) { return r.extend(ctx, nil, false) }

// Last returns the number of the newest version, or 0.
func (h History) Last() int {
	if len(h) == 0 {
		return 0
	}
	return h[len(h)-1].number()
}

// Gaps returns the versions that are disabled or destroyed, unless a Vault has taken over in spite of them.
func (h History) Gaps() (versions []string) {
	for _, s := range h {
		if !s.Found() {
			versions = append(versions, s.Version)
		}
	}
	seen := 0
	for _, s := range h {
		if !s.Found() {
			seen++
		} else if s.Event == Superseding && seen == len(versions) && seen <= s.Gaps {
			return nil
		}
	}
	return versions
}

// extend returns known with the versions that follow it.
func (r *Ring) extend(ctx context.Context, known History, strict bool) (History, error) {
	history := slices.Clip(known)
	for number := known.Last() + 1; ; number++ {
		version := strconv.Itoa(number)
		s, err := r.ReadVersion(ctx, r.ClaimID(), version)
		switch {
		case errors.Is(err, custody.ErrNotFound):
			return history, nil
		case errors.Is(err, custody.ErrCorrupt), errors.Is(err, custody.ErrState):
			if !strict {
				history = append(history, Signature{Version: version})
			}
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
		if s.Found() && (!initial.Found() || s.follows(initial.Claim) && !s.Restored && !s.Retired) {
			initial = s
		}
	}
	return initial
}

// initializer returns the signature of the deployment that initialized Vault. It is zero if those versions are missing.
func (h History) initializer() Signature {
	initial := h.Initial()
	if initial.Restored || initial.Retired {
		return Signature{}
	}
	return initial
}

// Initialized reports whether a deployment is known to have initialized Vault.
func (h History) Initialized(deployment string) bool {
	return deployment != "" && h.initializer().Deployment() == deployment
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
		return h.initializer().Deployment()
	}
	for _, s := range h {
		// While the claim is unreadable, the deployment that initialized Vault also uses a suffix.
		if s.Found() && strings.HasSuffix(series, History(nil).SeriesSuffix(s.Deployment())) {
			return s.Deployment()
		}
	}
	return ""
}

// Leave records that the Vault of holder has no data, and no longer needs the keys.
func (r *Ring) Leave(ctx context.Context, holder string, now time.Time) error {
	_, err := r.Sign(ctx, Claim{Holder: holder, Phase: Stored, At: now, Retired: true, Event: Removed})
	return err
}
