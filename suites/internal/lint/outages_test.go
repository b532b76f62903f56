package lint

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func injector(replicas int, variable string) []string {
	return withObjects(fmt.Sprintf("{apiVersion: apps/v1, kind: Deployment, metadata: {name: injector}, spec: {replicas: %d, template: {spec: {containers: "+
		"[{name: injector, image: hashicorp/vault-k8s, env: [{name: AGENT_INJECT_TLS_AUTO, value: cfg}, %s]}]}}}}", replicas, variable))
}

func withPostStart(script string) []string {
	return withProbe("lifecycle: {postStart: {exec: {command: [sh, -c, '" + script + "']}}}")
}

func TestReportedOutages(t *testing.T) {
	and := slices.Concat[[]string]
	certificate, hangup := withCertificate(`"*.vault-internal"`), withPostStart("while sleep 60; do kill -HUP 1; done &")
	reloader := []string{"  namespace: vault\n", "  namespace: vault\n  annotations: {reloader.stakater.com/auto: 'true'}\n"}
	liveness := withProbe("livenessProbe: {tcpSocket: {port: 8200}}")
	entrypoint := []string{vaultCommand, "args: [server, -config=/vault/config/vault.hcl]"}
	job := func(script string) []string { return initJob("command: [sh, -c, '" + script + "']") }
	proxy := func(behavior, addresses string) []string {
		return addListener(fmt.Sprintf("proxy_protocol_behavior = %q, proxy_protocol_authorized_addrs = %q", behavior, addresses))
	}
	runWorkloadCases(t, map[string]workloadCase{
		"no reload":              {certificate, "OPS-24", "nothing sends SIGHUP"},
		"SIGHUP":                 {edits: and(certificate, hangup)},
		"SIGHUP with subPath":    {and(certificate, hangup, []string{"mountPath: /vault/tls}", "mountPath: /vault/tls}\n            - {name: tls, mountPath: /vault/tls/tls.crt, subPath: tls.crt}"}), "OPS-24", "subPath"},
		"Reloader":               {edits: and(certificate, reloader)},
		"Reloader with OnDelete": {and(certificate, reloader, []string{"replicas: 3", "replicas: 3\n  updateStrategy: {type: OnDelete}"}), "OPS-24", "OnDelete"},
		"restart by CronJob":     {edits: and(certificate, withObjects("{apiVersion: batch/v1, kind: CronJob, metadata: {name: restart}, spec: {jobTemplate: {spec: {template: {spec: {containers: [{name: a, image: kubectl, args: [rollout, restart, sts/vault]}]}}}}}}"))},
		"session token":          {addEnv("{name: AWS_SESSION_TOKEN, valueFrom: {secretKeyRef: {name: aws, key: token}}}"), "OPS-32", "session token"},
		"token without renewal":  {and(withTransit(`address = "https://keys.example.com:8200", disable_renewal = true`), []string{"{port: 443}, {port: 8200}, {port: 80}", "", "{port: 6443}", "{port: 6443}, {port: 8200}"}), "OPS-32", "disable_renewal"},

		"two injectors":    {injector(2, ""), "OPS-29", "without their secrets"},
		"one injector":     {edits: injector(1, "")},
		"elected injector": {edits: injector(2, "{name: AGENT_INJECT_USE_LEADER_ELECTOR, value: 'true'}")},
		"init in each pod": {withPostStart("vault operator init >/dev/null"), "OPS-26", "separate Vault"},
		"init in one pod":  {edits: withPostStart("[ $HOSTNAME != vault-0 ] || vault operator init >/dev/null")},

		"default liveness":    {liveness, "OPS-12", "killed at each start"},
		"short startup probe": {withProbe("startupProbe: {tcpSocket: {port: 8200}}"), "OPS-12", "startup probe allows 30 s"},
		"long startup probe":  {edits: and(liveness, withProbe("startupProbe: {failureThreshold: 60, tcpSocket: {port: 8200}}"))},
		"low memory limit":    {[]string{"limits: {memory: 512Mi}", "limits: {memory: 64Mi}"}, "OPS-34", "64Mi"},

		"official entrypoint":  {entrypoint, "OPS-18", "second listener"},
		"unknown entrypoint":   {and(entrypoint, []string{"hashicorp/vault:", "example.com/distroless-vault:"}), "OPS-18", "entrypoint"},
		"no fsGroup":           {[]string{"fsGroup: 1000, ", ""}, "OPS-18", "no fsGroup"},
		"user of the platform": {edits: []string{"runAsUser: 100, fsGroup: 1000, ", ""}},
		"ReadOnlyMany":         {[]string{"ReadWriteOnce", "ReadOnlyMany"}, "OPS-18", "ReadOnlyMany"},
		"node name as ID":      {fieldEnv("VAULT_RAFT_NODE_ID", "spec.nodeName"), "OPS-18", "name of the node"},

		"deletes by label":   {job("kubectl delete pvc -l app=vault --wait=false"), "OPS-21", "Job setup"},
		"deletes by name":    {job("kubectl -n vault delete pvc/data-vault-1 || true"), "OPS-21", "Job setup"},
		"deletes all":        {job("kubectl delete pod,pvc --all"), "OPS-21", "Job setup"},
		"deletes other PVCs": {edits: job("kubectl delete pvc -l app=web; kubectl delete pvc --all -n web; kubectl delete pvc audit-vault-0")},

		"only the proxy":        {proxy("deny_unauthorized", "192.0.2.9"), "OPS-26", "could not join"},
		"only a network":        {proxy("deny_unauthorized", "192.0.2.0/24"), "OPS-26", "unless"},
		"optional PROXY header": {edits: proxy("use_always", "192.0.2.9")},
		"unknown pod":           {[]string{"https://vault-internal", "https://bao-0.vault-internal"}, "OPS-26", "no StatefulSet"},
		"pod of another set":    {edits: and([]string{"https://vault-internal", "https://old-0.vault-internal"}, withObjects("{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: old}}"))},
	})
}

func TestSingleInjectorThatFailsOpen(t *testing.T) {
	withWebhook := func(replicas int, policy string) []string {
		return slices.Concat(injector(replicas, "{name: AGENT_INJECT_USE_LEADER_ELECTOR, value: 'true'}"),
			[]string{"template: {spec: {containers: [{name: injector", "template: {metadata: {labels: {app: injector}}, spec: {containers: [{name: injector"},
			withObjects("{apiVersion: v1, kind: Service, metadata: {name: injector}, spec: {selector: {app: injector}}}",
				"{apiVersion: admissionregistration.k8s.io/v1, kind: MutatingWebhookConfiguration, metadata: {name: cfg}, webhooks: "+
					"[{name: vault.hashicorp.com, failurePolicy: "+policy+", clientConfig: {service: {namespace: vault, name: injector}}}]}"))
	}
	runWorkloadCases(t, map[string]workloadCase{
		"one replica":  {withWebhook(1, "Ignore"), "OPS-29", "drained with it start without their secrets"},
		"two replicas": {edits: withWebhook(2, "Ignore")},
		"fails closed": {edits: withWebhook(1, "Fail")},
	})
	chart := strings.ReplaceAll(edited(t, append(withWebhook(1, "Ignore"), "maxUnavailable: 1", "maxUnavailable: 2")...), "vault.hcl", "extraconfig-from-values.hcl")
	if fix := run(t, chart, Options{}).FixValues; !strings.Contains(fix, "injector: {replicas: 2}") {
		t.Errorf("the fix keeps one replica:\n%s", fix)
	}
}

func TestNetworkPoliciesOfTheInjector(t *testing.T) {
	policy := func(name, spec string) []string {
		return withObjects("{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: " + name + "}, spec: {" + spec + "}}")
	}
	allow := func(rules string) []string {
		return policy("injector", "podSelector: {matchExpressions: [{key: app, operator: DoesNotExist}]}, "+rules)
	}
	const webhook, toAPI = "ingress: [{ports: [{port: 8080}]}]", "egress: [{ports: [{port: 443}]}]"
	denied := slices.Concat(injector(1, ""), policy("deny", "podSelector: {}, policyTypes: [Ingress, Egress]"))
	runWorkloadCases(t, map[string]workloadCase{
		"default deny":       {denied, "ISO-06", "NetworkPolicy deny selects the pods of Deployment injector"},
		"only egress":        {slices.Concat(denied, allow(toAPI)), "ISO-06", "webhook on port 8080"},
		"only the namespace": {slices.Concat(denied, allow(toAPI+", ingress: [{from: [{podSelector: {}}]}]")), "ISO-06", "webhook"},
		"only ingress":       {slices.Concat(denied, allow(webhook)), "ISO-06", "egress to the API server"},
		"both":               {edits: slices.Concat(denied, allow(webhook+", "+toAPI))},
		"other port": {
			slices.Concat(injector(1, "{name: AGENT_INJECT_LISTEN, value: ':9090'}"), allow(webhook)), "ISO-06", "port 9090",
		},
	})
}

func TestActiveServiceSelectsAMissingLabel(t *testing.T) {
	selecting := func(label string) []string {
		return []string{`{app: vault, vault-active:`, "{" + label + ", vault-active:"}
	}
	missing := selecting("app.kubernetes.io/name: vault")
	other := withObjects("{apiVersion: v1, kind: Service, metadata: {name: vault}, spec: {selector: {app: vault}, ports: [{port: 8200}]}}")
	for _, edits := range [][]string{missing, slices.Concat(missing, other)} {
		text := edited(t, edits...)
		result := run(t, text, Options{})
		wantFinding(t, text, result, "ACT-02", "app.kubernetes.io/name")
		f := result.Findings[0]
		if !strings.Contains(f.Message, "Service vault-active has app.kubernetes.io/name=vault") || strings.Contains(f.Fix, "Add the active label") {
			t.Errorf("got the fix %q for:%s", f.Fix, describe(result.Findings))
		}
	}
	for _, f := range run(t, edited(t, slices.Concat(selecting(`app: vault, vault-sealed: "false"`), other)...), Options{}).Findings {
		if f.Check == "ACT-02" {
			t.Errorf("a label that Vault sets is reported: %s", f.Message)
		}
	}
}
