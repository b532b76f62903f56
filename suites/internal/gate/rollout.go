package gate

import (
	"context"

	"github.com/vaultproof/vaultproof/suites/internal/vaultversion"
)

// rollOut tests the change of the manifests with test data on kind, in place of the check and the rehearsal.
func (g *gate) rollOut(ctx context.Context) {
	r := g.report
	r.Conditions = []string{"The change was rolled out on kind with test data, and your Vault was not tested"}
	g.notChecked("your data, policies and mounts: to test a new version with them, run the gate without --rollout")
	result, about, err := g.Rollout(ctx)
	if err != nil {
		g.noResult(rehearsalStep, err)
		return
	}
	r.Target = about
	if vaultversion.IsVersion(result.To) {
		r.Upgrade.From, r.Upgrade.To = result.From, result.To
	}
	result.AddTo(r)
	for _, s := range result.Substitutions {
		g.notChecked("what differs on kind: %s", s)
	}
}
