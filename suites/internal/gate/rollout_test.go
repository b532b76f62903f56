package gate

import (
	"context"
	"errors"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade/rollout"
)

func TestARolloutReplacesTheStepsOnTheVault(t *testing.T) {
	linted := compared(t, chart(t, "1.21.4"), chart(t, "2.0.4"))
	for name, c := range map[string]struct {
		objection report.Answer
		err       error
		exitCode  int
		text      string
	}{
		"healthy":               {text: `(?s): GO\n.*your Vault was not tested.*Lost writes: 0 \(of 9 .*your unsealer.*replace vault-1: 3s`},
		"a pod does not start":  {objection: report.No, exitCode: 1, text: `(?s): NO\n.*What breaks:.*the reason`},
		"the old pods are down": {objection: report.CannotTell, exitCode: 2, text: "upgrade-rehearse: the reason"},
		"a refused sandbox":     {err: errors.New("hostPath"), exitCode: 2, text: "hostPath"},
		"kind fails":            {err: upgrade.ErrCluster, exitCode: 3, text: "not responding"},
	} {
		t.Run(name, func(t *testing.T) {
			g, vault, rolled := NewWithT(t), healthy(), rollout.NewRehearsal()
			rolled.Clients, rolled.Steps = &rollout.Clients{Acknowledged: 9}, []rollout.Step{{What: "replace vault-1", Took: 3}}
			rolled.Substitutions = []report.Substitution{{Object: "Vault", Change: "unsealed by vaultproof", NotProven: "your unsealer"}}
			if c.objection != "" {
				rolled.Object(c.objection, "the reason")
			}
			result := vault.gate(t.Context(), Options{
				Manifests: linted,
				Rollout:   func(context.Context) (*rollout.Result, report.Target, error) { return rolled, report.Target{}, c.err },
			})
			g.Expect(report.ExitCode(result.Report.Verdict)).To(Equal(c.exitCode))
			g.Expect(summary(t, result)).To(MatchRegexp(c.text))
			g.Expect(vault.ran).To(BeEmpty())
			g.Expect(result.Report.Profile).To(Equal("upgrade rehearse from 1.21.4 to 2.0.4"), "it is no evidence of a gate")
		})
	}
}
