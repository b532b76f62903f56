package ops

import (
	"testing"

	"github.com/vaultproof/vaultproof/suites/internal/inspect/clients"
)

func TestEvaluateInjection(t *testing.T) {
	injector := func(state clients.State, ownership clients.Ownership) []clients.Injector {
		return []clients.Injector{{Client: "injector cfg", State: state, Detail: "no endpoint", Ownership: ownership, FailsOpen: true}}
	}
	pod := func(ownership clients.Ownership, stuck bool) []clients.AgentPod {
		return []clients.AgentPod{{Name: "shop/web", Ownership: ownership, Webhook: "injector cfg", Stuck: stuck}}
	}
	healthy := injector(clients.Working, clients.Ours)
	single := injector(clients.Working, clients.Ours)
	single[0].Risk = "one injector replica"
	for name, c := range map[string]struct {
		injectors        []clients.Injector
		pods             []clients.AgentPod
		failure, warning string
	}{
		"healthy":           {healthy, nil, "", ""},
		"down":              {injector(clients.Broken, clients.Ours), nil, "the injector cfg is down: no endpoint, and with failurePolicy Ignore", ""},
		"pod without agent": {healthy, pod(clients.Ours, false), "the injector cfg did not inject it: shop/web", ""},
		"another Vault's":   {injector(clients.Broken, clients.Other), pod(clients.Other, false), "", ""},
		"unknown owner":     {injector(clients.Broken, clients.Unclear), pod(clients.Unclear, false), "", "shop/web (this may concern another Vault)"},
		"no permission":     {injector(clients.Unknown, clients.Ours), nil, "", "cannot verify the injector cfg"},
		"single replica":    {single, nil, "", "one injector replica"},
		"stuck agent":       {healthy, pod(clients.Ours, true), "", "init container does not finish"},
	} {
		warnings, err := warningsAndFailure(evaluateInjection(c.injectors, c.pods))
		expectOutcome(t, name, warnings, err, c.failure, c.warning)
	}
}
