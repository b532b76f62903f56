package routing

import (
	"errors"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/promisecheck"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func TestOneActive(t *testing.T) {
	standby := claim{pod: "vault-1", label: "false"}
	for name, c := range map[string]struct {
		claims []claim
		want   string
	}{
		"right":        {[]claim{{pod: "vault-0", label: "true", isSelf: true}, standby}, ""},
		"two labels":   {[]claim{{pod: "vault-0", label: "true", isSelf: true}, {pod: "vault-1", label: "true"}}, "2 pods (vault-0, vault-1) with the label"},
		"no label":     {[]claim{{pod: "vault-0", isSelf: true}, standby}, "no pod with the label"},
		"wrong label":  {[]claim{{pod: "vault-0", label: "false", isSelf: true}, {pod: "vault-1", label: "true"}}, "pod vault-1 is labeled vault-active=true, but sys/leader reports is_self on vault-0"},
		"no active":    {[]claim{{pod: "vault-0", label: "true"}, standby}, "is_self on no pod"},
		"two active":   {[]claim{{pod: "vault-0", label: "true", isSelf: true}, {pod: "vault-1", isSelf: true}}, "is_self on 2 pods"},
		"unresponsive": {[]claim{{pod: "vault-0", label: "true", isSelf: true}, {pod: "vault-1", err: "connection refused"}}, "cannot query sys/leader on pod vault-1"},
		"none":         {nil, "no Vault pod"},

		"two labels, one pod unresponsive": {[]claim{{pod: "vault-0", label: "true", isSelf: true}, {pod: "vault-1", label: "true", err: "timeout"}}, "2 pods (vault-0, vault-1) with the label"},
		"two labels and none answers":      {[]claim{{pod: "vault-0", label: "true", err: "timeout"}, {pod: "vault-1", label: "true", err: "timeout"}}, "2 pods (vault-0, vault-1) with the label"},
	} {
		err := mismatch(t, statesOf(c.claims), haveOneLeader(&conformance.Case{}, "vault-active"), labelOnlyLeader("vault-active"))
		testutil.WantError(t, name, err, c.want)
		if (name == "unresponsive") != (err != nil && !conformance.IsFailure(err)) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// Pods need no label if no Service selects on one, which is the default with bank-vaults. OpenBao's label has a
// different name.
func TestOneActiveWithoutLabels(t *testing.T) {
	one := []claim{{pod: "vault-0", isSelf: true}, {pod: "vault-1"}}
	two := []claim{{pod: "vault-0", isSelf: true}, {pod: "vault-1", isSelf: true}}
	if err := mismatch(t, statesOf(one), haveOneLeader(&conformance.Case{}, "")); err != nil {
		t.Errorf("one active pod and no label: %v", err)
	}
	if err := mismatch(t, statesOf(two), haveOneLeader(&conformance.Case{}, "")); err == nil || !strings.Contains(err.Error(), "is_self on 2 pods") {
		t.Errorf("two active pods and no label: %v", err)
	}
	if err := mismatch(t, statesOf(one), haveOneLeader(&conformance.Case{}, "openbao-active"), labelOnlyLeader("openbao-active")); err == nil || !strings.Contains(err.Error(), "no pod with the label openbao-active=true") {
		t.Errorf("a Service selects openbao-active, which no pod has: %v", err)
	}
}

func TestEmptyActiveServiceIsReported(t *testing.T) {
	vault := &target.Target{ActiveService: "vault", EmptyService: &target.EmptyService{Name: "vault-active", Label: target.ActiveLabel, Cause: "no pod has that label"}}
	err := mismatch(t, statesOf([]claim{{pod: "vault-0", isSelf: true}, {pod: "vault-1"}}), fillEmptyService(vault))
	if err == nil || !conformance.IsFailure(err) || !strings.Contains(err.Error(), "Service vault-active has no endpoints") || !strings.HasSuffix(err.Error(), "use Service vault") {
		t.Errorf("no pod is labeled: %v", err)
	}
	if err := mismatch(t, statesOf([]claim{{pod: "vault-0", label: "true", isSelf: true}, {pod: "vault-1"}}), fillEmptyService(vault)); err != nil {
		t.Errorf("the active pod was labeled after discovery: %v", err)
	}
}

func TestAPodWithoutLabelsIsReported(t *testing.T) {
	active := map[string]string{"vault-active": "true", "vault-initialized": "true"}
	for name, c := range map[string]struct {
		active, standby map[string]string
		sealed          bool
		want            string
	}{
		"labeled":                 {active: active, standby: map[string]string{"vault-active": "false"}},
		"no label":                {active: active, want: "has not set the label vault-active on vault-2"},
		"still starting":          {active: active, sealed: true},
		"only one label is gone":  {active: active, standby: map[string]string{"vault-initialized": "true"}},
		"a script sets the label": {active: map[string]string{"vault-active": "true"}},
	} {
		states := statesOf([]claim{{pod: "vault-0", isSelf: true}, {pod: "vault-2"}})
		states[0].Pod.Labels, states[1].Pod.Labels, states[1].Sealed = c.active, c.standby, c.sealed
		testutil.WantError(t, name, mismatch(t, states, labelEveryPod("vault-active")), c.want)
	}
}

func TestAPodWithoutLabelsViolatesRouting(t *testing.T) {
	promises := []report.Promise{{Name: report.Routing, Status: report.Held}}
	finding := report.Finding{Cause: podWithoutLabel.ID, Observed: []string{"no label"}}
	promisecheck.AgreeWith(promises, []report.Check{{ID: act01.ID, Findings: []report.Finding{finding}}})
	if promises[0].Status != report.Violated {
		t.Errorf("routing is %s", promises[0])
	}
}

// claim is a pod's label vault-active and its response to sys/leader.
type claim struct {
	pod, label, err string
	isSelf          bool
}

func statesOf(claims []claim) (states []target.PodState) {
	for _, c := range claims {
		s := target.PodState{IsSelf: c.isSelf}
		s.Pod.Name, s.Pod.Labels = c.pod, map[string]string{target.ActiveLabel: c.label}
		if c.err != "" {
			s.Err = errors.New(c.err)
		}
		states = append(states, s)
	}
	return states
}
