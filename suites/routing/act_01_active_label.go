package routing

import (
	"errors"
	"fmt"
	"strings"

	"github.com/onsi/ginkgo/v2"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

var act01 = conformance.Check{
	ID: "ACT-01", Area: area, Level: conformance.Must, Manner: conformance.ReadOnly,
	Assertion: "in steady state, exactly one pod is labeled vault-active=true, and its own sys/leader reports is_self",
	Source:    "hashicorp/vault#18117",
	Observe:   "the labels of all Vault pods, compared with sys/leader of each; only sys/leader if no Service selects on the label",
	Needs:     conformance.NeedStandby,
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "The active label is not on exactly the active pod",
		Impact:  "Clients are routed to a pod that cannot serve them, or to no pod at all.",
		Fix:     "Enable Kubernetes service registration so that Vault labels its own pods, and find out why the label is wrong now. A pod that lost leadership keeps its old label until it can reach the API server.",
		Example: "service_registration \"kubernetes\" {}\n",
	},
}

var _ = conformance.It(act01, conformance.Conformance, func(ctx ginkgo.SpecContext, r *conformance.Case) error {
	states, err := r.Target.State(ctx)
	if err != nil {
		return r.ObservationError(err)
	}
	label := trial.ActiveLabel(trial.TraitsOf(ctx, r))
	var claims []claim
	for _, s := range states {
		c := claim{pod: s.Pod.Name, label: s.Pod.Labels[label], isSelf: s.IsSelf}
		if s.Err != nil {
			c.silent = s.Err.Error()
		}
		claims = append(claims, c)
	}
	err = oneActive(label, claims)
	if errors.Is(err, errNoResponse) {
		return r.ObservationError(err)
	}
	return err
})

// errNoResponse means that a pod did not respond or is unreachable.
var errNoResponse = errors.New("no response")

// claim holds a pod's label and the leadership status that the pod reports.
type claim struct {
	pod    string
	label  string // value of the active label, or "" if absent
	isSelf bool
	silent string // why the pod did not respond
}

// oneActive compares the labels with the status that the pods report. label is "" if no Service selects on one, in
// which case labels do not affect routing.
func oneActive(label string, claims []claim) error {
	var labelled, active []string
	var silent error
	for _, c := range claims {
		if c.label == "true" && label != "" {
			labelled = append(labelled, c.pod)
		}
		if c.isSelf {
			active = append(active, c.pod)
		}
		if c.silent != "" {
			silent = fmt.Errorf("cannot query sys/leader on pod %s: %w: %s", c.pod, errNoResponse, c.silent)
		}
	}
	switch {
	case len(claims) == 0:
		return errors.New("no Vault pods found")
	case silent != nil && len(labelled) < 2 && len(active) < 2: // the missing response could make the state valid
		return silent
	case len(labelled) > 1 && len(active) == 0:
		return fmt.Errorf("found %s with the label %s=true; only the active pod must have it (hashicorp/vault#18117)", names(labelled), label)
	case len(active) != 1:
		return fmt.Errorf("sys/leader reports is_self on %s, want exactly one pod", names(active))
	case label == "":
		return nil
	case len(labelled) != 1:
		return fmt.Errorf("found %s with the label %s=true while %s is active; exactly that pod must have it (hashicorp/vault#18117)", names(labelled), label, active[0])
	case labelled[0] != active[0]:
		return fmt.Errorf("pod %s is labeled %s=true, but sys/leader reports is_self on %s", labelled[0], label, active[0])
	}
	return nil
}

func names(pods []string) string {
	if len(pods) == 0 {
		return "no pod"
	}
	return fmt.Sprintf("%d pods (%s)", len(pods), strings.Join(pods, ", "))
}
