package lint

import (
	"slices"
	"strings"
	"testing"
)

const (
	raftStorage = `storage "raft" {`
	raftPath    = `path = "/vault/data"`
	joinLeader  = `leader_api_addr = "https://vault-internal:8200"`
	peerAddress = "https://$(VAULT_K8S_POD_NAME).vault-internal:8201"
	dataMount   = "{name: data, mountPath: /vault/data}"
	podVolumes  = "      volumes:\n"
	restricted  = "securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}"
	// canary is a credential with the capitals and symbols that a placeholder has too.
	canary = "wJalrXUTNFEMI/K7%canary"
)

func withSeal(stanza string) []string { return []string{seal, stanza} }

var transitToken = addEnv("{name: VAULT_TOKEN, valueFrom: {secretKeyRef: {name: transit, key: token}}}")

func withTransit(settings string) []string {
	return slices.Concat(transitToken, withSeal(`seal "transit" { `+settings+" }"), []string{"{port: 443}", "{port: 443}, {port: 8200}, {port: 80}"})
}

// withStorage replaces Raft. Vault ignores its remaining settings.
func withStorage(kind, settings string) []string {
	return []string{raftStorage, `storage "` + kind + `" {` + "\n      " + settings}
}

func clusterAddrInFile(address string) []string {
	return append(addSetting(`cluster_addr = "`+address+`"`), "name: VAULT_CLUSTER_ADDR", "name: UNUSED")
}

// dataOn moves the data to a volume of the pod.
func dataOn(source string) []string {
	return []string{dataMount, "{name: other, mountPath: /vault/data}", podVolumes, podVolumes + "        - {name: other, " + source + "}\n"}
}

func initScript(volume, script string) []string {
	return []string{containers, "      initContainers:\n        - name: prepare\n          image: busybox\n          " + restricted +
		"\n          volumeMounts: [{name: " + volume + ", mountPath: /out}]\n          command:\n            - sh\n            - -ec\n            - |\n              " +
		strings.ReplaceAll(script, "\n", "\n              ") + "\n" + containers}
}

// scripted makes an init container write the configuration, and the end of the script continue it.
func scripted(rest string) []string {
	const start = `cat >/out/vault.hcl <<END
disable_mlock = true
cluster_name = "$HOSTNAME"
listener "tcp" { address = "[::]:8200", tls_cert_file = "/vault/tls/tls.crt", tls_key_file = "/vault/tls/tls.key" }
service_registration "kubernetes" {}
`
	return append(initScript("config", start+rest), "{name: config, configMap: {name: vault-config}}", "{name: config, emptyDir: {}}")
}

// withCertificate adds a Certificate for names, and for the address in retry_join.
func withCertificate(names string) []string {
	return []string{"", "{apiVersion: cert-manager.io/v1, kind: Certificate, metadata: {name: server}, spec: {secretName: vault-tls, commonName: vault.example.com, ipAddresses: [127.0.0.1], dnsNames: [vault-internal, " + names + "]}}"}
}

func fieldEnv(name, field string) []string {
	return addEnv("{name: " + name + ", valueFrom: {fieldRef: {fieldPath: " + field + "}}}")
}

func retention(policy string) []string {
	return []string{"  replicas: 3\n", "  replicas: 3\n  persistentVolumeClaimRetentionPolicy: {" + policy + "}\n"}
}

// configFindings returns the findings of the checks that evaluate Vault's configuration.
func configFindings(result *Result) []Finding {
	return slices.DeleteFunc(slices.Clone(result.Findings), func(f Finding) bool {
		return !slices.Contains([]string{"ACT-01", "BOOT-01", "ISO-13", "OPS-11", "OPS-18", "OPS-21", "OPS-26", "TLS-05"}, f.Check)
	})
}

func TestConfigurationDefects(t *testing.T) {
	const persistent = "storage \"raft\" { path = \"/vault/data\" }\n"
	and := slices.Concat[[]string]
	for name, c := range map[string]struct {
		edits []string
		// check has the only error, which contains want and is at a line that contains at.
		check, want, at string
	}{
		"three pods on files":       {withStorage("file", ""), "BOOT-01", "each pod is a separate Vault", `storage "file"`},
		"PostgreSQL without a lock": {withStorage("postgresql", `connection_url = "postgres://db/vault"`), "BOOT-01", "without ha_enabled", `storage "postgresql"`},
		"a variable disables HA":    {and(withStorage("dynamodb", "ha_enabled = true"), addEnv(`{name: DYNAMODB_HA_ENABLED, value: "false"}`)), "BOOT-01", "without ha_enabled", "dynamodb"},

		"PVCs deleted with the set": {retention("whenDeleted: Delete"), "OPS-21", "deleting the StatefulSet", "whenDeleted"},
		"PVCs deleted by scaling":   {retention("whenScaled: Delete"), "OPS-21", "scaling to zero", "whenScaled"},
		"data on the node":          {dataOn("hostPath: {path: /srv/vault}"), "OPS-21", "a pod that moves", ""},
		"one PVC for all pods":      {dataOn("persistentVolumeClaim: {claimName: shared}"), "OPS-21", "only one pod starts", ""},
		"a script wipes the data":   {initScript("data", "chown 100 /out && rm -rf /out/*"), "OPS-21", "container prepare deletes /out/*", ""},
		"a hook wipes the data":     {[]string{probe, "          lifecycle: {preStop: {exec: {command: [rm, /vault/data/vault.db]}}}\n" + probe}, "OPS-21", "deletes /vault/data/vault.db", ""},
		"a directory for each UID":  {and(fieldEnv("UID", "metadata.uid"), []string{"mountPath: /vault/data}", `mountPath: /vault/data, subPathExpr: "$(UID)"}`}), "OPS-21", "changes when a pod is recreated", ""},
		"a relative path elsewhere": {[]string{raftPath, `path = "data"`}, "OPS-21", "/data of its container", ""},
		"read-only data":            {[]string{dataMount, "{name: data, mountPath: /vault/data, readOnly: true}"}, "OPS-18", "read-only", `storage "raft"`},

		"KMS credentials":           {withSeal(`seal "awskms" { access_key = "id", secret_key = "` + canary + `" }`), "ISO-13", `secret_key of seal "awskms"`, "secret_key"},
		"a transit token":           {withTransit(`address = "https://kms.example.com", token = "` + canary + `"`), "ISO-13", `token of seal "transit"`, "token"},
		"a password in a URL":       {withStorage("postgresql", "ha_enabled = true\n      connection_url = \"postgres://vault:"+canary+"@db/vault\""), "ISO-13", "connection_url", "connection_url"},
		"a key in auto_join":        {[]string{raftPath, raftPath + "\n      retry_join { auto_join = \"provider=aws secret_access_key=" + canary + "\" }"}, "ISO-13", "auto_join", "auto_join"},
		"a credential in env":       {withVariables("AWS_ACCESS_KEY_ID", "id", "AWS_SECRET_ACCESS_KEY", canary), "ISO-13", "AWS_SECRET_ACCESS_KEY", "AWS_SECRET_ACCESS_KEY"},
		"a credential in a command": {initScript("data", "export VAULT_TOKEN="+canary), "ISO-13", "sets VAULT_TOKEN", ""},
		"a credential in envFrom": {[]string{firstEnv, "          envFrom: [{configMapRef: {name: azure}}]\n" + firstEnv, "", "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: azure}\ndata:\n  AZURE_CLIENT_SECRET: " + canary},
			"ISO-13", "from ConfigMap vault/azure", "AZURE_CLIENT_SECRET"},
		"a private key in a ConfigMap":  {[]string{"  vault.hcl: |", `  account.key: '{"private_key": "-----BEGIN PRIVATE KEY-----\nMIIEvQIBADANBgkqhkiG9canary"}'` + "\n  vault.hcl: |"}, "ISO-13", "has a private key", ""},
		"transit without verification":  {withTransit(`address = "https://kms.example.com", tls_skip_verify = "true"`), "ISO-13", "tls_skip_verify", "tls_skip_verify"},
		"transit without TLS":           {withTransit(`address = "http://kms.example.com"`), "ISO-13", "http://", "transit"},
		"Consul without verification":   {withStorage("consul", "tls_skip_verify = true"), "ISO-13", `storage "consul"`, ""},
		"PostgreSQL without TLS":        {withStorage("postgresql", "ha_enabled = true\n      connection_url = \"postgres://db/vault?sslmode=disable\""), "ISO-13", "sslmode=disable", ""},
		"a certificate from any client": {addListener(`x_forwarded_for_authorized_addrs = ["10.0.0.0/8", "0.0.0.0/0"], x_forwarded_for_client_cert_header = "X-Cert"`), "ISO-13", "another's certificate", "x_forwarded_for"},

		"two seals":             {addSetting(`seal "gcpckms" {}`), "OPS-18", "enables 2 seals", "seal"},
		"a misspelled seal":     {withSeal(`seal "aws-kms" {}`), "OPS-18", `unknown type "aws-kms"`, "aws-kms"},
		"an HSM in Community":   {withSeal(`seal "pkcs11" {}`), "OPS-18", "HSM build", "pkcs11"},
		"a misspelled storage":  {withStorage("postgres", ""), "OPS-18", `unknown type "postgres"`, "postgres"},
		"a seal without a key":  {withSeal(`seal "azurekeyvault" { vault_name = "v" }`), "OPS-18", "has no key_name", "azurekeyvault"},
		"GCS without a bucket":  {withStorage("gcs", "ha_enabled = true"), "OPS-18", "has no bucket", "gcs"},
		"ha_storage without HA": {and(withStorage("s3", `bucket = "b"`), addSetting(`ha_storage "dynamodb" {}`)), "OPS-18", "lacks ha_enabled", "ha_storage"},
		"no pod name":           {[]string{"{name: VAULT_K8S_POD_NAME", "{name: POD", "$(VAULT_K8S_POD_NAME)", "$(POD)", "$(VAULT_K8S_POD_NAME)", "$(POD)"}, "OPS-18", "without pod_name", "service_registration"},
		"no API address":        {[]string{"name: VAULT_API_ADDR", "name: UNUSED"}, "OPS-18", "neither api_addr", ""},
		"mlock":                 {[]string{mlock, "disable_mlock = false"}, "OPS-18", "IPC_LOCK", "disable_mlock"},
		"mlock by default":      {and(withStorage("consul", ""), []string{mlock, ""}), "OPS-18", "defaults to false", ""},
		"mlock by a variable":   {addEnv(`{name: VAULT_DISABLE_MLOCK, value: "false"}`), "OPS-18", "IPC_LOCK", "VAULT_DISABLE_MLOCK"},
		"no clustering":         {addSetting("disable_clustering = true"), "OPS-18", "disable_clustering", ""},
		"a short maximum TTL":   {addSetting(`max_lease_ttl = "24h"`), "OPS-18", "both default to 768h", "max_lease_ttl"},
		"an invalid boolean":    {addSetting(`ui = "yes"`), "OPS-18", "not a valid value for ui", "ui ="},
		"overlapping listeners": {addSetting(`listener "tcp" { address = "127.0.0.1:8200", tls_cert_file = "/vault/tls/tls.crt", tls_key_file = "/vault/tls/tls.key" }`), "OPS-18", "uses the same port", "listener"},
		"client certificates":   {and(addListener("tls_disable_client_certs = true"), addListener("tls_require_and_verify_client_cert = true"), []string{joinLeader, joinLeader + "\n        leader_client_cert_file = \"/vault/tls/tls.crt\""}), "OPS-18", "sets both", ""},
		"only a local listener": {and(withStorage("consul", ""), []string{listener, `address = "127.0.0.1:8200", cluster_address = "[::]:8201"`}), "OPS-18", "only local connections", "listener"},

		"one node ID":                {[]string{raftPath, raftPath + "\n      node_id = \"vault\""}, "OPS-18", `node_id is "vault" for both`, "node_id"},
		"an IP as the node ID":       {fieldEnv("VAULT_RAFT_NODE_ID", "status.podIP"), "OPS-18", "changes when a pod is recreated", "VAULT_RAFT_NODE_ID"},
		"one cluster address":        {clusterAddrInFile("https://vault-0.vault-internal:8201"), "OPS-11", "for both vault-0 and vault-1", "cluster_addr"},
		"one external address":       {[]string{peerAddress, "https://vault.example.com:8201"}, "OPS-11", "for both", "VAULT_CLUSTER_ADDR"},
		"the pod's IP address":       {and(fieldEnv("IP", "status.podIP"), []string{peerAddress, "https://$(IP):8201"}), "OPS-11", "IP address of the pod", "VAULT_CLUSTER_ADDR"},
		"an IP from a template":      {clusterAddrInFile("https://{{ GetPrivateIP }}:8201"), "OPS-11", "IP address of the pod", "cluster_addr"},
		"a misspelled Service":       {[]string{"vault-internal:8201", "vault-peers:8201"}, "OPS-11", "vault-peers does not exist", "VAULT_CLUSTER_ADDR"},
		"loopback without Raft":      {and(withStorage("consul", ""), []string{peerAddress, "https://127.0.0.1:8201"}), "OPS-11", "every pod to itself", "VAULT_CLUSTER_ADDR"},
		"another cluster port":       {addListener(`cluster_address = "[::]:8301"`), "OPS-11", "on port 8201", "listener"},
		"a local cluster port":       {addListener(`cluster_address = "127.0.0.1:8201"`), "OPS-11", "only local connections", ""},
		"a redirect without TLS":     {[]string{`VAULT_API_ADDR, value: "https`, `VAULT_API_ADDR, value: "http`}, "OPS-11", "starts with http://", "VAULT_API_ADDR"},
		"a redirect to another name": {withCertificate("vault-0.vault-internal"), "OPS-11", "does not request the name vault-2.vault-internal", ""},
		"a server name that is not requested": {and(withCertificate(`"*.vault-internal"`), []string{joinLeader, joinLeader + "\n        leader_tls_servername = \"other.example.com\""}),
			"OPS-26", "Certificate server does not request the name other.example.com", ""},
		"another serviceName":                 {[]string{"serviceName: vault-internal", "serviceName: vault"}, "OPS-11", "pods have DNS names only in Service vault,", ""},
		"only non-voters join":                {[]string{raftPath, raftPath + "\n      retry_join_as_non_voter = true"}, "OPS-26", "the only voter", ""},
		"a join without a client certificate": {addListener("tls_require_and_verify_client_cert = true"), "OPS-26", "set leader_client_cert_file", "retry_join"},

		"a script writes a plaintext listener":  {scripted(persistent + "listener \"tcp\" { address = \"0.0.0.0:8300\", tls_disable = true }\nEND"), "TLS-05", "the command of container prepare, file /vault/config/vault.hcl sets tls_disable", ""},
		"a script appends a plaintext listener": {scripted(persistent + "END\necho 'listener \"tcp\" { address = \":8300\", tls_disable = 1 }' >>/out/vault.hcl"), "TLS-05", "tls_disable", ""},
		"a script pipes a plaintext listener":   {scripted(persistent + "END\ncat <<END | envsubst >/out/more.hcl\nlistener \"tcp\" { address = \":8300\", tls_disable = 1 }\nEND"), "TLS-05", "more.hcl", ""},
		"a script writes a credential":          {scripted(persistent + "END\ntee /out/seal.hcl <<END\nseal \"awskms\" { secret_key = \"" + canary + "\" }\nEND"), "ISO-13", "secret_key", ""},
		"a script writes a temporary path":      {scripted("storage \"raft\" { path = \"/tmp\" }\nEND"), "OPS-21", "/tmp is not on a PVC", ""},
	} {
		t.Run(name, func(t *testing.T) {
			text := edited(t, c.edits...)
			result := run(t, text, Options{})
			failures := slices.DeleteFunc(configFindings(result), func(f Finding) bool { return f.Severity != Error })
			if len(failures) != 1 || failures[0].Check != c.check || !strings.Contains(failures[0].Message, c.want) || result.Verdict != Failed {
				t.Fatalf("want one error of %s with %q, got:%s", c.check, c.want, describe(result.Findings))
			}
			wantFinding(t, text, result, c.check, c.at)
			if got := written(t, result.WriteText); strings.Contains(got, "canary") {
				t.Errorf("the output contains a credential:\n%s", got)
			}
		})
	}
}

func TestSoundConfigurations(t *testing.T) {
	const oneLine = `{"disable_mlock": true, "listener": {"tcp": {"address": "[::]:8200", "tls_cert_file": "/vault/tls/tls.crt", "tls_key_file": "/vault/tls/tls.key"}}, ` +
		`"storage": {"raft": {"path": "/vault/data", "performance_multiplier": 1, "retry_join": [{"leader_api_addr": "https://vault-internal:8200"}]}}, "seal": {"awskms": {}}, "service_registration": {"kubernetes": {}}}`
	and := slices.Concat[[]string]
	workingDir := []string{probe, "          workingDir: /vault\n" + probe}
	for name, edits := range map[string][]string{
		"a path in the working directory":  and(workingDir, []string{raftPath, `path = "data"`}),
		"-config in the working directory": and(workingDir, []string{"-config=/vault/config", "-config=config/vault.hcl"}),
		"a path in the root directory":     {raftPath, `path = "./vault/data"`},
		"JSON on one line":                 {"  vault.hcl: |", "  vault.json: '" + oneLine + "'\n  unused: |"},
		"retained PVCs":                    retention("whenDeleted: Retain, whenScaled: Retain"),
		"a pinned hostPath":                and(dataOn("hostPath: {path: /srv/vault}"), []string{"{dedicated: vault}", "{dedicated: vault, kubernetes.io/hostname: a}"}),
		"a directory for each pod":         and(dataOn("persistentVolumeClaim: {claimName: shared}"), []string{"mountPath: /vault/data}", `mountPath: /vault/data, subPathExpr: "$(VAULT_K8S_POD_NAME)"}`}),
		"a script deletes other files":     initScript("data", "rm -rf /out/lost+found /out/tmp/*; rm -f /out/*.lock"),
		"a script deletes on request":      initScript("data", "[ -e /out/reset ] && rm -rf /out/*\nif [ -n \"$RESET\" ]; then rm -rf /out/*; fi\ntest -e /out/reset || exit 0\nrm -rf /out/*"),
		"PostgreSQL with a lock":           withStorage("postgresql", "ha_enabled = \"true\"\n      connection_url = \"postgres://vault@db/vault\""),
		"HA by a variable":                 and(withStorage("dynamodb", ""), addEnv(`{name: DYNAMODB_HA_ENABLED, value: "true"}`)),
		"S3 with a lock in Consul":         and(withStorage("s3", `bucket = "b"`), addSetting(`ha_storage "consul" {}`)),
		"the pod's IP without Raft":        and(withStorage("consul", ""), fieldEnv("IP", "status.podIP"), []string{peerAddress, "https://$(IP):8201"}),
		"a key from another Secret":        and(withSeal(`seal "azurekeyvault" {}`), []string{firstEnv, "          envFrom: [{secretRef: {name: azure}}]\n" + firstEnv}),
		"a key from a custom image":        and(withSeal(`seal "azurekeyvault" {}`), []string{"hashicorp/vault:", "example.com/our-vault:"}),
		"a credential from a Secret":       and(withVariables("AWS_ACCESS_KEY_ID", "id"), addEnv("{name: AWS_SECRET_ACCESS_KEY, valueFrom: {secretKeyRef: {name: aws, key: secret}}}")),
		"placeholders for credentials": append(withShell(`sed "s|\${SECRET}|$S|" /vault/config/vault.hcl >/tmp/a.hcl; exec vault server -config=/tmp/a.hcl`),
			withSeal(`seal "awskms" { secret_key = "${SECRET}", session_token = "AWS_TOKEN", access_key = "<path:kv/data/aws#id>" }`)...),
		"transit through a local proxy":    withTransit(`address = "http://127.0.0.1:8100"`),
		"transit with a CA":                withTransit(`address = "https://kms.example.com", tls_ca_cert = "/vault/tls/ca.crt", tls_skip_verify = "false"`),
		"mlock with the capability":        {mlock, "disable_mlock = false", "drop: [ALL]", "drop: [ALL], add: [IPC_LOCK]"},
		"mlock in OpenBao":                 {mlock, "disable_mlock = false", "hashicorp/vault:2.0.4", "openbao/openbao:2.5.0"},
		"both lease TTLs":                  and(addSetting(`max_lease_ttl = "24h"`), addSetting("default_lease_ttl = 3600")),
		"requested names":                  withCertificate(`"*.vault-internal"`),
		"a node ID that a script replaces": and(initScript("data", `sed "s/myname/$HOSTNAME/" /dev/null`), []string{raftPath, raftPath + "\n      node_id = \"myname\""}),
	} {
		t.Run(name, func(t *testing.T) {
			if found := configFindings(run(t, edited(t, edits...), Options{})); len(found) > 0 {
				t.Errorf("findings:%s", describe(found))
			}
		})
	}
}

// Other checks may list these causes as their consequences.
func TestStartupDefects(t *testing.T) {
	const activeOnly = "httpGet: {scheme: HTTPS, port: 8200, path: /v1/sys/health}"
	status, ordered := "exec: {command: [vault, status]}", []string{"podManagementPolicy: Parallel", "podManagementPolicy: OrderedReady"}
	for name, c := range map[string]struct {
		edits        []string
		cause, never string
	}{
		"dev mode ignores the mounted file": {edits: []string{"-config=/vault/config", "-dev"}, cause: "dev-mode"},
		"no -config":                        {edits: []string{", -config=/vault/config", ""}, cause: "configuration-"},
		"the node's resolver":               {edits: []string{containers, "      dnsPolicy: Default\n" + containers}, cause: "no-cluster-dns"},
		"the host's network":                {edits: []string{containers, "      hostNetwork: true\n" + containers}, cause: "no-cluster-dns"},
		"the host's network with DNS":       {edits: []string{containers, "      hostNetwork: true\n      dnsPolicy: ClusterFirstWithHostNet\n" + containers}, never: "no-cluster-dns"},
		"a key on no volume":                {edits: []string{`"/vault/tls/tls.key"`, `"/vault/userconfig/tls.key"`}, cause: "file-not-mounted"},
		"a key from a webhook":              {edits: []string{`"/vault/tls/tls.key"`, `"/var/run/autocert/site.key"`}, never: "file-not-mounted"},
		"a key in a custom image":           {edits: []string{`"/vault/tls/tls.key"`, `"/opt/tls.key"`, "hashicorp/vault:", "example.com/our-vault:"}, never: "file-not-mounted"},
		"a misspelled liveness path":        {edits: []string{probe, "          livenessProbe: {httpGet: {scheme: HTTPS, port: 8200, path: /v1/sys/healthz}}\n" + probe}, cause: "probe-kills-vault"},
		"pods wait for a standby":           {edits: append(ordered, status, activeOnly), cause: "standbys-never-ready"},
		"pods start in parallel":            {edits: []string{status, activeOnly}, never: "standbys-never-ready"},
		"standbys are ready":                {edits: append(ordered, status, strings.Replace(activeOnly, "/v1/sys/health", `"/v1/sys/health?standbyok=true"`, 1)), never: "standbys-never-ready"},
	} {
		t.Run(name, func(t *testing.T) {
			result := run(t, edited(t, c.edits...), Options{})
			found := slices.ContainsFunc(result.Findings, func(f Finding) bool { return f.Severity == Error && strings.HasPrefix(f.Cause, c.cause+c.never) })
			if found != (c.cause != "") {
				t.Errorf("want the cause %q and not %q, got:%s", c.cause, c.never, describe(result.Findings))
			}
		})
	}
}

func TestScriptedVariableIsNoCredential(t *testing.T) {
	edits := scripted("storage \"postgresql\" { ha_enabled = true, connection_url = \"postgres://vault:${PASSWORD}@db/vault\" }\nEND")
	if found := configFindings(run(t, edited(t, edits...), Options{})); len(found) > 0 {
		t.Errorf("findings:%s", describe(found))
	}
}

func TestUnreadableScriptNamesItsContainer(t *testing.T) {
	edits := append(initScript("config", "render >/out/vault.hcl"), "{name: config, configMap: {name: vault-config}}", "{name: config, emptyDir: {}}")
	if c := run(t, edited(t, edits...), Options{}).check("TLS-05"); c.Status != NotChecked || !strings.Contains(c.Reason, "init container prepare writes /vault/config") {
		t.Errorf("TLS-05 is %s: %s", c.Status, c.Reason)
	}
}

// The result of OPS-26 already states that a part of it requires a cluster.
func TestUnverifiableJoinIsNoWarning(t *testing.T) {
	text := edited(t, raftPath, raftPath+"\n      retry_join { leader_api_addr = \"https://vault.example.com\" }")
	if result := run(t, text, Options{}); len(result.Findings) > 0 {
		t.Errorf("want no finding:%s", describe(result.Findings))
	}
}
