package ops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/clients"
)

var (
	injectorDown = conformance.Cause{ID: "injector-down", Legacy: true}
	agentMissing = conformance.Cause{ID: "agent-not-injected", Legacy: true}
	noLeader     = conformance.Cause{ID: "injector-without-leader", Fix: "Set AGENT_INJECT_USE_LEADER_ELECTOR to true (injector.leaderElector.enabled in HashiCorp's chart), or give all replicas one certificate."}
)

var ops29 = conformance.Check{
	ID: "OPS-29", Area: area, Level: conformance.Must, Concurrency: conformance.ReadOnly,
	Title:     "every pod that requested a Vault Agent has one",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick,
	Assertion: "the agent injector is available, and every pod that requested an agent has one",
	Source:    "hashicorp/vault-k8s#301: the injector was down, its webhook ignored the failure, and pods started without their secrets",
	Observe:   "reads the endpoints and the CA bundle of each injector webhook, and the containers of the pods with the annotation agent-inject",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "Pods do not get the Vault agent that they request",
		Impact:  "Depending on the webhook's failurePolicy, new pods start without their secrets or are not created.",
		Fix: "With failurePolicy Fail, no pod that the webhook selects can be created while the injector is down, " +
			"even one without an agent. Restore the injector, and then recreate the pods that have no agent. So that " +
			"no pod starts without its agent, run two replicas on two nodes with failurePolicy Fail, and exclude the " +
			"pods of the injector and of Vault from the webhook.",
		Example: `injector:
  replicas: 2
  webhook:
    failurePolicy: Fail
    namespaceSelector:
      matchExpressions: [{key: kubernetes.io/metadata.name, operator: NotIn, values: [VAULT_NAMESPACE, kube-system]}]
`,
	},
}

var _ = conformance.Assert(ops29, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	r.By("finding the injectors and the pods that request an agent")
	v := conformance.Observe(clients.For(ctx, r))
	injectors, injectorsErr := v.Injectors(ctx)
	pods, coverage, podsErr := v.AgentPods(ctx, injectors)
	r.Cover(coverage)
	r.Unchecked("the agent injector", errors.Join(injectorsErr, podsErr))
	if len(injectors)+len(pods) == 0 {
		return r.NotApplicable("the cluster has no agent injector")
	}

	r.By("evaluating those that use this Vault")
	unclear := slices.ContainsFunc(pods, func(p clients.AgentPod) bool { return p.Ownership == clients.Unclear })
	for _, injector := range injectors {
		if injector.Ownership != clients.Other {
			r.Unchecked("the "+injector.Client, injector.Err)
		}
		unclear = unclear || injector.Ownership == clients.Unclear
	}
	for _, pod := range pods {
		r.Unchecked("which injector selects pod "+pod.Name, pod.Err)
	}
	if unclear {
		r.Unchecked("which injectors use this Vault", v.AddressError(ctx))
	}
	g.Expect(evaluateInjection(injectors, pods)).To(haveNoDefects(r))
	if !slices.ContainsFunc(injectors, func(i clients.Injector) bool { return i.Ownership == clients.Ours }) {
		return r.NotApplicable("no agent injector is known to use this Vault")
	}
	return nil
})

var _ = conformance.Lint(ops29, conformance.Static{
	Remaining: "the injector's endpoints, and the pods that request an agent", Settings: []string{"replicas", "failurePolicy"},
	Body: func(ctx context.Context, r *conformance.Case) error {
		var result assess.Result
		for _, injector := range conformance.Observe(conformance.Observe(clients.Of(r.Target)).Injectors(ctx)) {
			if injector.Risk != "" && injector.Ownership != clients.Other {
				r.Warn("%s", injector.Risk)
			}
			if injector.Deadlock != "" && injector.Ownership == clients.Ours {
				result.Fail(webhookDeadlock.Of(injector.Webhook), "%s", injector.Deadlock)
			}
		}
		for _, d := range conformance.Observe(r.Target.Client.AppsV1().Deployments(r.Target.Namespace).List(ctx, metav1.ListOptions{})).Items {
			if conflict := clients.CertificateConflict(&d); conflict != "" {
				result.Fail(noLeader, "%s", conflict)
			}
		}
		return result.Err()
	},
})

// evaluateInjection fails only for injectors and pods that are known to use this Vault.
func evaluateInjection(injectors []clients.Injector, pods []clients.AgentPod) (result assess.Result) {
	var defects []string
	var causes conformance.Causes
	add := func(ownership clients.Ownership, cause conformance.Cause, problem string) {
		switch ownership {
		case clients.Ours:
			defects, causes = append(defects, problem), append(causes, cause)
		case clients.Unclear:
			result.WarnOf(conformance.Cause{Fix: cause.Fix}, "%s (this may concern another Vault)", problem)
		case clients.Other:
		}
	}
	for _, injector := range injectors {
		if injector.Deadlock != "" {
			add(injector.Ownership, webhookDeadlock.Of(injector.Webhook), injector.Deadlock)
		}
		switch {
		case injector.State == clients.Broken && injector.FailsOpen:
			add(injector.Ownership, injectorDown.Of(injector.Client), fmt.Sprintf("the %s is down: %s, and with failurePolicy Ignore, new pods start without an agent", injector.Client, injector.Detail))
		case injector.State == clients.Broken:
			add(injector.Ownership, injectorDown.Of(injector.Client), fmt.Sprintf("the %s is down: %s, so new pods that it selects are rejected", injector.Client, injector.Detail))
		case injector.Conflict != "":
			add(injector.Ownership, noLeader, injector.Conflict)
		case injector.State != clients.Working && injector.Ownership != clients.Other && injector.Err == nil:
			result.NotTested("cannot verify the %s", injector.String())
		case injector.Risk != "" && injector.Ownership == clients.Ours:
			result.Warn("%s", injector.Risk)
		}
	}
	for _, ownership := range []clients.Ownership{clients.Ours, clients.Unclear} {
		var stuck []string
		missing := map[string][]string{} // by webhook
		for _, pod := range pods {
			switch {
			case pod.Ownership != ownership:
			case pod.Stuck:
				stuck = append(stuck, pod.Name)
			default:
				missing[pod.Webhook] = append(missing[pod.Webhook], pod.Name)
			}
		}
		for _, webhook := range slices.Sorted(maps.Keys(missing)) {
			cause := "the " + webhook + " did not inject it"
			if webhook == "" {
				cause = "no injector webhook selects them"
			}
			add(ownership, agentMissing.Of(cmp.Or(webhook, "no webhook")), fmt.Sprintf("these pods requested an agent and have none, because %s: %s", cause, clients.List(missing[webhook], ", ")))
		}
		if len(stuck) > 0 {
			result.WarnOf(conformance.Cause{Fix: "Read the log of their container vault-agent-init."},
				"the agent's init container does not finish in these pods, usually because it cannot log in or read a secret: %s", clients.List(stuck, ", "))
		}
	}
	result.FailAll(causes, "%s", clients.List(defects, "; "))
	return result
}
