package failedrequests

import (
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

// absence removes the subject of some checks. Each is evaluated once, in a cluster that they share.
type absence struct {
	name   string
	remove func(*deployment)
	// keepPods is the number of Vault pods that remain after the setup of the run, which needs them. nil keeps all.
	keepPods *int
	// sidecar and tls are as in defect.
	sidecar, tls bool
	// These are the IDs of the checks by their result. A narrowed check passes, but states less than its title. A check
	// is inconclusive if its subject exists, but no pod can report on it.
	failed, inapplicable, inconclusive, narrowed string
}

func withoutLabels(d *deployment) {
	d.replace(`, vault-active: "true"}`, "}")
	d.replace("{name: vault-active}", "{name: vault}")
	d.replace("{name: vault-active, port", "{name: vault, port")
	d.replace(`service_registration "kubernetes" {}`, "")
	for i := range d.pods {
		d.pods[i].edit = func(p *corev1.Pod) { delete(p.Labels, "vault-active") }
	}
}

func withoutAuthMounts(d *deployment) { d.data["sys/auth"] = `{"token/":{"type":"token"}}` }

var absences = []absence{
	{
		name: "pods", keepPods: new(0), tls: true,
		failed: "ACT-01 ACT-02 BOOT-01 ISO-01 ISO-02 ISO-03 ISO-06 ISO-08 ISO-09 OPS-06 OPS-09 OPS-15 OPS-17 " +
			"OPS-22 OPS-34 TLS-05 TLS-06 TLS-07 TLS-09 TLS-12",
		inconclusive: "BOOT-08 BOOT-09 ISO-05 OPS-05 OPS-10 OPS-11 OPS-13 OPS-19 OPS-20 OPS-32 OPS-35 OPS-38",
		inapplicable: "OPS-24 OPS-27",
	},
	{name: "pods with the sidecar", keepPods: new(0), sidecar: true, tls: true, failed: "BOOT-06 ISO-10 TLS-11"},
	{name: "standbys", keepPods: new(1), inconclusive: "OPS-06 OPS-20", inapplicable: "OPS-27"},
	{name: "second standby", keepPods: new(2), narrowed: "OPS-27"},
	{name: "active label", remove: withoutLabels, inapplicable: "ACT-01", narrowed: "ACT-02"},
	{
		name: "client Service", failed: "ACT-02 ACT-03",
		remove: func(d *deployment) { d.replace(`app: vault, vault-active: "true"}`, "app: other}") },
	},
	{name: "auth mounts", remove: withoutAuthMounts, inapplicable: "ISO-12 OPS-14 OPS-16 OPS-28 OPS-39"},
	{
		name: "auth mounts for this cluster", inapplicable: "OPS-16 OPS-28",
		remove: func(d *deployment) { d.replaceData(authConfig, "kubernetes.default.svc", "other.example.com") },
	},
	{
		name: "clients, backups and certificates", inapplicable: "OPS-22 OPS-24 OPS-29 OPS-30 OPS-31 OPS-33 OPS-36",
		remove: func(d *deployment) { d.file.Probes = nil },
	},
	{
		name: "synced secrets", inapplicable: "OPS-30",
		remove: func(d *deployment) {
			d.add(`{apiVersion: external-secrets.io/v1, kind: SecretStore, metadata: {name: vault},
				spec: {provider: {vault: {server: "https://` + publicHost + `"}}}, status: {conditions: [{type: Ready, status: "True"}]}}`)
		},
	},
	{
		name: "ingress", tls: true, inapplicable: "TLS-01 TLS-02 TLS-03 TLS-04", narrowed: "TLS-12",
		remove: func(d *deployment) { d.replace("{name: vault-active, port", "{name: web, port") },
	},
	{name: "TLS", failed: "TLS-05 TLS-06 TLS-07 TLS-08 TLS-12"},
	{
		name: "safeguards", failed: "ISO-01 ISO-02 ISO-03 ISO-09",
		remove: func(d *deployment) {
			d.replace("nodeSelector: {dedicated: vault}", "")
			d.replace("podAntiAffinity", "podAffinity")
			d.replace("topologySpreadConstraints", "ignored")
			d.replace("kind: PodDisruptionBudget", "kind: Other")
		},
	},
	{
		name: "admission control", failed: "ISO-04",
		remove: func(d *deployment) { d.admits = func(*corev1.Pod) bool { return true } },
	},
	{
		name: "retry_join and addresses", inapplicable: "OPS-17 OPS-26",
		remove: func(d *deployment) {
			d.replace(`leader_api_addr = "http://vault-internal:8200"`, "")
			d.replace("name: VAULT_API_ADDR", "name: UNUSED_API")
			d.replace("name: VAULT_CLUSTER_ADDR", "name: UNUSED_CLUSTER")
		},
	},
	{
		name: "readable configuration", inapplicable: "OPS-24 OPS-26", narrowed: "OPS-18 OPS-37", tls: true,
		remove: func(d *deployment) {
			d.replace("configMap: {name: vault-config}", "csi: {driver: example.com/files}")
			d.replace("[vault, server, -config=/vault/config]", "[sh, /vault/config/start.sh]")
		},
	},
	{
		name: "revisions", narrowed: "OPS-09",
		remove: func(d *deployment) {
			d.pods[2].edit = func(p *corev1.Pod) { delete(p.Labels, appsv1.ControllerRevisionHashLabelKey) }
		},
	},
	{
		name: "API addresses of the pods", tls: true, narrowed: "OPS-11",
		remove: func(d *deployment) { d.data["sys/ha-status"] = `{"nodes":[{"hostname":"node-0"}]}` },
	},
	{
		name: "readable probe", narrowed: "OPS-12",
		remove: func(d *deployment) {
			d.replace("          readinessProbe:", "          livenessProbe: {exec: {command: [/alive.sh]}}\n          readinessProbe:")
		},
	},
	{
		name: "known entrypoint", narrowed: "OPS-37",
		remove: func(d *deployment) {
			d.replace("hashicorp/vault:", "example.com/secrets:")
			d.replace("command: [vault, server", "args: [server")
		},
	},
	{
		name: "readable root token", sidecar: true, narrowed: "BOOT-07",
		remove: func(d *deployment) { d.keyStore["vault-root-token"] = []version{{rootToken, custody.Destroyed}} },
	},
	{
		name: "secrets in the key store", sidecar: true, failed: "BOOT-06 OPS-19", inconclusive: "BOOT-11 BOOT-12 OPS-03",
		remove: func(d *deployment) { clear(d.keyStore) },
	},
}

// alwaysHaveASubject lists the checks that have a defect and no absence, by reason.
var alwaysHaveASubject = map[string]string{
	"evaluates the pod template, without which no Vault is found": "ISO-07 ISO-13 OPS-21 OPS-23 OPS-25",
	"searches everything that it can read, and lists the rest":    "ISO-11 OPS-08",
}

func TestCheckWithoutItsSubjectDoesNotPass(t *testing.T) {
	covered := map[string]bool{}
	for _, ids := range alwaysHaveASubject {
		for id := range strings.FieldsSeq(ids) {
			covered[id] = true
		}
	}
	for _, a := range absences {
		for id := range a.results() {
			covered[id] = true
		}
		t.Run("no "+a.name, func(t *testing.T) { inBubble(t, a.test) })
	}
	for _, d := range defects {
		if !covered[d.check] {
			t.Errorf("%s must have an absence, or a reason in alwaysHaveASubject", d.check)
		}
	}
}

const narrowed = "passed with a narrower title"

// results returns the required result of each check.
func (a absence) results() map[string]string {
	all := map[string]string{}
	for result, ids := range map[string]string{
		string(report.Failed): a.failed, report.NotApplicable: a.inapplicable, string(report.Inconclusive): a.inconclusive,
		narrowed: a.narrowed,
	} {
		for id := range strings.FieldsSeq(ids) {
			all[id] = result
		}
	}
	return all
}

func (a absence) test(t *testing.T) {
	vault := healthy(t)
	if a.sidecar {
		vault.withSidecar()
	}
	if !a.tls {
		vault.withoutTLS()
	}
	if a.remove != nil {
		a.remove(vault)
	}
	r := vault.start().mustSetUp(false)
	if a.keepPods != nil {
		for _, p := range vault.pods[*a.keepPods:] {
			r.stored = slices.DeleteFunc(r.stored, func(o object) bool { return o.Kind == "Pod" && o.Name == p.name })
		}
	}
	for id, want := range a.results() {
		result := r.evaluate(id, injection{})
		got := string(result.Status)
		if result.Inapplicable {
			got = report.NotApplicable
		} else if result.Verified != "" {
			got = narrowed
		}
		if got != want || strings.Contains(result.Reason, "panicked") {
			t.Errorf("got %s, want %s:\n%s", got, want, report.Line(result))
		}
	}
}
