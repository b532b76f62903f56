package lint

import (
	"slices"
	"strconv"
	"strings"
	"testing"
)

const (
	antiAffinity = `      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: vault}}}
`
	byHostname   = "{topologyKey: kubernetes.io/hostname,"
	zoneSpread   = "        - {maxSkew: 1, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: DoNotSchedule, labelSelector: {matchLabels: {app: vault}}}\n"
	poolSelector = "      nodeSelector: {dedicated: vault}\n"
	poolTaint    = "      tolerations: [{key: dedicated, value: vault, effect: NoSchedule}]\n"
	activePorts  = "\"true\"}\n  ports: [{name: https, port: 8200}]"
	dnsAndHTTPS  = "    - ports: [{port: 53, protocol: UDP}, {port: 443}]\n"
	apiServer    = "    - to: [{ipBlock: {cidr: 192.0.2.2/32}}]\n      ports: [{port: 6443}]\n"
	vaultCommand = "command: [vault, server, -config=/vault/config]"
	startVault   = "vault server -config=/vault/config"
)

func withProbe(text string) []string { return []string{probe, "          " + text + "\n" + probe} }
func withPodField(text string) []string {
	return []string{podSpec, podSpec + "      " + text + "\n"}
}

func withActivePorts(ports string) []string {
	return []string{activePorts, "\"true\"}\n  ports: " + ports}
}

func withSidecar(name, fields string) []string {
	return []string{"      volumes:\n", "        - {name: " + name + ", image: example/app, " + fields + "securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}}\n      volumes:\n"}
}

func withShell(script string) []string {
	return []string{vaultCommand, "command: [sh, -ec, " + strconv.Quote(script) + "]"}
}

func withObjects(objects ...string) (edits []string) {
	for _, o := range objects {
		edits = append(edits, "", o)
	}
	return edits
}

func sidecarIngress(container string) []string {
	return slices.Concat(withSidecar(container, "ports: [{name: web, containerPort: 9000}], "), withObjects(
		"{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {selector: {app: vault}, ports: [{port: 80, targetPort: web}]}}",
		"{apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {name: web, annotations: {"+reencrypted+"}}, spec: {rules: [{host: web.example.com, http: {paths: [{backend: {service: {name: web, port: {number: 80}}}}]}}]}}"))
}

func initJob(container string) []string {
	return withObjects("{apiVersion: batch/v1, kind: Job, metadata: {name: setup}, spec: {template: {spec: {volumes: [{name: s, configMap: {name: scripts}}], containers: [{name: run, image: hashicorp/vault, " + container + "}]}}}}")
}

func syncedTLS(server string) []string {
	return withObjects(
		"{apiVersion: external-secrets.io/v1, kind: SecretStore, metadata: {name: store}, spec: {provider: {vault: {caBundle: YQ==, server: '"+server+"'}}}}",
		"{apiVersion: external-secrets.io/v1, kind: ExternalSecret, metadata: {name: tls}, spec: {secretStoreRef: {name: store}, target: {name: vault-tls}}}")
}

// workloadCase is a change of the valid manifests, with the check and a part of the message of its only finding.
type workloadCase struct {
	edits       []string
	check, text string
}

func runWorkloadCases(t *testing.T, cases map[string]workloadCase) {
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			findings := run(t, edited(t, c.edits...), Options{}).Findings
			if c.check == "" && len(findings) > 0 || c.check != "" && (len(findings) != 1 || findings[0].Check != c.check || !strings.Contains(findings[0].Message, c.text)) {
				t.Errorf("want only %q with %q, got:%s", c.check, c.text, describe(findings))
			}
		})
	}
}

func TestScheduling(t *testing.T) {
	spread := func(fields string) []string {
		return []string{antiAffinity, "", zoneSpread, zoneSpread + strings.Replace(zoneSpread, "topology.kubernetes.io/zone", "kubernetes.io/hostname"+fields, 1)}
	}
	byClass := []string{poolSelector, "", poolTaint, "      runtimeClassName: vault\n"}
	class := "{apiVersion: node.k8s.io/v1, kind: RuntimeClass, metadata: {name: vault}, handler: runc"
	nodeAffinity := func(terms string) []string {
		return []string{poolSelector, "", "      affinity:\n", "      affinity:\n        nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [" + terms + "]}}\n"}
	}
	const poolA = "{matchExpressions: [{key: pool, operator: In, values: [a]}]}"
	runWorkloadCases(t, map[string]workloadCase{
		"spread by node":         {edits: spread(", minDomains: 3")},
		"spread without domains": {spread(""), "ISO-02", "no required podAntiAffinity"},
		"too few domains":        {spread(", minDomains: 2"), "ISO-02", "no required podAntiAffinity"},
		"anti-affinity by zone":  {edits: []string{"      topologySpreadConstraints:\n" + zoneSpread, "", "kubernetes.io/hostname", "topology.kubernetes.io/zone"}},
		"zone of the provider":   {edits: []string{"topology.kubernetes.io/zone", "topology.gke.io/zone"}},
		"own namespace":          {edits: []string{byHostname, byHostname + " namespaces: [vault],"}},
		"all namespaces":         {edits: []string{byHostname, byHostname + " namespaces: [web], namespaceSelector: {},"}},
		"other namespace":        {[]string{byHostname, byHostname + " namespaces: [web],"}, "ISO-02", "other namespaces"},
		"other selected":         {[]string{byHostname, byHostname + " namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: web}},"}, "ISO-02", "other namespaces"},
		"per-pod label":          {[]string{byHostname, byHostname + " matchLabelKeys: [statefulset.kubernetes.io/pod-name],"}, "ISO-02", "matchLabelKeys"},
		"misspelled key":         {[]string{"kubernetes.io/hostname", "kubernetes.io/host"}, "ISO-02", "not a label"},
		"one node":               {[]string{"{dedicated: vault}", "{dedicated: vault, kubernetes.io/hostname: a}"}, "ISO-02", "Pending"},
		"nodeName":               {withPodField("nodeName: a"), "ISO-02", "bypasses the scheduler"},
		"one zone":               {[]string{"{dedicated: vault}", "{dedicated: vault, topology.kubernetes.io/zone: a}"}, "ISO-03", "only the zone a"},
		"RuntimeClass":           {edits: append(byClass, "", class+", scheduling: {nodeSelector: {pool: a}, tolerations: [{key: pool, operator: Exists}]}}")},
		"RuntimeClass elsewhere": {edits: byClass},
		"plain RuntimeClass":     {append(byClass, "", class+"}"), "ISO-01", "no node label"},
		"namespace selects":      {edits: []string{poolSelector, "", "restricted}\n", "restricted}\n  annotations: {openshift.io/node-selector: pool=a}\n"}},
		"label exists":           {edits: nodeAffinity("{matchExpressions: [{key: dedicated, operator: Exists}]}")},
		"two pools":              {edits: nodeAffinity(poolA + ", " + strings.Replace(poolA, "[a]", "[b]", 1))},
		"pool or any node":       {nodeAffinity(poolA + ", {matchExpressions: [{key: spot, operator: DoesNotExist}]}"), "ISO-01", "no node label"},
		"any Linux node":         {[]string{"{dedicated: vault}", "{kubernetes.io/os: linux}"}, "ISO-01", "does not identify"},
	})
}

func TestProbeAddresses(t *testing.T) {
	const alive = "livenessProbe: {initialDelaySeconds: 300, httpGet: {path: /v1/sys/seal-status, "
	runWorkloadCases(t, map[string]workloadCase{
		"API port":         {edits: withProbe("livenessProbe: {initialDelaySeconds: 300, tcpSocket: {port: 8200}}")},
		"closed port":      {withProbe("livenessProbe: {tcpSocket: {port: 9000}}"), "OPS-12", "port 9000"},
		"cluster port":     {withProbe("startupProbe: {tcpSocket: {port: 8201}}"), "OPS-12", "port 8201"},
		"port of sidecar":  {edits: append(withProbe("livenessProbe: {tcpSocket: {port: 9000}}"), withSidecar("health", "args: ['--listen=:9000'], ")...)},
		"maybe of sidecar": {append(withProbe("livenessProbe: {tcpSocket: {port: 9000}}"), withSidecar("health", "")...), "OPS-12", "unless a sidecar"},
		"undeclared name":  {withProbe(alive + "port: api, scheme: HTTPS}}"), "OPS-12", `port "api"`},
		"HTTP for TLS":     {withProbe(alive + "port: 8200}}"), "OPS-12", "uses TLS"},
		"CLI, other port":  {addEnv("{name: VAULT_ADDR, value: 'https://127.0.0.1:8300'}"), "OPS-12", "no pod becomes Ready"},
		"CLI with TLS":     {edits: addEnv("{name: VAULT_ADDR, value: 'https://127.0.0.1:8200'}")},
	})
}

func TestServicePorts(t *testing.T) {
	allPods := "{apiVersion: v1, kind: Service, metadata: {name: vault}, spec: {selector: {app: vault}, ports: [{port: 8200}]}}"
	runWorkloadCases(t, map[string]workloadCase{
		"declared name":    {edits: append(withActivePorts("[{port: 8200, targetPort: api}]"), firstEnv, "          ports: [{name: api, containerPort: 8200}]\n"+firstEnv)},
		"undeclared name":  {withActivePorts("[{name: a, port: 8200, targetPort: api}, {name: b, port: 8201}]"), "ACT-03", `targetPort "api"`},
		"closed port":      {withActivePorts("[{port: 8200, targetPort: 8300}]"), "ACT-03", "targetPort 8300"},
		"cluster port":     {withActivePorts("[{port: 8200, targetPort: 8201}]"), "ACT-03", "targetPort 8201"},
		"UDP":              {withActivePorts("[{port: 8200, protocol: UDP}]"), "ACT-03", "UDP"},
		"Ingress port":     {[]string{"{number: 8200}", "{number: 443}"}, "ACT-03", "port 443"},
		"wrong selector":   {[]string{"{app: vault, vault-active", "{app: web, vault-active", "", allPods}, "ACT-03", "app=web"},
		"other Deployment": {withObjects(allPods, "{apiVersion: apps/v1, kind: Deployment, metadata: {name: ui}, spec: {template: {metadata: {labels: {app: vault}}, spec: {containers: [{name: ui}]}}}}"), "ACT-03", "Deployment ui"},
		"sidecar Ingress":  {edits: sidecarIngress("exporter")},
		"proxy Ingress":    {sidecarIngress("envoy"), "TLS-01", "Ingress vault/web"},
		"sidecar port of Vault's Service": {edits: slices.Concat(withSidecar("exporter", "ports: [{containerPort: 9000}], "), withActivePorts("[{name: https, port: 8200}, {name: metrics, port: 9000}]"), withObjects(
			"{apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {name: web}, spec: {defaultBackend: {service: {name: vault-active, port: {name: metrics}}}}}"))},
	})
}

func TestRegistrationPermissions(t *testing.T) {
	runWorkloadCases(t, map[string]workloadCase{
		"no patch":             {[]string{"[get, patch]", "[get, update]"}, "ISO-07", "to patch pod vault-0, vault-1, vault-2"},
		"a pod is missing":     {[]string{"vault-1, vault-2]", "vault-1]"}, "ISO-07", "get or patch pod vault-2,"},
		"misspelled subject":   {[]string{"ServiceAccount, name: vault}", "ServiceAccount, name: valut}"}, "ISO-07", "get or patch"},
		"misspelled role":      {[]string{"Role, name: vault-labels", "Role, name: labels"}, "ISO-07", "get or patch"},
		"shared role":          {edits: []string{"kind: Role, name: vault-labels", "kind: ClusterRole, name: shared"}},
		"role of another":      {edits: []string{"ServiceAccount, name: vault}", "ServiceAccount, name: job}", "", "{apiVersion: v1, kind: ServiceAccount, metadata: {name: job}}"}},
		"no token in the pod":  {withPodField("automountServiceAccountToken: false"), "ISO-07", "the pod template has automount"},
		"no token for account": {[]string{"kind: ServiceAccount\n", "kind: ServiceAccount\nautomountServiceAccountToken: false\n"}, "ISO-07", "ServiceAccount vault has automount"},
	})
}

func TestRequiredEgress(t *testing.T) {
	const https = "    - ports: [{port: 443}]\n"
	dnsIn := func(peer, port string) []string {
		return []string{dnsAndHTTPS, https + "    - {to: [" + peer + "], ports: [" + port + "]}\n"}
	}
	const udp53, named = "{port: 53, protocol: UDP}", "{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: "
	runWorkloadCases(t, map[string]workloadCase{
		"no DNS":             {[]string{dnsAndHTTPS, https}, "ISO-06", "DNS"},
		"DNS over TCP":       {dnsIn(named+"kube-system}}}", "{port: 53}"), "ISO-06", "DNS"},
		"DNS in own":         {dnsIn("{podSelector: {matchLabels: {k8s-app: kube-dns}}}", udp53), "ISO-06", "DNS"},
		"DNS in another":     {dnsIn(named+"web}}}", udp53), "ISO-06", "DNS"},
		"DNS in kube-system": {edits: dnsIn(named+"kube-system}}}", udp53)},
		"DNS of OpenShift":   {edits: dnsIn(named+"openshift-dns}}}", "{port: 5353, protocol: UDP}")},
		"node-local DNS":     {edits: dnsIn("{ipBlock: {cidr: 192.0.2.53/32}}", udp53)},
		"no KMS":             {[]string{", {port: 443}", ""}, "ISO-06", "KMS"},
		"no API server":      {[]string{", {port: 443}", "", apiServer, "", seal, `seal "awskms" { endpoint = "https://kms:8443" }`}, "ISO-06", "API server"},
		"no transit Vault":   {append(transitToken, ", {port: 443}", "", seal, `seal "transit" { address = "https://unsealer.example.com:8200", key_name = "k", mount_path = "transit" }`), "ISO-06", "TCP port 8200"},
		"no join":            {[]string{"    - to: [{podSelector: {matchLabels: {app: vault}}}]\n", "    - {to: [{podSelector: {matchLabels: {app: vault}}}], ports: [{port: 8201}]}\n"}, "ISO-06", "cannot join"},
		"peers by namespace": {edits: []string{"to: [{podSelector: {matchLabels: {app: vault}}}]", "to: [" + named + "vault}}}]"}},
	})
}

func TestPrintedKeys(t *testing.T) {
	script := func(text string) []string {
		return append(initJob("command: [sh, /s/init.sh], volumeMounts: [{name: s, mountPath: /s}]"), "", "{apiVersion: v1, kind: ConfigMap, metadata: {name: scripts}, data: {init.sh: '"+text+"'}}")
	}
	runWorkloadCases(t, map[string]workloadCase{
		"command":        {initJob("command: [vault, operator, init]"), "ISO-11", "Job vault/setup"},
		"arguments":      {initJob("args: [operator, init]"), "ISO-11", "Job vault/setup"},
		"status":         {edits: initJob("command: [vault, operator, init, -status]")},
		"mounted script": {script("vault operator init | tee /tmp/keys"), "ISO-11", "Job vault/setup"},
		"quiet script":   {edits: script("vault operator init >/tmp/keys")},
	})
}

func TestGracefulStop(t *testing.T) {
	hook := func(handler string) []string { return withProbe("lifecycle: {preStop: " + handler + "}") }
	mounted := func(text string) []string {
		return []string{vaultCommand, "command: [/vault/config/start.sh]", "configMap: {name: vault-config", "configMap: {defaultMode: 0555, name: vault-config",
			"\ndata:\n", "\ndata:\n  start.sh: " + strconv.Quote("#!/bin/sh\n"+text) + "\n"}
	}
	const child = startVault + "; echo stopped"
	runWorkloadCases(t, map[string]workloadCase{
		"child of the shell":   {withShell(child), "OPS-37", "SIGTERM does not reach Vault"},
		"hook that only waits": {append(withShell(child), hook("{exec: {command: [sleep, '5']}}")...), "OPS-37", "exec"},
		"hook that signals":    {edits: append(withShell(child), hook("{exec: {command: [sh, -c, 'sleep 5 && kill $(pidof vault)']}}")...)},
		"script with exec":     {edits: mounted("exec " + startVault)},
		"script without exec":  {mounted(startVault), "OPS-37", "child process"},
		"no grace period":      {withPodField("terminationGracePeriodSeconds: 0"), "OPS-37", "is 0"},
		"long hook":            {hook("{exec: {command: [sh, -c, 'sleep 30 && kill $(pidof vault)']}}"), "OPS-37", "sleeps for 30s"},
		"long sleep action":    {hook("{sleep: {seconds: 30}}"), "OPS-37", "sleeps for 30s"},
		"hook with SIGKILL":    {hook("{exec: {command: [sh, -c, 'kill -9 $(pidof vault)']}}"), "OPS-37", "SIGKILL"},
		"stop signal":          {withProbe("lifecycle: {stopSignal: SIGHUP}"), "OPS-37", "SIGHUP"},
	})
}

func TestCycles(t *testing.T) {
	const own = "https://vault-active.vault.svc:8200"
	issued := func(server string) []string {
		return slices.Concat(withPostStart("while sleep 60; do kill -HUP 1; done &"), withObjects(
			"{apiVersion: cert-manager.io/v1, kind: ClusterIssuer, metadata: {name: pki}, spec: {vault: {server: '"+server+"'}}}",
			"{apiVersion: cert-manager.io/v1, kind: Certificate, metadata: {name: tls}, spec: {secretName: vault-tls, ipAddresses: [127.0.0.1], dnsNames: [vault-internal, '*.vault-internal', vault.example.com, vault-active.vault.svc], issuerRef: {kind: ClusterIssuer, name: pki}}}"))
	}
	runWorkloadCases(t, map[string]workloadCase{
		"External Secrets":  {syncedTLS(own), "OPS-38", "ExternalSecret vault/tls, through SecretStore vault/store, gets Secret vault-tls"},
		"from another":      {edits: syncedTLS("https://vault.other.svc:8200")},
		"cert-manager":      {issued("https://vault.example.com"), "OPS-38", "ClusterIssuer pki"},
		"issued by another": {edits: issued("https://pki.example.com")},
		"Secrets Operator": {withObjects(
			"{apiVersion: secrets.hashicorp.com/v1beta1, kind: VaultConnection, metadata: {name: default}, spec: {caCertSecretRef: ca, address: '"+own+"'}}",
			"{apiVersion: secrets.hashicorp.com/v1beta1, kind: VaultAuth, metadata: {name: default}}",
			"{apiVersion: secrets.hashicorp.com/v1beta1, kind: VaultPKISecret, metadata: {name: tls}, spec: {destination: {name: vault-tls}}}"), "OPS-38", "VaultPKISecret vault/tls"},
		"CSI driver": {[]string{"      volumes:\n", "      volumes:\n        - {name: kms, csi: {driver: secrets-store.csi.k8s.io, volumeAttributes: {secretProviderClass: kms}}}\n",
			"", "{apiVersion: secrets-store.csi.x-k8s.io/v1, kind: SecretProviderClass, metadata: {name: kms}, spec: {provider: vault, parameters: {vaultCACertPath: /ca.crt, vaultAddress: '" + own + "'}}}"}, "OPS-38", "volume kms"},
		"agent": {[]string{"      labels: {app: vault}\n", "      labels: {app: vault}\n      annotations: {vault.hashicorp.com/agent-inject: 'true'}\n"}, "OPS-38", "agent-inject"},
	})
}
