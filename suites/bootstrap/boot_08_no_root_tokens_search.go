package bootstrap

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/hashicorp/vault/api"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

// maxSearched limits the lookups for a suspected root token to about eight minutes at walk.Rate.
const maxSearched = 100_000

// generatedRootPath is the path of the tokens from sys/init and sys/generate-root.
const generatedRootPath = "auth/token/root"

// rootSearch looks for root tokens other than the one of this run. A random sample would usually miss the single
// root token of a large Vault, so the search also consults the leases, which take only a few requests to count.
type rootSearch struct {
	sample   walk.TokenSample
	roots    []walk.Token
	coverage report.Coverage
	// suspected is the number of root tokens that the leases indicate.
	suspected int
	// children has the accessors of the examined tokens that are not orphans. Vault does not report a token's parent.
	children sets.Set[string]
}

func newRootSearch(sample walk.TokenSample) rootSearch {
	s := rootSearch{sample: sample, coverage: sample.Coverage, children: sets.New[string]()}
	s.keepRoots(sample.Tokens)
	return s
}

func (s *rootSearch) sampled() bool { return s.coverage.Checked < s.coverage.Total }

// describeChildren states how many tokens the revocation of a root token can take with it.
func (s *rootSearch) describeChildren() string {
	return fmt.Sprintf("Up to %d of the %d examined tokens may be children of a root token.", s.children.Len(), s.coverage.Checked)
}

func (s *rootSearch) keepRoots(tokens []walk.Token) {
	for _, t := range tokens {
		if !t.Orphan {
			s.children.Insert(t.Accessor)
		}
	}
	s.roots = slices.DeleteFunc(slices.Clone(tokens), func(t walk.Token) bool { return !t.Root() || t.Accessor == s.sample.Own.Accessor })
}

// complete confirms the root tokens in the sample, or else consults the leases. If they indicate a root token, it looks
// up at most limit other tokens until it finds one.
func (s *rootSearch) complete(ctx context.Context, c *api.Client, random *rand.Rand, limit int) error {
	// The sample is shared, and may include a temporary root token of a check that has finished since.
	current, _, err := walk.LookupTokens(ctx, c, random, accessorsOf(s.roots), len(s.roots))
	if s.keepRoots(current); err != nil || len(s.roots) > 0 || !s.sampled() {
		return err
	}
	s.suspected, err = suspectedRoots(ctx, c, random, s.sample.Own)
	if err != nil || s.suspected == 0 {
		return err
	}
	seen := sets.New(accessorsOf(s.sample.Tokens)...)
	rest := slices.DeleteFunc(slices.Clone(s.sample.Accessors), seen.Has)
	s.coverage.Checked = seen.Len() // rest includes the sampled tokens that had expired
	for batch := range slices.Chunk(rest[:min(len(rest), limit)], walk.Rate) {
		tokens, _, err := walk.LookupTokens(ctx, c, random, batch, len(batch))
		s.coverage.Checked += len(batch)
		if s.keepRoots(tokens); err != nil || len(s.roots) > 0 {
			return err
		}
	}
	return nil
}

func accessorsOf(tokens []walk.Token) []string {
	accessors := make([]string, len(tokens))
	for i, t := range tokens {
		accessors[i] = t.Accessor
	}
	return accessors
}

// suspectedRoots counts the tokens, other than own, that have no lease or never expire. The root tokens from sys/init
// and sys/generate-root are the only service tokens without a lease, and only root tokens never expire.
//
// The count is not proof, because a stale accessor also has no lease. It is too low if clients log in meanwhile.
func suspectedRoots(ctx context.Context, c *api.Client, random *rand.Rand, own walk.Token) (int, error) {
	before, err := walk.Keys(ctx, c, "auth/token/accessors")
	if err != nil {
		return 0, err
	}
	paths, coverage, err := walk.Leases(ctx, c, random, "auth/")
	if err != nil {
		return 0, err
	}
	leases := 0
	var created []string // auth methods cannot issue root tokens
	for _, path := range paths {
		leases += len(path.IDs)
		if strings.HasPrefix(path.Path, "auth/token/") {
			created = append(created, path.IDs...)
		}
	}
	var unleased, permanent int
	switch {
	case own.Path == generatedRootPath:
		unleased--
	case permanentRoot(own):
		permanent--
	}
	if coverage.Checked == coverage.Total && unleased+len(before) > leases {
		// A token that expired between the two lists would look like one without a lease.
		after, err := walk.Keys(ctx, c, "auth/token/accessors")
		if err != nil {
			return 0, err
		}
		unleased += sets.New(before...).Intersection(sets.New(after...)).Len() - leases
	}
	if len(created) <= walk.MaxLeases { // a second sample would find no more than the first
		found, _, err := walk.LookupLeases(ctx, c, random, "token leases", created, walk.MaxLeases)
		if err != nil {
			return 0, err
		}
		for _, lease := range found {
			if lease.Expires.IsZero() {
				permanent++
			}
		}
	}
	return max(unleased, 0) + max(permanent, 0), nil
}
