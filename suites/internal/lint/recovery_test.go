package lint

import (
	"slices"
	"testing"
)

func TestPlaceholderForTheKeys(t *testing.T) {
	and := slices.Concat[[]string]
	const each = "for i in 0 1 2; do VAULT_ADDR=https://vault-$i.vault-internal:8200 vault operator unseal $SHARE; done"
	from := func(entry string) []string {
		variable := "env: [{name: SHARE, valueFrom: {secretKeyRef: {name: held, key: " + entry + "}}}]"
		return and(shamirVault, unsealerCronJob("unseal", unsealerContainer(each, variable)))
	}
	secret := func(metadata, fields string) []string {
		return withObjects("{apiVersion: v1, kind: Secret, metadata: {" + metadata + "}, " + fields + "}")
	}
	const held, blank = "name: held", "warning Secret vault/held has no unseal key in "
	runSeverityCases(t, "OPS-19", map[string]severityCase{
		"empty":             {and(from("key1"), secret(held, "stringData: {key1: '', token: ''}")), blank + "key1, so"},
		"a word":            {and(from("unseal-key"), secret(held, "data: {unseal-key: bGF0ZXI=}")), blank + "unseal-key"},
		"any name":          {and(from("ann"), secret(held, "stringData: {ann: CHANGE_ME}")), blank + "ann"},
		"recovery keys":     {secret(held, "stringData: {recovery-keys.json: '{}'}"), blank + "recovery-keys.json"},
		"replaced as whole": {secret("name: unseal-keys, annotations: {helm.sh/hook: pre-upgrade}", "type: Opaque"), "warning is replaced"},

		"patched":        {edits: secret("name: unseal-keys", "type: Opaque")},
		"SOPS":           {edits: and(from("key1"), secret(held, "stringData: {key1: 'ENC[AES256_GCM,data:a]'}"))},
		"a variable":     {edits: and(from("key1"), secret(held, "stringData: {key1: '${KEY}'}"))},
		"created once":   {edits: and(from("key1"), secret(held+", annotations: {kustomize.toolkit.fluxcd.io/ssa: IfNotPresent}", "stringData: {key1: ''}"))},
		"another entry":  {edits: and(from("key1"), secret("name: alerts", "stringData: {key: '', webhook: ''}"))},
		"the seal's key": {edits: secret("name: vault-unseal", "stringData: {key: alias/vault}")},
	})
}

func TestInitializationThatReplacesTheKeys(t *testing.T) {
	const initialize = "[ $HOSTNAME = vault-0 ] && vault operator init -format=json >/tmp/new; "
	const create, warning = "kubectl create secret generic held --from-file=/tmp/new", "warning overwrites the stored keys"
	const apply = create + " --dry-run=client -o yaml | kubectl apply -f -"
	container := func(script string) string { return unsealerContainer(script, "") }
	job := func(metadata string) []string {
		return withObjects("{apiVersion: batch/v1, kind: Job, metadata: {name: setup, " + metadata + "}, spec: {template: {spec: " +
			"{containers: [" + container(initialize+apply) + "]}}}}")
	}
	scheduled := func(script string) []string { return unsealerCronJob("setup", container(script)) }
	runSeverityCases(t, "OPS-19", map[string]severityCase{
		"delete":    {withSidecar("setup", "command: [sh, -c, '"+initialize+"kubectl delete secret held; "+create+"'], "), warning},
		"apply":     {scheduled(initialize + apply), warning},
		"patch":     {scheduled(initialize + `if kubectl get secret held; then kubectl -n vault patch secret held -p "$P"; fi`), warning},
		"API":       {scheduled(initialize + "curl -X PUT -d @/tmp/new $API/namespaces/vault/secrets/held"), warning},
		"bucket":    {scheduled(initialize + "aws s3 cp /tmp/new s3://keys/init.json"), warning},
		"Helm hook": {job("annotations: {helm.sh/hook: 'post-install,post-upgrade'}"), warning},

		"runs once":      {edits: job("")},
		"only creates":   {edits: scheduled(initialize + create)},
		"only reads":     {edits: scheduled("vault operator init -status; " + apply)},
		"looks for keys": {edits: scheduled("if kubectl get secret held; then exit; fi; " + initialize + apply)},
		"tests a value":  {edits: scheduled(`K=$(kubectl get secret held -o name); [ -n "$K" ] && exit; ` + initialize + apply)},
		"external data":  {edits: slices.Concat(withStorage("consul", ""), scheduled(initialize+apply))},
	})
}

func TestSharedClusterAddressWithoutRaft(t *testing.T) {
	and := slices.Concat[[]string]
	at := func(host string) []string {
		return and(withStorage("consul", ""), withObjects(allPods), []string{"$(VAULT_K8S_POD_NAME).vault-internal:8201", host + ":8201"})
	}
	derived := []string{"name: VAULT_CLUSTER_ADDR", "name: UNUSED", "$(VAULT_K8S_POD_NAME).vault-internal:8200", "vault.vault.svc:8200"}
	runSeverityCases(t, "OPS-11", map[string]severityCase{
		"all pods":        {at("vault.vault.svc.cluster.local"), "error leads to any of them"},
		"headless":        {at("vault-internal"), "error leads to any of them"},
		"from api_addr":   {and(at("unused"), derived), "error derives it from api_addr"},
		"a load balancer": {at("vault.example.com"), "warning unless it leads only to the active pod"},
		"the active pod":  {edits: at("vault-active")},
		"Consul's name":   {edits: at("active.vault.service.consul")},
		"each pod's name": {edits: withStorage("consul", "")},
		"each pod's IP":   {edits: and(at("$(IP)"), fieldEnv("IP", "status.podIP"))},
	})
}

func TestIPv6Services(t *testing.T) {
	and := slices.Concat[[]string]
	family := func(families string) []string {
		return []string{"  clusterIP: None\n", "  clusterIP: None\n  ipFamilies: [" + families + "]\n"}
	}
	api := func(host string) []string {
		return append(fieldEnv("POD_IP", "status.podIP"), "$(VAULT_K8S_POD_NAME).vault-internal:8200", host+":8200")
	}
	const bare = "warning api_addr has the pod's IP address without brackets"
	runSeverityCases(t, "OPS-17", map[string]severityCase{
		"no brackets":   {and(family("IPv6"), api("$(POD_IP)")), bare},
		"in a script":   {and(family("IPv6, IPv4"), withShell("export VAULT_API_ADDR=https://${POD_IP}:8200; exec "+startVault)), bare},
		"IPv4 listener": {append(family("IPv6"), "[::]:8200", "0.0.0.0:8200"), "warning accepts only IPv4"},
		"brackets":      {edits: and(family("IPv6"), api("[$(POD_IP)]"))},
		"IPv4 first":    {edits: and(family("IPv4, IPv6"), api("$(POD_IP)"))},
		"no family":     {edits: api("$(POD_IP)")},
	})
}

func inRetryJoin(setting string) []string {
	return []string{"retry_join {", "retry_join {\n        " + setting}
}

func TestPathsAndPEMText(t *testing.T) {
	expectFindings(t, map[string]expectation{
		"CA path":        {inRetryJoin(`leader_ca_cert = "/vault/tls/ca.crt"`), "error OPS-26 leader_ca_cert must be PEM text"},
		"key path":       {inRetryJoin(`leader_client_key = "/vault/tls/CLIENT.key"`), "error OPS-26 use leader_client_key_file"},
		"base64":         {inRetryJoin(`leader_ca_cert = "LS0tLS1CRUdJTiBDRVJU"`), "error OPS-26 must be PEM text"},
		"text for path":  {inRetryJoin(`leader_ca_cert_file = "-----BEGIN CERTIFICATE-----"`), "error OPS-23 must be the path of a file"},
		"text":           {edits: inRetryJoin(`leader_ca_cert = "-----BEGIN CERTIFICATE-----"`)},
		"a placeholder":  {edits: inRetryJoin(`leader_ca_cert = "__CA__"`)},
		"also as a file": {edits: inRetryJoin(`leader_ca_cert = "ca", leader_ca_cert_file = "/vault/tls/ca.crt"`)},
	})
}

func TestRaftAsLock(t *testing.T) {
	lock := []string{`storage "raft" {`, "storage \"s3\" { bucket = \"a\" }\n    ha_storage \"raft\" {"}
	expectFindings(t, map[string]expectation{
		"on a PVC":       {lock, "warning OPS-18 after Raft's volumes are lost"},
		"on an emptyDir": {slices.Concat(lock, dataOn("emptyDir: {}")), "warning OPS-18 after the pods restart"},
	})
}

func TestReloadInterval(t *testing.T) {
	interval := slices.Concat(addListener(`tls_reload_interval = "1m"`), withCertificate("'*.vault-internal'"))
	current := slices.Concat(interval, withImage("hashicorp/vault:2.2.2"))
	runSeverityCases(t, "OPS-18", map[string]severityCase{"2.0": {interval, "warning before version 2.2"}, "2.2": {edits: current}})
	runSeverityCases(t, "OPS-24", map[string]severityCase{"2.0": {interval, "warning set tls_reload_interval"}, "2.2": {edits: current}})
}

func TestSettingsThatVault22Changes(t *testing.T) {
	stanza := func(text string) []string { return []string{`storage "raft" {`, text + "\n    storage \"raft\" {"} }
	current, cloud := withImage("hashicorp/vault:2.2.2"), stanza(`cloud { resource_id = "a" }`)
	runSeverityCases(t, "OPS-18", map[string]severityCase{
		"cloud on 2.0": {edits: cloud},
		"cloud on 2.2": {slices.Concat(cloud, current), "warning from version 2.2 on"},
		"ui_settings":  {edits: slices.Concat(stanza("ui_settings {}"), current)},
	})
}

func TestDeployedReleaseWithARemovedAPI(t *testing.T) {
	for _, object := range []struct{ version, kind string }{
		{"rbac.authorization.k8s.io/v1beta1", "ClusterRole"}, {"policy/v1beta1", "PodSecurityPolicy"},
	} {
		base := edited(t, withObjects("{apiVersion: "+object.version+", kind: "+object.kind+", metadata: {name: vault}}")...)
		wantMessage(t, run(t, validManifests, Options{Base: parse(t, base)}), Warning, "next-start", object.version)
		wantMessage(t, run(t, base, Options{}), Warning, inputID, "no longer serves")
	}
}

func TestEncryptedSecretIsNotCalledAbsent(t *testing.T) {
	const secret = "{apiVersion: v1, kind: Secret, metadata: {name: vault-tls}, data: {tls.crt: 'ENC[AES256_GCM,data:a]'}}"
	wantNote(t, run(t, edited(t, withObjects(secret)...), Options{}), "Secret vault/vault-tls, whose values in the manifests are encrypted")
}
