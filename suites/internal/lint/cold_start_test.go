package lint

import (
	"slices"
	"testing"
)

// withWebhook adds a webhook for all new pods, with its Service and its Deployment. metadata is added to that of the pods.
func withWebhook(kind, name, namespace, fields, metadata string) []string {
	meta := "metadata: {name: hook, namespace: " + namespace + "}"
	return withObjects(
		"{apiVersion: apps/v1, kind: Deployment, "+meta+", spec: {replicas: 2, template: {metadata: {labels: {app: hook}, "+metadata+"}, "+
			"spec: {containers: [{name: hook, image: example/hook}]}}}}",
		"{apiVersion: v1, kind: Service, "+meta+", spec: {selector: {app: hook}}}",
		"{apiVersion: admissionregistration.k8s.io/v1, kind: "+kind+"WebhookConfiguration, metadata: {name: hook}, webhooks: [{name: "+name+", "+
			"clientConfig: {service: {namespace: "+namespace+", name: hook}}, rules: [{operations: [CREATE], apiGroups: [''], resources: [pods]}], "+fields+"}]}")
}

const excludesItself = "objectSelector: {matchExpressions: [{key: app, operator: NotIn, values: [hook]}]}"

func TestInjectorThatBlocksItself(t *testing.T) {
	injector := func(fields string) []string {
		return withWebhook("Mutating", "vault.hashicorp.com", "vault", fields, "")
	}
	runWorkloadCases(t, map[string]workloadCase{
		"fails closed":       {injector("failurePolicy: Fail"), "OPS-29", "neither they nor Vault's pods can be created"},
		"the default policy": {injector(""), "OPS-29", "selects the pods of Deployment vault/hook"},
		"fails open":         {edits: injector("failurePolicy: Ignore")},
		"excludes its pods":  {edits: injector(excludesItself)},
		"our own example":    {edits: injector("namespaceSelector: {matchExpressions: [{key: kubernetes.io/metadata.name, operator: NotIn, values: [vault]}]}")},
		"opt-in namespaces":  {edits: injector("namespaceSelector: {matchLabels: {inject: 'true'}}")},
		"match conditions":   {edits: injector("matchConditions: [{name: a, expression: 'false'}]")},
	})
	if result := run(t, edited(t, injector("")...), Options{}); result.Verdict != Failed {
		t.Errorf("the verdict is %s", result.Verdict)
	}
}

func TestOtherCyclesAtAColdStart(t *testing.T) {
	and := slices.Concat[[]string]
	policy := func(fields, metadata string) []string {
		return withWebhook("Validating", "policy.example.com", "policy", fields, metadata)
	}
	const agent = "annotations: {vault.hashicorp.com/agent-inject: 'true', vault.hashicorp.com/ca-cert: /ca.crt, vault.hashicorp.com/service: 'https://vault-active.vault.svc:8200'}"
	initContainer := func(script string) []string {
		return withPodField("initContainers: [{name: wait, image: hashicorp/vault, command: [sh, -c, '" + script + "'], " +
			"env: [{name: VAULT_ADDR, value: 'https://vault-active:8200'}]}]")
	}
	runSeverityCases(t, "OPS-38", map[string]severityCase{
		"a webhook for its own pods":   {policy("", ""), "error neither they nor the pods of StatefulSet vault"},
		"one that excludes them":       {edits: policy(excludesItself, "")},
		"one that excludes Vault":      {edits: policy("objectSelector: {matchLabels: {app: hook}}", "")},
		"unknown namespace labels":     {edits: policy("namespaceSelector: {matchExpressions: [{key: exempt, operator: DoesNotExist}]}", "")},
		"a webhook that needs Vault":   {policy(excludesItself, agent), "error neither can start"},
		"an unsealer that needs it":    {and(unsealsBy(unsealCommand), []string{"{metadata: {labels: {app: unsealer}}", "{metadata: {" + agent + "}"}), "warning CronJob vault/unseal needs that"},
		"an init container's request":  {initContainer("vault kv get secret/license"), "warning init container wait"},
		"an init container that waits": {initContainer("until vault status; do sleep 1; done"), "warning init container wait"},
		"only later pods wait":         {edits: initContainer("[ $HOSTNAME = vault-0 ] || until vault status; do sleep 1; done")},
		"a request that may fail":      {edits: initContainer("vault status || true")},
		"a seal from variables": {
			and(withSeal(""), addEnv("{name: VAULT_SEAL_TYPE, value: transit}"), addEnv("{name: VAULT_ADDR, value: 'https://127.0.0.1:8200'}")), "error which is this Vault",
		},
	})
}

func TestSelfInitializationOfParallelPods(t *testing.T) {
	selfInit := slices.Concat([]string{"hashicorp/vault:2.0.4", "openbao/openbao:2.4.4"}, addSetting(`initialize "auth" { request "enable" { path = "sys/auth/a" } }`))
	runSeverityCases(t, "OPS-26", map[string]severityCase{
		"parallel": {selfInit, "warning can initialize a separate cluster"},
		"in order": {edits: slices.Concat(selfInit, []string{"podManagementPolicy: Parallel", "podManagementPolicy: OrderedReady"})},
	})
}
