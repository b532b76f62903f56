package bootstrap

import (
	"errors"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/deploy/audit"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/pkg/testkit/testvault"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

func TestFindNoRootToken(t *testing.T) {
	own := walk.Token{Accessor: "own", Policies: []string{"root"}}
	admin := walk.Token{Accessor: "own", Policies: []string{"admin"}}
	provisioner := walk.Token{Accessor: "p", DisplayName: "token-provisioner", Policies: []string{"provisioner"}}
	forgotten := walk.Token{Accessor: "f", DisplayName: "root", Path: "auth/token/root", Policies: []string{"root"}, Created: time.Unix(0, 0).UTC()}
	evaluate := func(tokens ...walk.Token) error {
		return matchResult(newRootSearch(walk.TokenSample{
			Tokens: tokens, Accessors: accessorsOf(tokens), Own: own, Coverage: report.Coverage{Checked: len(tokens), Total: len(tokens)},
		}), findNoRootToken())
	}
	for name, c := range map[string]struct {
		tokens []walk.Token
		want   string
	}{
		"only the check's own":   {[]walk.Token{provisioner, own}, ""},
		"the initial root token": {[]walk.Token{own, provisioner, forgotten}, `1 of 3 valid tokens have the root policy ("root" with accessor f, created at 1970-01-01T00:00:00Z by auth/token/root)`},
		"root among policies":    {[]walk.Token{own, {Accessor: "x", Policies: []string{"default", "root"}}}, "accessor x"},
		"two root tokens":        {[]walk.Token{own, forgotten, {Accessor: "g", Policies: []string{"root"}}}, "2 of 3"},
		"an incomplete list":     {[]walk.Token{provisioner}, "does not include the token that requested it"},
		"an admin finds none":    {[]walk.Token{admin, provisioner}, ""},
		"an admin finds one":     {[]walk.Token{admin, forgotten}, "accessor f"},
	} {
		testutil.WantError(t, name, evaluate(c.tokens...), c.want)
	}
	if err := evaluate(); !errors.Is(err, errNoEvidence) {
		t.Errorf("an empty list: got %v, want an error that it proves nothing", err)
	}
	if err := evaluate(forgotten); err == nil || errors.Is(err, errNoEvidence) {
		t.Errorf("a root token in an incomplete list: got %v, want a failure", err)
	}
}

// The sample is empty, so only the leases can lead the search to a root token.
func TestRootTokenOutsideTheSample(t *testing.T) {
	v := testvault.Start(t)
	root, random := v.Root(), rand.New(rand.NewPCG(1, 1))
	create := func(policy, ttl string) *api.Client {
		secret, err := root.Auth().Token().CreateOrphan(&api.TokenCreateRequest{Policies: []string{policy}, TTL: ttl, NoDefaultPolicy: true})
		testutil.Must(t, err)
		return v.Client(secret.Auth.ClientToken)
	}
	expect := func(name string, c *api.Client, limit int, suspected int, want string) {
		t.Helper()
		sample, err := walk.SampleTokens(t.Context(), c, random, 0)
		testutil.Must(t, err)
		search := newRootSearch(sample)
		testutil.Must(t, search.complete(t.Context(), c, random, limit))
		testutil.WantError(t, name, matchResult(search, findNoRootToken()), want)
		if search.suspected != suspected || search.sampled() != (want == "") {
			t.Errorf("%s: %d suspected root tokens after %s, want %d", name, search.suspected, search.coverage, suspected)
		}
		if permanentRoot(sample.Own) != (c == root) {
			t.Errorf("%s: own token %+v is misclassified", name, sample.Own)
		}
	}
	testutil.Must(t, root.Sys().PutPolicy("audit", audit.Policy))
	auditor := create("audit", "1h")
	expect("the supplied root token", root, maxSearched, 0, "")
	expect("the initial root token", auditor, maxSearched, 1, "by auth/token/root")
	expect("the initial root token beyond the limit", auditor, 0, 1, "")

	second := create("root", "")
	testutil.Must(t, root.Auth().Token().RevokeSelf(""))
	expect("a root token that never expires", auditor, maxSearched, 1, "by auth/token/create")

	sample, err := walk.SampleTokens(t.Context(), auditor, random, walk.MaxTokens)
	testutil.Must(t, err)
	testutil.Must(t, second.Auth().Token().RevokeSelf(""))
	search := newRootSearch(sample)
	testutil.Must(t, search.complete(t.Context(), auditor, random, maxSearched))
	testutil.WantError(t, "a root token that was revoked after the sample", matchResult(search, findNoRootToken()), "")
	expect("no root token", auditor, maxSearched, 0, "")
}

// A stale accessor has no lease, like the initial root token. Only the remaining lookups distinguish them.
func TestStaleAccessorIsNoRootToken(t *testing.T) {
	root, random := testvault.Start(t).Root(), rand.New(rand.NewPCG(1, 1))
	if _, err := root.Logical().Write("sys/raw/sys/token/accessor/stale", map[string]any{"value": `{"token_id":"gone","accessor_id":"stale","namespace_id":"root"}`}); err != nil {
		t.Fatal(err)
	}
	sample, err := walk.SampleTokens(t.Context(), root, random, 0)
	search := newRootSearch(sample)
	if err := errors.Join(err, search.complete(t.Context(), root, random, maxSearched)); err != nil || search.suspected != 1 || search.sampled() || len(search.roots) > 0 {
		t.Errorf("%d suspected and %d found after %s: %v", search.suspected, len(search.roots), search.coverage, err)
	}
}
