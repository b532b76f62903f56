package keys

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/custody"
	"github.com/vaultproof/vaultproof/pkg/shell"
)

// A Vault that is restored into another namespace or cluster has the original's keys and cluster ID. The claim
// therefore records every deployment that uses the keys: the one that initialized Vault and each restored one, until
// it is retired. The keys are deleted only with the last of them.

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

// ReadHistory reads all versions of the claim. Reading by number gives every reader the same result immediately.
func (r *Ring) ReadHistory(ctx context.Context) (History, error) {
	var history History
	for number := 1; ; number++ {
		version := strconv.Itoa(number)
		s, err := r.readVersion(ctx, r.ClaimID(), version)
		switch {
		case errors.Is(err, custody.ErrNotFound):
			return history, nil
		case errors.Is(err, custody.ErrCorrupt), errors.Is(err, custody.ErrState):
			continue
		case err != nil:
			return nil, err
		}
		c, ok := parseClaim(s.Payload)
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

// Users returns the signature of the deployment, which is zero unless it uses the keys, and those of the other users.
func (h History) Users(deployment string) (own Claim, others []Claim) {
	if len(h) == 0 {
		return Claim{}, nil
	}
	users := []Claim{h.Initial().Claim}
	for _, s := range h {
		same := func(c Claim) bool { return DeploymentOf(c.Holder) == DeploymentOf(s.Holder) }
		switch {
		case s.Retired:
			users = slices.DeleteFunc(users, same)
		case s.Restored && !slices.ContainsFunc(users, same):
			users = append(users, s.Claim)
		}
	}
	for _, user := range users {
		if DeploymentOf(user.Holder) == deployment {
			own = user
		} else {
			others = append(others, user)
		}
	}
	return own, others
}

// Join records that the unsealed Vault of holder uses the keys, and returns the other users, also with an error. It
// writes nothing if there is no claim, because the keys are then not vaultproof's, or if a holder has no deployment.
func (r *Ring) Join(ctx context.Context, holder string, now time.Time) (others []Claim, err error) {
	deployment := DeploymentOf(holder)
	if deployment == "" {
		return nil, nil
	}
	history, err := r.ReadHistory(ctx)
	if err != nil || DeploymentOf(history.Initial().Holder) == "" {
		return nil, err
	}
	own, others := history.Users(deployment)
	if !own.Found() {
		_, err = r.Sign(ctx, Claim{Holder: holder, Phase: Stored, At: now, Restored: true})
	}
	return others, err
}

// Leave records that the Vault of holder no longer needs the keys.
func (r *Ring) Leave(ctx context.Context, holder string, now time.Time) error {
	_, err := r.Sign(ctx, Claim{Holder: holder, Phase: Stored, At: now, Retired: true})
	return err
}

// SharedWith names another user of the keys, and explains how to retire it.
func (r *Ring) SharedWith(other Claim) string {
	record := fmt.Sprintf(`{"holder":%q,"phase":%q,"retired":true}`, other.Holder, Stored)
	namespace, _, _ := strings.Cut(DeploymentOf(other.Holder), "@")
	return fmt.Sprintf("the Vault of %s also uses these keys (retire it with `vaultproof remove --context ITS_CONTEXT -n %s --data`, "+
		"or if it no longer exists, with `printf %%s %s | gcloud secrets versions add %s --data-file=-`)",
		other.Holder, cmp.Or(namespace, "ITS_NAMESPACE"), shell.Quote(record), shell.Quote(r.ClaimID()))
}
