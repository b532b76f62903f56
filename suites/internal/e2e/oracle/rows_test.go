//go:build e2e

package oracle

import (
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/deploy/images"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade"
)

var (
	bare1     = route{"1.19.0", "1.21.4", images.BareVault}
	packaged1 = route{"1.19.0", "1.21.4", images.PackagedVault}
	bare2     = route{"1.21.4", "2.0.1", images.BareVault}
	packaged2 = route{"1.21.4", "2.0.1", images.PackagedVault}
)

// rejected matches the responses to a token whose policy Vault cannot load.
const rejected = "Code: (400|403|500)"

var soundRows = []row{
	{name: "chart-defaults", route: bare1, library: true},
	// The entrypoint requires root here, which the copies of a rehearsal do not have.
	{name: "plain-manifest", route: packaged1, rehearse: true, deployed: []edit{asImageUser, byEntrypoint, addIPCLock, unsetEnv("SKIP_SETCAP", "SKIP_CHOWN")}},
	// The new version refuses to enable such a device, but it loads one that exists.
	{name: "audit-prefix", route: bare1, later: []edit{auditDevice(map[string]string{"file_path": "stdout", "prefix": "vault:"})}},
	{name: "ipc-lock", route: packaged2, rehearse: true, tls: true, deployed: []edit{addIPCLock}, later: []edit{auditDevice(map[string]string{"file_path": "stdout"})}},
}

var defectRows = []row{
	// The image cannot start in the pod.
	{name: "file-capability", route: packaged2, rehearse: true, finding: "image-ipc-lock", failure: "operation not permitted"},
	{
		name: "dropped-capabilities", route: packaged2, deployed: []edit{withoutEntrypoint, dropCapabilities},
		finding: "image-ipc-lock", failure: "operation not permitted",
	},
	{name: "setcap", route: packaged1, later: []edit{unsetEnv("SKIP_SETCAP")}, finding: "new-version", failure: "unable to set CAP_SETFCAP"},

	// The new version rejects what the old one accepts.
	{
		name: "mlock-unset", route: bare1, deployed: []edit{asRoot, addIPCLock, config("disable_mlock = true", "")},
		finding: "raft-mlock", failure: "disable_mlock must be configured",
	},
	{name: "duplicate-setting", route: bare1, deployed: []edit{addConfig("ui = true")}, finding: "duplicate-settings", failure: "already set"},
	{
		name: "duplicate-policy", route: bare1,
		policy:  "path \"secret/*\" {\n  capabilities = [\"read\"]\n  capabilities = [\"create\", \"read\", \"update\"]\n}",
		finding: "duplicate-policy-attributes", failure: rejected,
	},
	{
		name: "denied-list", route: bare1,
		policy:  "path \"secret/*\" {\n  capabilities = [\"create\", \"read\", \"update\"]\n  denied_parameters = { groups = [\"admin\"] }\n}",
		finding: "list-parameters", failure: "permission denied",
	},
	{
		name: "audit-mode", route: bare1, later: []edit{auditDevice(map[string]string{"file_path": "/vault/data/audit.log", "mode": "0755"})},
		finding: "audit-mode", failure: "file mode may not be executable",
	},
	{
		name: "templated-wildcard", route: bare2, later: []edit{write("identity/entity/name/app", map[string]any{"metadata": map[string]string{"team": "+"}})},
		policy:  `path "secret/{{identity.entity.metadata.team}}" { capabilities = ["create", "read", "update"] }`,
		finding: "templated-wildcards", failure: rejected,
	},

	// A change since the last start breaks the next one, on any version.
	{name: "syntax", route: bare1, later: []edit{addConfig("telemetry {")}, finding: "configuration", failure: "error loading configuration"},
	{name: "tls-key", route: bare2, tls: true, later: []edit{replaceTLSKey}, finding: upgrade.NextStartID, failure: "private key does not match"},
	{
		name: "tls-file", route: bare1, tls: true, later: []edit{config("/tls.crt", "/renamed.crt")},
		finding: upgrade.NextStartID, failure: "renamed.crt: no such file",
	},
	{name: "storage-type", route: bare2, later: []edit{config(`storage "raft"`, `storage "file"`)}, finding: upgrade.NextStartID, failure: "the pod is not initialized"},
	{name: "storage-path", route: bare1, later: []edit{config("/vault/data", "/vault/file")}, finding: upgrade.NextStartID, failure: "the pod is not initialized"},
	{
		// Nothing listens on this port of the pod.
		name: "seal-added", route: bare2,
		later:   []edit{addConfig("seal \"transit\" {\n  address = \"http://127.0.0.1:8300\"\n  mount_path = \"transit\"\n  key_name = \"seal\"\n}")},
		finding: upgrade.NextStartID, failure: "error (parsing|configuring) seal",
	},
	{
		name: "missing-secret", route: bare2,
		later: []edit{setEnv(corev1.EnvVar{Name: "PROXY_PASSWORD", ValueFrom: &corev1.EnvVarSource{
			SecretKeyRef: &corev1.SecretKeySelector{Name: "deleted-secret", Key: "password"},
		}})},
		finding: upgrade.NextStartID, failure: `secret "deleted-secret" not found`,
	},
}
