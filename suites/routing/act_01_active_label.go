package routing

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/vaultproof/vaultproof/pkg/base/english"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/trial"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
)

var act01 = conformance.Check{
	ID: "ACT-01", Area: area, Level: conformance.Must, Concurrency: conformance.ReadOnly,
	Title:     "only the active pod has the active label",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick | conformance.ProfileFailover,
	Assertion: "in steady state, exactly one pod is labeled vault-active=true, and its own sys/leader reports is_self",
	Source:    "hashicorp/vault#18117",
	Observe: "the labels of all Vault pods, compared with sys/leader of each. " +
		"If no Service selects on the label, the check is not applicable as long as exactly one pod is active",
	Needs: conformance.NeedStandby,

	RepeatAfterFaults: true,
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "The active label is not on exactly the active pod",
		Impact:  "Clients are routed to a pod that cannot serve them, or to no pod at all.",
		Fix: "With service registration, Vault does not start without VAULT_K8S_POD_NAME, VAULT_K8S_NAMESPACE and a " +
			"service account token. Provide them and a Role that allows get and patch on the pods, and enable it so " +
			"that Vault labels its own pods. If it is enabled, find out why the label is wrong now: a pod that lost " +
			"leadership keeps its old label until it can reach the API server.",
		Example: "service_registration \"kubernetes\" {}\n",
	},
}

var labelMisplaced = conformance.Cause{ID: "active-label-misplaced", Formerly: report.OtherCause, Legacy: true}

var labelNeverSet = conformance.Cause{ID: "active-label-never-set", Legacy: true, Problem: "The active Service has no endpoints"}

var podWithoutLabel = conformance.Cause{
	ID: "pod-without-active-label", Problem: "A pod does not label itself",
	Fix: "Read the pod's log for errors of service_registration. Vault's service account needs get and patch on every " +
		"Vault pod, and no admission or network policy may block those requests.",
}

var labelMayBeUnset = conformance.Cause{
	ID:  labelNeverSet.ID,
	Fix: `Add service_registration "kubernetes" {} to Vault's configuration, unless a sidecar sets the label.`,
}

var _ = conformance.Assert(act01, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	r.By("reading the label and sys/leader of every pod")
	states := conformance.Observe(r.Target.State(ctx))
	traits := trial.TraitsOf(ctx, r)
	label := trial.ActiveLabel(traits) // "" if no Service selects on a label

	r.By("comparing the labeled pods with the active pods")
	g.Expect(states).To(haveOneLeader(r, label))
	if label != "" {
		g.Expect(states).To(labelOnlyLeader(label))
		g.Expect(states).To(labelEveryPod(label))
	}
	if r.Target.EmptyService != nil {
		g.Expect(states).To(fillEmptyService(r.Target))
		return nil
	}
	return requireActiveLabel(r, traits)
})

// requireActiveLabel makes a check of the active label not applicable if no Service depends on that label.
func requireActiveLabel(r *conformance.Case, traits target.Traits) error {
	if trial.ActiveLabel(traits) == "" {
		return r.NotApplicable("no Service selects the active pod by a label")
	}
	return nil
}

// fillEmptyService reports the Service that discovery found empty, unless a pod has been labeled since. The other checks
// use a Service that has endpoints, so this is the only finding for that cause.
func fillEmptyService(t *target.Target) OmegaMatcher {
	return conformance.Matcher(func(states []target.PodState) error {
		if labeled, active := labeledAndActive(states, t.EmptyService.Label); slices.Equal(labeled, active) {
			return nil
		}
		return labelNeverSet.Errorf("Service "+t.EmptyService.Name, "%s; the other checks use Service %s", t.EmptyService, t.ActiveService)
	})
}

var _ = conformance.Lint(act01, conformance.Static{
	Body: staticLabel, Remaining: "the labels of the running pods", Settings: []string{"selector"},
})

// staticLabel finds a Service that selects a label which nothing sets.
func staticLabel(ctx context.Context, r *conformance.Case) error {
	start, err := nextstart.ReadManifests(ctx, r.Target)
	if err != nil {
		return r.ObservationError(err)
	}
	if r.Traits.ActiveLabel == "" || start.Configures("service_registration") {
		return nil
	}
	service, err := serviceOfActiveLabel(ctx, r)
	if err != nil || service == "" {
		return r.ObservationError(err)
	}
	if hidden := start.Config().Incomplete; hidden != nil {
		return r.Skip("%v", hidden)
	}
	finding := labelNeverSet.Errorf("Service "+service, `Service %s selects the label %s=true, `+
		`but Vault's configuration has no service_registration "kubernetes" stanza, `+
		`so Vault does not set that label and the Service has no endpoints`,
		service, r.Traits.ActiveLabel)
	if len(start.Spec.Containers) > 1 {
		r.WarnOf(labelMayBeUnset, "%v, unless a sidecar sets it", finding)
		return nil
	}
	return finding
}

// serviceOfActiveLabel returns the Service that depends on the active label, even if the target file names another
// Service as the active one. It returns "" if no Service selects the label.
func serviceOfActiveLabel(ctx context.Context, r *conformance.Case) (string, error) {
	if r.Traits.ActiveRoute {
		return r.Target.ActiveService, nil
	}
	template, err := r.Target.Template(ctx)
	if err != nil {
		return "", err
	}
	services, err := r.Target.Client.CoreV1().Services(r.Target.Namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return "", fmt.Errorf("listing Services: %w", err)
	}
	active := labels.Merge(template.Labels, labels.Set{r.Traits.ActiveLabel: "true"})
	for _, s := range services.Items {
		if kube.ServiceSelects(&s, active) && !kube.ServiceSelects(&s, template.Labels) {
			return s.Name, nil
		}
	}
	return "", nil
}

// labeledAndActive returns the pods that have the active label, and those that report is_self.
func labeledAndActive(states []target.PodState, label string) (labeled, active []string) {
	for _, s := range states {
		if s.Pod.Labels[label] == "true" {
			labeled = append(labeled, s.Pod.Name)
		}
		if s.IsSelf {
			active = append(active, s.Pod.Name)
		}
	}
	return labeled, active
}

// haveOneLeader succeeds if exactly one pod reports is_self. It is inconclusive if a pod does not respond, unless the
// state is invalid regardless of that response.
func haveOneLeader(r *conformance.Case, label string) OmegaMatcher {
	return conformance.Matcher(func(states []target.PodState) error {
		labeled, active := labeledAndActive(states, label)
		for _, s := range slices.Backward(states) {
			if s.Err != nil && len(labeled) < 2 && len(active) < 2 {
				return r.Inconclusive("cannot query sys/leader on pod %s: no response: %v", s.Pod.Name, s.Err)
			}
		}
		switch {
		case len(states) == 0:
			return errors.New("no Vault pods found")
		case len(labeled) > 1 && len(active) == 0:
			return fmt.Errorf("found %s with the label %s=true; only the active pod must have it (hashicorp/vault#18117)",
				names(labeled), label)
		case len(active) == 0:
			return errors.New("sys/leader reports is_self on no pod, want exactly one pod")
		case len(active) > 1:
			return labelMisplaced.Errorf("", "sys/leader reports is_self on %s, want exactly one pod", names(active))
		}
		return nil
	})
}

// labelOnlyLeader succeeds if only the active pod has the label. The states must already match haveOneLeader.
func labelOnlyLeader(label string) OmegaMatcher {
	return conformance.Matcher(func(states []target.PodState) error {
		switch labeled, active := labeledAndActive(states, label); {
		case len(labeled) != 1:
			return labelMisplaced.Errorf("", "found %s with the label %s=true while %s is active; "+
				"exactly that pod must have it (hashicorp/vault#18117)", names(labeled), label, active[0])
		case labeled[0] != active[0]:
			return labelMisplaced.Errorf("", "pod %s is labeled %s=true, but sys/leader reports is_self on %s",
				labeled[0], label, active[0])
		}
		return nil
	})
}

// labelEveryPod fails for an unsealed pod without the labels of Vault's service registration, if another pod has them.
// The active label is not enough evidence, because a script that sets it may omit it on standbys.
func labelEveryPod(label string) OmegaMatcher {
	initialized := strings.TrimSuffix(label, "-active") + "-initialized"
	registered := func(s target.PodState) bool { return s.Pod.Labels[initialized] != "" }
	return conformance.Matcher(func(states []target.PodState) error {
		var unlabeled []string
		for _, s := range states {
			if !s.Sealed && s.Pod.Labels[label] == "" && !registered(s) {
				unlabeled = append(unlabeled, s.Pod.Name)
			}
		}
		if len(unlabeled) == 0 || !slices.ContainsFunc(states, registered) {
			return nil
		}
		return podWithoutLabel.Errorf("", "service_registration has not set the label %s on %s, "+
			"so the active Service has no endpoint while such a pod is active", label, english.List(unlabeled))
	})
}

func names(pods []string) string {
	if len(pods) == 0 {
		return "no pod"
	}
	return fmt.Sprintf("%d pods (%s)", len(pods), strings.Join(pods, ", "))
}
