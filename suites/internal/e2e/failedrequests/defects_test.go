package failedrequests

import (
	"crypto/tls"
	"fmt"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

// defect makes a check fail. A good one shows in a single response, late in the check, so that one failed request
// can hide it.
type defect struct {
	check, name string
	introduce   func(*deployment)
	// sidecar means that the vaultproof sidecar manages the Vault. The check's Needs imply it too.
	sidecar bool
	// tls means that Vault serves TLS, as it does for all checks of that area. Handshakes take half of the test's time,
	// so other checks run without.
	tls bool
	// polls means that the check repeats its requests until a deadline. Each fails only the first time, and always.
	polls bool
	// waits means that the check sends the same requests for many rounds, and evaluates the last one. Each request
	// fails in its first two and last two rounds, and always.
	waits bool
	// scans means that the check tests the secret scanner, whose pooled decoders must not pass from one synctest bubble
	// to another.
	scans bool
	// forbiddenIsHealthy is a part of a request for which 403 is evidence, not a failure: that is how Vault responds to
	// a revoked token, a stale accessor or a missing token.
	forbiddenIsHealthy string
}

func labelActive(d *deployment) {
	d.pods[2].edit = func(p *corev1.Pod) { p.Labels["vault-active"] = "true" }
}

func demote(d *deployment) {
	d.replaceData(raftServers, `"vault-2","voter":true`, `"vault-2","voter":false`)
}

func authCA(d *deployment, ca *tls.Certificate) {
	d.replaceData(authConfig, `{`, fmt.Sprintf(`{"kubernetes_ca_cert":%q,`, certificatePEM(ca)))
}

// selectNamespacesByLabel binds the auth role to Vault's namespace through a selector.
func selectNamespacesByLabel(d *deployment) {
	d.replaceData(authRole, `"bound_service_account_namespaces":["vault"]`,
		`"bound_service_account_namespace_selector":"matchLabels: {pod-security.kubernetes.io/enforce: restricted}"`)
}

var defects = []defect{
	{check: "ACT-01", name: "a standby has the active label", introduce: labelActive},
	{check: "ACT-02", name: "the active Service routes to a standby", introduce: labelActive},
	{check: "ACT-03", name: "a client Service routes to sealed pods", introduce: func(d *deployment) {
		d.replace("publishNotReadyAddresses: false", "publishNotReadyAddresses: true")
	}},
	{check: "ACT-03", name: "a client Service has a closed port", introduce: func(d *deployment) {
		d.add(`{apiVersion: v1, kind: Service, metadata: {name: vault}, spec: {selector: {app: vault}, ports: [{port: 8200, targetPort: 9000}]}}`)
	}},

	{check: "BOOT-01", name: "two cluster IDs", introduce: func(d *deployment) { d.pods[2].clusterID = "22222222-2222" }},
	{check: "BOOT-01", name: "a non-voter", sidecar: true, waits: true, introduce: demote},
	{check: "BOOT-06", name: "the last pod was initialized", introduce: func(d *deployment) { d.logs["vault-2/vault"] = "security barrier initialized" }},
	{check: "BOOT-07", name: "the root token is valid", forbiddenIsHealthy: "auth/token/lookup-self", introduce: func(d *deployment) { d.rootValid = true }},
	{check: "BOOT-08", name: "a root token", forbiddenIsHealthy: "lookup-accessor", introduce: func(d *deployment) { d.replaceData("accessor other", "default", "root") }},
	{check: "BOOT-09", name: "rekey is enabled without a token", introduce: func(d *deployment) { d.replaceData(sanitized, "[]", `["rekey"]`) }},
	{check: "BOOT-09", name: "one pod accepts generate-root", forbiddenIsHealthy: "vault-2:8200/v1/sys/generate-root", introduce: func(d *deployment) {
		d.pods[2].public["sys/generate-root/attempt"] = "{}"
	}},
	{check: "BOOT-11", name: "the token has a parent", introduce: func(d *deployment) { d.replaceData("auth/token/lookup-self", `"orphan":true`, `"orphan":false`) }},
	{check: "BOOT-12", name: "an old version is enabled", introduce: func(d *deployment) {
		d.keyStore["vault-provisioner-token"] = []version{{adminToken, custody.Enabled}, {"old", custody.Enabled}}
	}},

	{check: "ISO-01", name: "another pod on a Vault node", introduce: func(d *deployment) { d.replace("nodeName: worker", "nodeName: node-2") }},
	{check: "ISO-02", name: "no anti-affinity", introduce: func(d *deployment) { d.replace("podAntiAffinity", "podAffinity") }},
	{check: "ISO-03", name: "a volume in another zone", introduce: func(d *deployment) { d.pods[2].zoneOfVolume = "zone-0" }},
	{check: "ISO-04", name: "hostNetwork is admitted", introduce: func(d *deployment) {
		d.admits = func(p *corev1.Pod) bool { return p.Spec.HostNetwork || restricted(p) }
	}},
	{check: "ISO-05", name: "any pod reaches the cluster port", introduce: func(d *deployment) { d.connects["default 192.0.2.12:8201"] = true }},
	{check: "ISO-06", name: "Vault reaches other pods", introduce: func(d *deployment) { d.connects["vault "+testPodIP+":8080"] = true }},
	{check: "ISO-06", name: "Vault cannot reach a peer", introduce: func(d *deployment) {
		d.replace("    - to: [{podSelector: {matchLabels: {app: vault}}}]\n", "")
		d.add(`{apiVersion: cilium.io/v2, kind: CiliumNetworkPolicy, metadata: {name: unrelated, namespace: default}}`)
		d.connects["vault 192.0.2.12:8201"] = false
	}},
	{check: "ISO-07", name: "Vault can read a Secret", introduce: func(d *deployment) {
		d.add(`{apiVersion: v1, kind: Secret, metadata: {name: database}}`)
		d.permissions["get secrets database"] = true
	}},
	{check: "ISO-07", name: "service registration has no token", introduce: func(d *deployment) {
		d.replace("kind: ServiceAccount\n", "kind: ServiceAccount\nautomountServiceAccountToken: false\n")
	}},
	{check: "ISO-08", name: "core dumps", introduce: func(d *deployment) {
		d.pods[2].output["core_pattern"] = strings.Replace(d.pods[2].output["core_pattern"], "0 0", "unlimited unlimited", 1)
	}},
	{check: "ISO-09", name: "the budget allows two evictions", introduce: func(d *deployment) { d.replace("maxUnavailable: 1", "maxUnavailable: 2") }},
	{check: "ISO-10", name: "Vault sees the sidecar", introduce: func(d *deployment) { d.pods[2].output["${dir#/proc/}"] += "7 bootstrap\n" }},
	{check: "ISO-11", name: "a Secret has a root token", introduce: func(d *deployment) {
		d.replaceData("auth/token/lookup-self", "provisioner", "root")
		d.add(fmt.Sprintf(`{apiVersion: v1, kind: Secret, metadata: {name: init}, data: {token: %s}}`, encode([]byte(adminToken))))
	}},
	{check: "ISO-11", name: "a ConfigMap elsewhere has an unseal key", sidecar: true, introduce: func(d *deployment) {
		d.add(fmt.Sprintf(`{apiVersion: v1, kind: ConfigMap, metadata: {name: notes, namespace: default}, data: {text: %s}}`, d.keyStore["vault-unseal-share-0"][0].payload))
	}},
	{check: "ISO-12", name: "any service account gets sudo", introduce: func(d *deployment) {
		d.replaceData(authRole, `["web"],"bound_service_account_namespaces":["vault"]`, `["*"],"bound_service_account_namespaces":["*"]`)
	}},
	{check: "ISO-13", name: "a ConfigMap has the seal's credentials", introduce: func(d *deployment) {
		d.replace(`seal "awskms" {}`, `seal "awskms" { secret_key = "hunter2" }`)
	}},

	{check: "OPS-03", name: "another principal read a key", introduce: func(d *deployment) { d.accessLog = append(d.accessLog, keyRead("default/default")) }},
	{check: "OPS-05", name: "the raw endpoint is enabled", introduce: func(d *deployment) { d.replaceData(sanitized, `endpoint":false`, `endpoint":true`) }},
	{check: "OPS-06", name: "clock skew", polls: true, introduce: func(d *deployment) { d.pods[2].clockOffset = 5 * time.Second }},
	{check: "OPS-08", name: "another pod logs a key that the run does not have", scans: true, introduce: func(d *deployment) {
		d.logs["web/web"] = "Unseal Key 1: KvipEEs/ZO1kDYx+KY0tSA8Do2EMvCszR0Mh7FkCSkhZ"
	}},
	{check: "OPS-08", name: "debug logging", scans: true, introduce: func(d *deployment) { d.replaceData(sanitized, "info", "debug") }},
	{check: "OPS-08", name: "another pod logs a token", scans: true, introduce: func(d *deployment) { d.logs["web/web"] = "token " + adminToken }},
	{check: "OPS-09", name: "two versions", introduce: func(d *deployment) {
		d.pods[2].public["sys/health"] = `{"initialized":true,"standby":true,"version":"2.0.3","enterprise":false}`
	}},
	{check: "OPS-10", name: "an unhealthy server", polls: true, introduce: func(d *deployment) {
		d.replaceData(autopilot, `"vault-2":{"healthy":true`, `"vault-2":{"healthy":false`)
	}},
	{check: "OPS-11", name: "a cluster address does not resolve", introduce: func(d *deployment) { d.replaceData(raftServers, "vault-2.vault-internal", "vault-2.vault") }},
	{check: "OPS-11", name: "an API address is not in the certificate", tls: true, introduce: func(d *deployment) {
		d.replaceData("sys/ha-status", "vault-2.vault-internal", "other.example.com")
	}},
	{check: "OPS-11", name: "the next cluster address is an IP address", introduce: func(d *deployment) {
		d.replace("            - {name: VAULT_CLUSTER_ADDR", "            - {name: UNUSED")
		d.replace("disable_mlock", "cluster_addr = \"https://{{ GetPrivateIP }}:8201\"\n    disable_mlock")
	}},
	{check: "OPS-12", name: "the liveness probe kills a sealed pod", introduce: func(d *deployment) { d.replace("readinessProbe", "livenessProbe") }},
	{check: "OPS-12", name: "the liveness probe has a closed port", introduce: func(d *deployment) {
		d.replace("          readinessProbe:", "          livenessProbe: {tcpSocket: {port: 9000}}\n          readinessProbe:")
	}},
	{check: "OPS-13", name: "too many leases", introduce: func(d *deployment) { d.replaceData("sys/metrics", "10", "300000") }},
	{check: "OPS-14", name: "a TTL of 30 days", introduce: func(d *deployment) { d.replaceData(authRole, "3600", "2592000") }},
	{check: "OPS-15", name: "1024 open files", introduce: func(d *deployment) {
		d.pods[2].output["Max open files"] = strings.Replace(d.pods[2].output["Max open files"], "65536", "1024", 1)
	}},
	{check: "OPS-16", name: "Vault cannot review tokens", introduce: func(d *deployment) { d.permissions["create tokenreviews"] = false }},
	{check: "OPS-16", name: "Vault cannot read the namespaces that a role selects", introduce: selectNamespacesByLabel},
	{check: "OPS-17", name: "an address without a scheme", introduce: func(d *deployment) { d.replace(`"https://$(`, `"$(`) }},
	{check: "OPS-18", name: "a syntax error", introduce: func(d *deployment) { d.replace(`seal "awskms" {}`, `seal "awskms" {`) }},
	{check: "OPS-18", name: "the seal changes", introduce: func(d *deployment) { d.replace(`seal "awskms"`, `seal "gcpckms"`) }},
	{check: "OPS-18", name: "the template has a newer image than the pods", introduce: func(d *deployment) {
		for i := range d.pods {
			d.pods[i].edit = func(p *corev1.Pod) { p.Spec.Containers[0].Image = "hashicorp/vault:1.20.4" }
		}
	}},
	{check: "OPS-19", name: "the auto-unseal key is unreachable", introduce: func(d *deployment) {
		for _, p := range d.pods {
			p.public["sys/seal-backend-status"] = `{"healthy":false}`
		}
	}},
	{check: "OPS-19", name: "a mounted Secret is missing", introduce: func(d *deployment) {
		d.replace("        - {name: tls, secret", "        - {name: extra, secret: {secretName: extra}}\n        - {name: tls, secret")
		d.replace("- {name: tls, mountPath", "- {name: extra, mountPath: /extra}\n            - {name: tls, mountPath")
	}},
	{check: "OPS-19", name: "the stored keys do not match", tls: true, sidecar: true, introduce: func(d *deployment) {
		d.pods[0].public["keys"] = `{"result":"invalid","why":"the keys in the key store do not match Vault"}`
	}},
	{check: "OPS-19", name: "the key store has no unseal key", tls: true, sidecar: true, introduce: func(d *deployment) { delete(d.keyStore, "vault-unseal-share-0") }},
	{check: "OPS-20", name: "a disconnected standby", introduce: func(d *deployment) { d.pods[2].disconnected = true }},
	{check: "OPS-21", name: "data outside the volume", introduce: func(d *deployment) { d.replace(`path = "/vault/data"`, `path = "/tmp"`) }},
	{check: "OPS-21", name: "the PVCs are deleted with the StatefulSet", introduce: func(d *deployment) {
		d.replace("  replicas: 3\n", "  replicas: 3\n  persistentVolumeClaimRetentionPolicy: {whenDeleted: Delete}\n")
	}},
	{check: "OPS-22", name: "a certificate expires tomorrow", tls: true, introduce: func(d *deployment) { d.pods[2].listener = listener(d.issue(day)) }},
	{check: "OPS-23", name: "the private key is missing", tls: true, introduce: func(d *deployment) { d.replace("tls.key: ", "other.key: ") }},
	{check: "OPS-23", name: "the ServiceAccount is missing", introduce: func(d *deployment) { d.replace("serviceAccountName: vault", "serviceAccountName: other") }},
	{check: "OPS-24", name: "a pod serves the previous certificate", tls: true, introduce: func(d *deployment) { d.pods[2].listener = listener(d.issue(30 * day)) }},
	{check: "OPS-25", name: "admission rejects the pod", introduce: func(d *deployment) { d.admits = func(*corev1.Pod) bool { return false } }},
	{check: "OPS-25", name: "a quota is exceeded", introduce: func(d *deployment) {
		d.add(`{apiVersion: v1, kind: ResourceQuota, metadata: {name: pods}, status: {hard: {pods: "2"}, used: {pods: "4"}}}`)
	}},
	{check: "OPS-26", name: "retry_join names no Service", introduce: func(d *deployment) { d.replace("//vault-internal:8200", "//vault-0.other:8200") }},
	{check: "OPS-27", name: "a non-voter", introduce: demote},
	{check: "OPS-27", name: "a standby cannot write the audit log", introduce: func(d *deployment) { d.pods[2].output["/proc/mounts"] = "/vault/data\n" }},
	{check: "OPS-39", name: "a stored reviewer token", introduce: func(d *deployment) { d.replaceData(authConfig, "false", "true") }},
	{check: "OPS-28", name: "the CA of another cluster", introduce: func(d *deployment) { authCA(d, d.otherCA) }},
	{check: "OPS-28", name: "Vault cannot read the namespaces that a role selects", introduce: selectNamespacesByLabel},
	{check: "OPS-28", name: "Vault cannot review tokens", introduce: func(d *deployment) { d.permissions["create tokenreviews"] = false }},
	{check: "OPS-28", name: "clients cannot review their own tokens", introduce: func(d *deployment) {
		reviewWithClientTokens(d)
		d.permissions["create tokenreviews"] = false
	}},
	{check: "OPS-29", name: "the injector is down", introduce: func(d *deployment) {
		d.add(`{apiVersion: admissionregistration.k8s.io/v1, kind: MutatingWebhookConfiguration, metadata: {name: injector},
			webhooks: [{name: vault.hashicorp.com, clientConfig: {service: {namespace: vault, name: injector}}}]}`)
		d.add(`{apiVersion: v1, kind: Service, metadata: {name: injector}, spec: {selector: {app: injector}}}`)
	}},
	{check: "OPS-30", name: "a secret is not synced", introduce: func(d *deployment) {
		d.add(`{apiVersion: external-secrets.io/v1, kind: SecretStore, metadata: {name: vault},
			spec: {provider: {vault: {server: "https://` + publicHost + `"}}}, status: {conditions: [{type: Ready, status: "True"}]}}`)
		d.add(fmt.Sprintf(`{apiVersion: external-secrets.io/v1, kind: ExternalSecret, metadata: {name: web},
			spec: {secretStoreRef: {name: vault}}, status: {refreshTime: %q, conditions: [{type: Ready, status: "False"}]}}`, ago(day)))
	}},
	{check: "OPS-31", name: "a probe fails", introduce: func(d *deployment) { d.webStatus = 503 }},
	{check: "OPS-32", name: "the sidecar's token has expired", tls: true, sidecar: true, introduce: func(d *deployment) {
		d.pods[0].public["status"] = `{"tokenTTLSeconds":{"provisioner":-60}}`
	}},
	{check: "OPS-33", name: "the CA of an auth mount has expired", introduce: func(d *deployment) { authCA(d, issue(nil, -day)) }},
	{check: "OPS-34", name: "an OOM kill", introduce: func(d *deployment) {
		d.pods[2].edit = func(p *corev1.Pod) {
			p.Status.ContainerStatuses[0].LastTerminationState.Terminated = &corev1.ContainerStateTerminated{Reason: "OOMKilled", ExitCode: 137, FinishedAt: metav1.Now()}
		}
	}},
	{check: "OPS-35", name: "an irrevocable lease", introduce: func(d *deployment) { d.data["sys/leases/count"] = `{"lease_count":1,"counts":{"database":1}}` }},
	{check: "OPS-36", name: "no backup", introduce: withoutBackup},
	{check: "OPS-36", name: "the last backup failed", introduce: func(d *deployment) {
		d.add(fmt.Sprintf(`{apiVersion: batch/v1, kind: CronJob, metadata: {name: backup}, status: {lastSuccessfulTime: %q},
			spec: {schedule: "@monthly", jobTemplate: {spec: {template: {spec: {containers: [{name: backup, image: hashicorp/vault,
			command: [vault, operator, raft, snapshot, save, /backup], env: [{name: VAULT_ADDR, value: "https://vault-active:8200"}]}]}}}}}}`, ago(day)))
		d.add(fmt.Sprintf(`{apiVersion: batch/v1, kind: Job, metadata: {name: backup-1, ownerReferences: [{kind: CronJob, name: backup}]},
			status: {conditions: [{type: Failed, status: "True", lastTransitionTime: %q}]}}`, ago(time.Hour)))
	}},
	{check: "OPS-37", name: "a mounted script keeps SIGTERM from Vault", introduce: func(d *deployment) {
		d.replace("[vault, server, -config=/vault/config]", "[sh, /vault/config/start.sh]")
		d.replace("  vault.hcl: |", "  start.sh: vault server -config=/vault/config\n  vault.hcl: |")
	}},
	{check: "OPS-38", name: "the only audit device is a socket", introduce: func(d *deployment) { d.replaceData("sys/audit", `"type":"file"`, `"type":"socket"`) }},
	{check: "OPS-38", name: "the transit seal is this Vault", introduce: func(d *deployment) {
		d.replace(`seal "awskms" {}`, `seal "transit" { address = "https://vault-active:8200" }`)
	}},

	{check: "TLS-01", name: "the ingress terminates TLS", introduce: func(d *deployment) {
		d.ingressCertificate = func(string) *tls.Certificate { return d.otherCA }
	}},
	{check: "TLS-02", name: "the controller mounts Vault's key", introduce: func(d *deployment) {
		d.replace("[] # of the controller", "[{name: tls, secret: {secretName: copy}}]")
		d.add(fmt.Sprintf(`{apiVersion: v1, kind: Secret, metadata: {name: copy, namespace: ingress}, data: {%s}}`, keyPair(d.certificate)))
	}},
	{check: "TLS-02", name: "an Ingress for an alias of Vault has a key", introduce: func(d *deployment) {
		d.add(`{apiVersion: v1, kind: Service, metadata: {name: alias, namespace: default}, spec: {type: ExternalName, externalName: vault-active.vault.svc}}`)
		d.add(`{apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {name: alias, namespace: default},
			spec: {tls: [{secretName: key}], defaultBackend: {service: {name: alias}}}}`)
	}},
	{check: "TLS-03", name: "another name reaches Vault", introduce: func(d *deployment) {
		d.ingressCertificate = func(name string) *tls.Certificate {
			if strings.HasSuffix(name, publicHost) {
				return nil
			}
			return d.otherCA
		}
	}},
	{check: "TLS-04", name: "the ingress serves plain HTTP", introduce: func(d *deployment) { d.plainStatus = 200 }},
	{check: "TLS-05", name: "a pod serves plaintext", introduce: func(d *deployment) { d.pods[2].listener = nil }},
	{check: "TLS-05", name: "a second listener serves plaintext", introduce: func(d *deployment) {
		d.replaceData(sanitized, `"listeners":[`, `"listeners":[{"type":"tcp","config":{"address":"127.0.0.1:8100","tls_disable":true}},`)
	}},
	{check: "TLS-06", name: "a pod accepts TLS 1.1", introduce: func(d *deployment) { d.pods[2].listener.MinVersion = tls.VersionTLS11 }},
	{check: "TLS-07", name: "the API address is not in the certificate", introduce: func(d *deployment) {
		d.pods[0].public["sys/leader"] = `{"ha_enabled":true,"is_self":true,"leader_address":"https://192.0.2.10:8200"}`
	}},
	{check: "TLS-07", name: "the public host is not in the certificate", introduce: func(d *deployment) { d.replace(publicHost, "other.example.com") }},
	{check: "TLS-08", name: "a variable disables verification", introduce: func(d *deployment) {
		d.replace("          env:\n", "          envFrom: [{configMapRef: {name: variables}}]\n          env:\n")
		d.add(`{apiVersion: v1, kind: ConfigMap, metadata: {name: variables}, data: {VAULT_SKIP_VERIFY: "true"}}`)
	}},
	{check: "TLS-09", name: "the cluster port serves plaintext", introduce: func(d *deployment) { d.pods[2].clusterListener = nil }},
	{check: "TLS-09", name: "the cluster port accepts any client", introduce: func(d *deployment) { d.pods[2].clusterListener.ClientAuth = tls.NoClientCert }},
	{check: "TLS-11", name: "the metric is wrong", introduce: func(d *deployment) { d.pods[2].public["metrics"] = "vaultproof_certificate_ttl_seconds 1\n" }},
	{check: "TLS-12", name: "an unmaintained controller", introduce: func(d *deployment) { d.replace("traefik:v3", "traefik:v2") }},
}

// exclusions lists the checks that cannot run against the fakes, by reason.
var exclusions = map[string]string{
	"evaluates the restarts of other checks":                    "REH-04 REH-06",
	"runs the sidecar or Vault in test pods":                    "BOOT-02 BOOT-14",
	"needs a real Vault, which generates a root token":          "BOOT-10",
	"needs a real Vault, which writes the audit log":            "OPS-02",
	"opens its own gRPC connections to the key store's IAM API": "BOOT-13",
}

// declaredExclusion returns why the fakes cannot run a check, if that follows from its declaration.
func declaredExclusion(c conformance.Check) string {
	switch {
	case c.Last:
		return "evaluates an entire run"
	case c.Effect() != conformance.EffectNone:
		return "disrupts Vault and observes the recovery"
	case c.Area == "tenancy":
		return "needs a tenant cluster, or Terraform and a Vault it changes"
	}
	return ""
}
