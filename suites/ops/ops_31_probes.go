package ops

import (
	"context"
	"errors"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/clients"
)

var probeFails = conformance.Cause{ID: "probe-fails", Legacy: true}

var ops31 = conformance.Check{
	ID: "OPS-31", Area: area, Level: conformance.Must, Concurrency: conformance.ReadOnly,
	Title:     "the probes in the target file succeed",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick,
	Assertion: "the probes in the target file succeed",
	Source:    "LitmusChaos and Chaos Mesh: probes that the user declares run before and after a fault",
	Observe:   "logs in and reads as the ServiceAccount of each login probe, and then revokes that token; sends the GET request of each HTTP probe. A probe must fail twice",
	Lasting:   conformance.ProbeEntities,
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "A declared client does not work",
		Impact:  "The workload that the probe represents cannot log in, read its secret or serve requests.",
		Fix:     "Fix the role, the policy, the secret or the workload that the reported step uses, or correct the probe in the target file.",
	},
}

var _ = conformance.Assert(ops31, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	if len(r.Target.Probes()) == 0 {
		return r.NotApplicable("the target file declares no probes")
	}
	v := conformance.Observe(clients.For(ctx, r))
	statuses, _ := confirmed(func() ([]clients.Status, error) { return v.TestProbes(ctx), nil })
	result := evaluateProbes(statuses)
	if ctx.Err() != nil { // an HTTP probe that was canceled looks broken
		return r.ObservationError(context.Cause(ctx))
	}
	g.Expect(result).To(haveNoDefects(r))
	if len(result.Gaps) == len(statuses) { // only an audit gets here without being inconclusive
		return r.NotApplicable("this run may not send any of the probes in the target file")
	}
	return nil
})

func evaluateProbes(statuses []clients.Status) (result assess.Result) {
	for _, status := range statuses {
		switch {
		case status.State == clients.Working:
		case status.State == clients.Broken:
			result.Fail(probeFails.Of(status.Client), "%s", status)
		case status.Detail == clients.ErrLoginProbe.Error():
			result.Unchecked(status.Client, clients.ErrLoginProbe)
		default:
			result.Unchecked(status.Client, errors.New(status.Detail))
		}
	}
	return result
}
