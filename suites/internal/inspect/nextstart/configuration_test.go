package nextstart

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
)

// usePostgreSQL restarts the pods on PostgreSQL, with its URL in a Secret.
func (d *deployment) usePostgreSQL() {
	d.replace(`storage "raft" {`, "storage \"postgresql\" {\nha_enabled = \"true\"")
	d.envFromSecret("VAULT_PG_CONNECTION_URL", "postgres://vault:s3cr3t@db.example.com/vault")
	d.start()
	for i := range d.live.pods {
		d.live.pods[i].status.StorageType = "postgresql"
	}
}

func (d *deployment) setSecret(key, value string) { d.Contents[sealObject].Data[key] = []byte(value) }

// writeByInit restarts the pods with an init container that writes the configuration.
func (d *deployment) writeByInit() {
	d.Spec.Volumes = append(d.Spec.Volumes, corev1.Volume{Name: "written", EmptyDir: &corev1.EmptyDirVolumeSource{}})
	written := corev1.VolumeMount{Name: "written", MountPath: "/tmp"}
	d.Spec.InitContainers = []corev1.Container{{
		Name: "write", Command: []string{"sh", "-c", "sed s/POD/$HOSTNAME/ /template/vault.hcl >/tmp/copy.hcl"},
		VolumeMounts: []corev1.VolumeMount{{Name: "config", MountPath: "/template"}, written},
	}}
	d.Spec.Containers[0].Args, d.Spec.Containers[0].VolumeMounts[0] = []string{"vault server -config=/tmp/copy.hcl"}, written
	d.start()
}

func TestCheckConfig(t *testing.T) {
	const template = "warn init container write writes Vault's configuration, so only its template (ConfigMap vault/config, key vault.hcl)"
	cases{
		"unchanged":      {func(*deployment) {}, nil},
		"only manifests": {(*deployment).manifestsOnly, nil},
		"harmless drift": {func(d *deployment) {
			d.replace("disable_mlock", "log_level = \"debug\"\ndisable_mlock")
			d.replace(`"s3cr3t"`, `"s3cr3t2"`)
		}, []string{`warn pod vault-0 runs with: log_level from unset to "debug"; seal "transit".token`}},
		"a misplaced setting": {func(d *deployment) {
			d.replace("tls_key_file", "unauthenticated_metrics_access = true\ntls_key_file")
			d.start()
		}, []string{"warn it belongs in the telemetry block of a listener"}},
		"drift without a copy": {func(d *deployment) {
			d.replace(transitSeal, "")
			d.loadDirectly()
			d.start()
			d.live.pods[0].status.Type, d.live.pods[0].status.RecoverySeal = shamir, false
		}, []string{"warn ConfigMap vault/config was modified at"}},
		"a standby in seal migration mode": {
			func(d *deployment) { d.live.pods[2].status.Migration = true }, []string{"fail is in seal migration mode"},
		},
		"a migration to a seal of the same type": {func(d *deployment) {
			d.replace("disable_mlock", "seal \"transit\" { disabled = \"true\" }\ndisable_mlock")
		}, []string{"fail would start a seal migration"}},
		"a finished migration to a seal of the same type": {func(d *deployment) {
			d.replace("disable_mlock", "seal \"transit\" { disabled = \"true\" }\ndisable_mlock")
			d.start()
		}, nil},
		"another storage": {func(d *deployment) { d.replace(`"raft"`, `"file"`) }, []string{`fail configures storage "file", but the pods run on storage "raft"`}},
		"a renamed key": {func(d *deployment) {
			data := d.Contents[configObject].Data
			data["new.hcl"] = data["vault.hcl"]
			delete(data, "vault.hcl")
		}, []string{"fail does not provide the file /vault/config/vault.hcl"}},

		"another port":     {func(d *deployment) { d.replace("[::]:8200", "[::]:8300") }, []string{`fail address is "[::]:8300", but the pods listen on port 8200`}},
		"loopback":         {func(d *deployment) { d.replace("[::]:8200", "127.0.0.1:8200") }, []string{`fail "127.0.0.1:8200", but the pods run with "[::]:8200"`}},
		"another wildcard": {func(d *deployment) { d.replace("[::]:8200", "0.0.0.0:8200") }, []string{`warn listener "tcp".address from "[::]:8200" to "0.0.0.0:8200"`}},
		"TLS off":          {func(d *deployment) { d.replace("tls_key_file", "tls_disable = 1\ntls_key_file") }, []string{"fail tls_disable of the listener on port 8200 is true, but the pods run with false"}},
		"client certificates": {func(d *deployment) {
			d.replace("tls_key_file", "tls_require_and_verify_client_cert = true\ntls_key_file")
		}, []string{"fail would reject clients"}},
		"another cluster port":      {func(d *deployment) { d.replace("[::]:8201", "[::]:8301") }, []string{"fail cluster_address has port 8301 and cluster_addr has port 8201"}},
		"no registration":           {func(d *deployment) { d.replace(`service_registration "kubernetes" {}`, "") }, []string{"fail has no service_registration"}},
		"no pod name":               {func(d *deployment) { d.changeEnv("VAULT_K8S_POD_NAME", "") }, []string{"fail without pod_name"}},
		"a pod name from a webhook": {func(d *deployment) { d.changeEnv("VAULT_K8S_POD_NAME", ""); d.workload.revision = "1" }, nil},
		"no disable_mlock":          {func(d *deployment) { d.replace("disable_mlock = true", "") }, []string{"fail does not set disable_mlock"}},

		"another node ID": {func(d *deployment) { d.changeEnv(nodeIDVariable, "node-$(POD)") }, []string{`fail node_id is "node-vault-0", but pod vault-0 runs with "vault-0"`}},
		"no node ID":      {func(d *deployment) { d.changeEnv(nodeIDVariable, "") }, []string{`fail sets no node_id, but pod vault-0 runs with "vault-0"`}},
		"a node ID instead of a generated one": {func(d *deployment) {
			d.changeEnv(nodeIDVariable, "")
			d.start()
			d.live.traits.Servers = nil
			d.changeEnv(nodeIDVariable, "$(POD)")
		}, []string{"fail runs with a generated ID"}},
		"generated node IDs": {func(d *deployment) {
			d.changeEnv(nodeIDVariable, "")
			d.start()
			for i := range d.live.traits.Servers {
				d.live.traits.Servers[i].ID = strings.Repeat("a", 8) + "-0000-0000-0000-000000000000"
			}
		}, nil},
		"a node ID from a webhook": {func(d *deployment) { d.changeEnv(nodeIDVariable, ""); d.workload.revision = "1" }, nil},
		"a node ID from a script": {func(d *deployment) {
			d.changeEnv(nodeIDVariable, "")
			d.Spec.Containers[0].Args[0] = "export VAULT_RAFT_NODE_ID=$HOSTNAME\n" + d.Spec.Containers[0].Args[0]
		}, nil},
		"one node ID for all pods": {func(d *deployment) { d.manifestsOnly(); d.changeEnv(nodeIDVariable, "one") }, []string{`fail "one" for both vault-0 and vault-1`}},
		"no cluster address":       {func(d *deployment) { d.manifestsOnly(); d.changeEnv(clusterAddrVariable, "") }, []string{"fail sets neither cluster_addr"}},
		"a cluster address that does not resolve": {func(d *deployment) { d.changeEnv(clusterAddrVariable, "https://$(POD).peers:8201") },
			[]string{`fail "https://vault-0.peers:8201", but pod vault-0 runs with "https://vault-0.vault-internal:8201"`}},
		"a longer cluster address": {func(d *deployment) { d.changeEnv(clusterAddrVariable, "https://$(POD).vault-internal.vault.svc:8201") }, []string{"warn keeps the old address"}},

		"a rotated token": {func(d *deployment) { d.setSecret("token", "s3cr3t2") }, []string{"warn variable VAULT_TOKEN from Secret vault/seal has changed"}},
		"another seal key in a Secret": {func(d *deployment) {
			d.envFromSecret("VAULT_TRANSIT_SEAL_KEY_NAME", "unseal")
			d.start()
			d.setSecret("VAULT_TRANSIT_SEAL_KEY_NAME", "other")
		}, []string{`fail from Secret vault/seal: key_name of seal "transit" is "other", but the pods run with "unseal"`}},
		"a seal address that does not resolve": {func(d *deployment) {
			d.replace("key_name", "address = \"https://kms.example.com\"\nkey_name")
			d.start()
			d.replace("kms.example.com", "kms.keys.svc")
		}, []string{"fail Service keys/kms does not exist"}},
		"PostgreSQL": {(*deployment).usePostgreSQL, nil},
		"another database": {func(d *deployment) {
			d.usePostgreSQL()
			d.setSecret("VAULT_PG_CONNECTION_URL", "postgres://vault:s3cr3t@db.example.com/new")
		}, []string{`fail is "new", but the pods run with "vault"`}},
		"another database host": {func(d *deployment) {
			d.usePostgreSQL()
			d.setSecret("VAULT_PG_CONNECTION_URL", "postgres://vault:s3cr3t@pool.example.com/vault")
		}, []string{"warn names host pool.example.com", "warn has changed"}},
		"an unescaped password": {func(d *deployment) {
			d.usePostgreSQL()
			d.setSecret("VAULT_PG_CONNECTION_URL", "postgres://vault:1/s3cr3t@db.example.com/vault")
		}, []string{"warn has changed"}},
		"no high availability": {func(d *deployment) { d.usePostgreSQL(); d.replace(`ha_enabled = "true"`, "") }, []string{"fail a second active pod"}},

		"an init container":                      {(*deployment).writeByInit, []string{template}},
		"an init container with another storage": {func(d *deployment) { d.writeByInit(); d.replace(`"raft"`, `"file"`) }, []string{`fail storage "file"`, template}},
		"a template without a closing brace":     {func(d *deployment) { d.writeByInit(); d.replace(`"s3cr3t"`+"\n}", `"s3cr3t"`) }, []string{"fail is not valid HCL or JSON at line"}},
		"a template that is not HCL yet": {func(d *deployment) {
			d.writeByInit()
			d.replace("disable_mlock = true", "disable_mlock = {{ .Mlock }}")
		}, []string{template, "warn was modified", "gap is not valid HCL", "gap the storage", "gap the seal"}},
	}.run(t, func(d *deployment) Report { return d.CheckConfig(d.t.Context(), d.cluster, d.live, true) })
}

func TestReadEnvironment(t *testing.T) {
	t.Setenv("FROM_SECRET", "two\nlines")
	r := running{shell: localShell}
	r.readEnvironment(t.Context(), []podspec.Variable{
		{Name: "FROM_SECRET", Source: sealObject},
		{Name: "NEW_VARIABLE", Source: sealObject},
		{Name: "not.a-name", Source: sealObject},
	})
	if len(r.environment) != 2 || r.environment["FROM_SECRET"] != "two\nlines" {
		t.Errorf("got %q", r.environment)
	}
}

func TestOnlyAnUnchangedCopyStandsForItsOriginal(t *testing.T) {
	const (
		copies = "cp /vault/config/vault.hcl /tmp/vault.hcl || exit 1\n"
		starts = "exec /bin/vault server -config=/tmp/vault.hcl -config=/vault/config/extra.hcl\n"
	)
	for script, want := range map[string]string{
		copies + starts: "/vault/config/vault.hcl /vault/config/extra.hcl",
		copies + "sed -i s/POD/$HOSTNAME/ /tmp/vault.hcl\n" + starts: "/tmp/vault.hcl /vault/config/extra.hcl",
	} {
		named, _, _ := podspec.ConfigPaths(script)
		if got := strings.Join(named, " "); got != want {
			t.Errorf("the script\n%sloads %s, want %s", script, got, want)
		}
	}
}
