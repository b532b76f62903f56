package failedrequests

import (
	"bytes"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/deploy/audit"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
	runner "github.com/vaultproof/vaultproof/suites/internal/run"
)

// These tests follow the dependencies of a running Vault, with the documented role of an audit.

// unsealKey returns a key of a Vault with several.
func unsealKey(n byte) string { return encode(bytes.Repeat([]byte{n}, 33)) }

// withShamirSeal gives Vault three keys, of which it requires two.
func withShamirSeal(d *deployment) {
	d.replace(`seal "awskms" {}`, "")
	d.replace("    - from: [{namespaceSelector", "    - from: [{podSelector: {matchLabels: {app: unsealer}}}, {namespaceSelector")
	for _, p := range d.pods {
		p.public["sys/seal-status"] = `{"type":"shamir","initialized":true,"t":2,"n":3,"version":"2.0.4","storage_type":"raft"}`
	}
}

const eachPod = "for i in 0 1 2; do for key in /keys/*; do VAULT_ADDR=http://vault-$i.vault-internal:8200 vault operator unseal $(cat $key); done; done"

// withUnsealer adds a CronJob that works, and that the target file describes.
func withUnsealer(d *deployment) {
	withShamirSeal(d)
	d.file.Unsealer = "our CronJob"
	d.add(fmt.Sprintf(`{apiVersion: v1, kind: Secret, metadata: {name: keys}, data: {key1: %s, key2: %s}}`,
		encode([]byte(unsealKey(1))), encode([]byte(unsealKey(2)))))
	d.add(fmt.Sprintf(`{apiVersion: batch/v1, kind: CronJob, metadata: {name: unseal}, status: {}, spec: {schedule: "* * * * *", suspend: false,
		jobTemplate: {spec: {template: {metadata: {labels: {app: unsealer}}, spec: {serviceAccountName: web, volumes: [{name: keys, secret: {secretName: keys}}],
		containers: [{name: unseal, image: hashicorp/vault, command: [sh, -c, %q], volumeMounts: [{name: keys, mountPath: /keys}]}]}}}}}}`, eachPod))
}

func withSharesFile(d *deployment, keys ...string) {
	d.file.SharesFile = filepath.Join(d.t.TempDir(), "keys")
	if err := os.WriteFile(d.file.SharesFile, []byte(strings.Join(keys, "\n")), 0o600); err != nil {
		d.t.Fatal(err)
	}
}

// auditCase changes a Vault. want is "failed" or "warning" with a part of the message, or "" for neither.
type auditCase struct {
	change func(*deployment)
	want   string
}

func replacing(pairs ...string) func(*deployment) {
	return func(d *deployment) {
		for pair := range slices.Chunk(pairs, 2) {
			d.replace(pair[0], pair[1])
		}
	}
}

func adding(objects ...string) func(*deployment) {
	return func(d *deployment) {
		for _, o := range objects {
			d.add(o)
		}
	}
}

func combined(changes ...func(*deployment)) func(*deployment) {
	return func(d *deployment) {
		for _, change := range changes {
			change(d)
		}
	}
}

// auditOf returns an audit of a Vault without TLS, with the documented role.
func auditOf(t *testing.T, change func(*deployment)) run {
	vault := healthy(t)
	vault.withoutTLS()
	change(vault)
	c := vault.start()
	c.user = boundTo(t, audit.RBAC, nil)
	return c.mustSetUp(true)
}

func runAuditCases(t *testing.T, check string, base func(*deployment), cases map[string]auditCase) {
	for name, c := range cases {
		t.Run(check+"/"+name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				result := auditOf(t, combined(base, c.change)).evaluate(check, injection{})
				var got string
				if result.Status != report.Passed && !result.Inapplicable {
					got = string(result.Status) + " " + result.Reason
				}
				for _, w := range result.TypedWarnings() {
					if got == "" && !w.NotTested {
						got = "warning " + w.Text
					}
				}
				kind, text, _ := strings.Cut(c.want, " ")
				if (got == "") != (c.want == "") || !strings.HasPrefix(got, kind) || !strings.Contains(got, text) {
					t.Errorf("got %q, want %q", got, c.want)
				}
			})
		})
	}
}

func unchanged(*deployment) {}

const readyPods = `{apiVersion: v1, kind: Service, metadata: {name: vault}, spec: {selector: {app: vault}, ports: [{port: 8200}]}}`

func TestAuditFollowsTheUnsealer(t *testing.T) {
	throughService := combined(adding(readyPods), replacing("vault-$i.vault-internal", "vault"))
	oneKey := replacing(", key2: "+encode([]byte(unsealKey(2))), "")
	stuck := func(status string) func(*deployment) {
		return adding(`{apiVersion: v1, kind: Pod, metadata: {name: unseal-1-a, labels: {app: unsealer}}, status: {phase: Pending, ` + status + `}}`)
	}
	runAuditCases(t, "OPS-19", withUnsealer, map[string]auditCase{
		"it works":                {unchanged, ""},
		"a Service of Ready pods": {throughService, "failed routes only to Ready pods"},
		"the same, only inferred": {combined(throughService, func(d *deployment) { d.file.Unsealer = "" }), "failed routes only to Ready pods"},
		"a missing Service":       {replacing("vault-$i.vault-internal", "vault"), "failed Service vault/vault does not exist"},
		"a policy blocks it":      {replacing("{app: unsealer}}}, ", "{app: other}}}, "), "failed does not admit"},
		"kubectl without a role":  {replacing("vault operator unseal", "kubectl exec vault-$i -- vault operator unseal"), "failed no role permits"},

		"suspended":         {replacing("suspend: false", "suspend: true"), "failed it is suspended"},
		"no Secret":         {replacing("{name: keys}, data", "{name: old}, data"), "failed Secret vault/keys, which does not exist"},
		"no ServiceAccount": {replacing("serviceAccountName: web", "serviceAccountName: gone"), "failed ServiceAccount vault/gone"},
		"no image":          {stuck("containerStatuses: [{state: {waiting: {reason: ImagePullBackOff}}}]"), "failed ImagePullBackOff"},
		"no node":           {stuck(`conditions: [{type: PodScheduled, status: "False"}]`), "failed cannot be scheduled"},
		"its Jobs fail": {
			func(d *deployment) {
				d.replace("status: {}", fmt.Sprintf("status: {lastScheduleTime: %q}", ago(time.Minute)))
			},
			"warning none of its Jobs has succeeded",
		},

		"one key after a rekey": {oneKey, "failed it has 1 unseal key, but the unseal threshold is 2"},
		"it submits one key":    {replacing("$(cat $key)", "$(cat /keys/key1)"), "failed it submits 1 unseal key"},
		"it fetches another":    {combined(oneKey, replacing("for i in 0 1 2", "gcloud secrets versions access 1; for i in 0 1 2")), "warning unless more come"},
		"the keys were emptied": {combined(oneKey, replacing(encode([]byte(unsealKey(1))), `""`)), "warning Secret vault/keys has no unseal key in key1"},
		"it replaces the keys": {
			replacing("for i in 0 1 2", "vault operator init >/tmp/new; kubectl delete secret keys; for i in 0 1 2"), "warning overwrites the stored keys",
		},
		"only sharesFile is old": {func(d *deployment) { withSharesFile(d, unsealKey(9)) }, "warning the keys file has 1 key"},
	})
	declared := func(unsealer string) func(*deployment) { return func(d *deployment) { d.file.Unsealer = unsealer } }
	runAuditCases(t, "OPS-19", withShamirSeal, map[string]auditCase{
		"manual (on-call)":   {declared("manual (on-call)"), "failed needs manual unseal"},
		"none yet":           {declared("none yet"), "failed needs manual unseal"},
		"a missing workload": {declared("Deployment vault/gone"), "warning does not exist"},
		"TODO":               {declared("TODO"), "failed needs manual unseal"},
		"sharesFile after a rekey": {
			combined(declared("Ansible"), func(d *deployment) { withSharesFile(d, unsealKey(9)) }), "failed the keys file has 1 key, but the threshold is 2",
		},
	})
}

func TestFailedRequestNeverHidesABrokenUnsealer(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := auditOf(t, combined(withUnsealer, adding(readyPods), replacing("vault-$i.vault-internal", "vault")))
		r.evaluate("OPS-19", injection{})
		for _, i := range r.injections(math.MaxInt) {
			result := r.evaluate("OPS-19", i)
			stated := i.failure == forbidden && len(result.Warnings) > 0
			if result.Status != report.Failed && result.Status != report.Inconclusive && !stated {
				t.Errorf("after %s, the check is %s: %s %q", i, result.Outcome(), result.Reason, result.Warnings)
			}
		}
	})
}

func TestAuditFixKeepsTheUnsealer(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		published := strings.Replace(readyPods, "spec: {", "spec: {publishNotReadyAddresses: true, ", 1)
		result := auditOf(t, combined(withUnsealer, adding(published), replacing("vault-$i.vault-internal", "vault"))).evaluate("ACT-03", injection{})
		if len(result.Findings) != 1 || !strings.HasPrefix(result.Findings[0].Advice.Fix, "First connect the unsealer (CronJob vault/unseal)") {
			t.Errorf("got %+v", result.Findings)
		}
	})
}

func TestAuditFollowsTheClients(t *testing.T) {
	secondVault := adding(
		`{apiVersion: v1, kind: Service, metadata: {name: vault-leaders}, spec: {selector: {app: vault, vault-active: "true"}, ports: [{port: 8200}]}}`,
		`{apiVersion: v1, kind: Pod, metadata: {name: other-0, labels: {app: vault, vault-active: "true"}}, status: {phase: Running, podIP: 192.0.2.30}}`)
	runAuditCases(t, "ACT-02", unchanged, map[string]auditCase{
		"healthy":                {unchanged, ""},
		"an Ingress to all pods": {combined(adding(readyPods), replacing("{name: vault-active, port", "{name: vault, port")), "warning instead of Service vault-active"},
		"two leaders":            {secondVault, "failed also matches pod other-0, which does not belong to StatefulSet vault"},
	})
	runAuditCases(t, "ACT-03", unchanged, map[string]auditCase{
		"healthy": {unchanged, ""},
		"PROXY headers": {
			replacing("metadata: {name: vault-active}\nspec:",
				"metadata: {name: vault-active, annotations: {service.beta.kubernetes.io/aws-load-balancer-proxy-protocol: '*'}}\nspec:\n  type: LoadBalancer"),
			"warning sends PROXY protocol headers",
		},
		"a wrong backend port": {replacing("port: {number: 8200}", "port: {number: 443}"), "failed Service vault-active does not have"},
		"TLS to plaintext":     {replacing(`ssl-passthrough: "true"`, "backend-protocol: HTTPS"), "failed uses plain HTTP"},
	})
}

func TestAuditNamesARemovedPod(t *testing.T) {
	removed := func(d *deployment) {
		d.pods[2].public["sys/health"] = `{"initialized":true,"sealed":true,"standby":true,"version":"2.0.4","removed_from_cluster":true}`
		d.replaceData(raftServers, `,{"node_id":"vault-2","voter":true,"address":"vault-2.vault-internal:8201"}`, "")
	}
	for _, check := range []string{"BOOT-01", "OPS-10", "OPS-20"} {
		runAuditCases(t, check, removed, map[string]auditCase{"removed": {unchanged, "failed pod vault-2 was removed from the Raft cluster"}})
	}
}

func TestAuditFollowsAColdStart(t *testing.T) {
	webhook := func(kind, name string) func(*deployment) {
		return adding(
			`{apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {template: {metadata: {labels: {app: web}}}}}`,
			`{apiVersion: admissionregistration.k8s.io/v1, kind: `+kind+`WebhookConfiguration, metadata: {name: hook}, webhooks: [{name: `+name+`,
			clientConfig: {service: {namespace: vault, name: web}}, rules: [{operations: [CREATE], apiGroups: [""], resources: [pods]}]}]}`)
	}
	runAuditCases(t, "OPS-29", unchanged, map[string]auditCase{"deadlock": {webhook("Mutating", "vault.hashicorp.com"), "failed neither they nor Vault's pods"}})
	runAuditCases(t, "OPS-38", func(d *deployment) { d.replaceData("sys/audit", "/vault/data/audit.log", "/dev/stdout") }, map[string]auditCase{
		"healthy":  {unchanged, ""},
		"deadlock": {webhook("Validating", "policy.example.com"), "failed selects the pods of Deployment vault/web"},
	})
	runAuditCases(t, "ISO-06", unchanged, map[string]auditCase{
		"no DNS": {replacing("{port: 53, protocol: UDP}, ", ""), "failed allows DNS"},
		"no KMS": {replacing(", {port: 443}", ""), "failed cannot reach its KMS"},
	})
}

func TestAuditUsesEffectiveSettings(t *testing.T) {
	const name = "VAULT_TRANSIT_SEAL_DISABLE_RENEWAL"
	variables := func(data string) func(*deployment) {
		return combined(replacing("          env:\n", "          envFrom: [{configMapRef: {name: variables}}]\n          env:\n"),
			adding(`{apiVersion: v1, kind: ConfigMap, metadata: {name: variables}, data: {`+data+`}}`))
	}
	transit := func(d *deployment) {
		d.replace(`seal "awskms" {}`, `seal "transit" { disable_renewal = "false" }`)
		for _, p := range d.pods {
			p.public["sys/seal-status"] = `{"type":"transit","initialized":true,"t":1,"n":1,"recovery_seal":true,"storage_type":"raft"}`
		}
	}
	inFile := replacing(`disable_renewal = "false"`, `disable_renewal = "true"`)
	runAuditCases(t, "OPS-32", transit, map[string]auditCase{
		"renewed":           {unchanged, ""},
		"envFrom":           {variables(name + `: "true"`), "warning variable " + name},
		"an empty variable": {combined(inFile, variables(name+`: ""`)), "warning with disable_renewal"},
		"overridden":        {combined(inFile, variables(name+`: "false"`)), ""},
	})
	runAuditCases(t, "OPS-17", unchanged, map[string]auditCase{
		"a shell's variable": {replacing("$(VAULT_K8S_POD_NAME).vault-internal:8201", "${HOSTNAME}.vault-internal:8201"), "failed nothing expands"},
	})
}

func TestRunThatUnsealsDoesNotClaimAutomaticUnsealing(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		vault := healthy(t)
		vault.withoutTLS()
		withShamirSeal(vault)
		withSharesFile(vault, unsealKey(1), unsealKey(2))
		r := vault.start().mustSetUp(false)
		r.target.RelyOn("this run")
		r.Evaluator = must(runner.NewEvaluator(t.Context(), r.target, conformance.Options{Unseal: true}, runner.Clients{}))
		result := r.evaluate("OPS-19", injection{})
		if line := report.Line(result); strings.Contains(line, "automatic unsealing is configured") || result.Status == report.Failed {
			t.Errorf("got %s", line)
		}
		if !strings.Contains(strings.Join(result.Warnings, "\n"), "until an operator enters the unseal keys") {
			t.Errorf("the warnings are %q", result.Warnings)
		}
	})
}

func TestManualUnsealIsImminent(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		findings := auditOf(t, withShamirSeal).evaluate("OPS-19", injection{}).Findings
		if len(findings) != 1 || !findings[0].Imminent {
			t.Errorf("got %+v, want one imminent finding", findings)
		}
	})
}
