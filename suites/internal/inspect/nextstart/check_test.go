package nextstart

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/yaml"

	"github.com/vaultproof/vaultproof/pkg/base/issuer"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

const chartPod = `
containers:
- name: vault
  command: [/bin/sh, -ec]
  args:
  - |
    cp /vault/config/vault.hcl /tmp/copy.hcl
    [ -n "${HOSTNAME}" ] && sed -i "s|HOSTNAME|$HOSTNAME|" /tmp/copy.hcl
    docker-entrypoint.sh vault server -config=/tmp/copy.hcl
  env:
  - {name: VAULT_TOKEN, valueFrom: {secretKeyRef: {name: seal, key: token}}}
  volumeMounts:
  - {name: config, mountPath: /vault/config}
  - {name: tls, mountPath: /vault/tls}
  - {name: data, mountPath: /vault/data}
volumes:
- {name: config, configMap: {name: config}}
- {name: tls, secret: {secretName: tls}}
`

const (
	transitSeal = "seal \"transit\" {\n  key_name = \"unseal\"\n  token = \"s3cr3t\"\n}\n"
	chartConfig = `listener "tcp" {
  tls_cert_file = "/vault/tls/tls.crt"
  tls_key_file = "/vault/tls/tls.key"
}
storage "raft" {
  path = "/vault/data"
  retry_join {
    leader_ca_cert_file = "/vault/tls/ca.crt"
  }
}
` + transitSeal
)

var (
	configObject = podspec.Object{Kind: podspec.ConfigMap, Namespace: "vault", Name: "config"}
	tlsObject    = podspec.Object{Kind: podspec.Secret, Namespace: "vault", Name: "tls"}
	sealObject   = podspec.Object{Kind: podspec.Secret, Namespace: "vault", Name: "seal"}

	errForbidden = apierrors.NewForbidden(schema.GroupResource{}, "", errors.New("denied"))
	errNotFound  = apierrors.NewNotFound(schema.GroupResource{}, "")
)

var must = testutil.Must

func newPair(t *testing.T) issuer.Keypair {
	t.Helper()
	ca, err := issuer.NewCA("test", time.Hour)
	must(t, err)
	pair, err := ca.Server("vault", []string{"127.0.0.1"}, time.Hour)
	must(t, err)
	return pair
}

// scenario is a running Vault and its next start, which are the same until a test edits them.
type scenario struct {
	*Start
	current running
	now     time.Time
	// files are those in the running container.
	files map[string]string
}

func newScenario(t *testing.T, pod, config string) *scenario {
	t.Helper()
	pair := newPair(t)
	s := &scenario{now: time.Now(), Start: &Start{Namespace: "vault", Container: "vault", Contents: map[podspec.Object]podspec.Content{
		configObject: {Data: map[string][]byte{"vault.hcl": []byte(config)}},
		tlsObject:    {Data: map[string][]byte{"tls.crt": pair.Cert, "tls.key": pair.Key, "ca.crt": pair.CA}},
		sealObject:   {Data: map[string][]byte{"token": []byte("s3cr3t")}},
	}}}
	must(t, yaml.UnmarshalStrict([]byte(pod), &s.Spec))
	s.files = map[string]string{"/tmp/copy.hcl": config, "/vault/data/vault.db": ""}
	s.current = running{pod: corev1.Pod{Spec: *s.Spec.DeepCopy()}, status: api.SealStatusResponse{StorageType: raft, Type: "transit", RecoverySeal: true}}
	s.current.pod.Name, s.current.vault = "vault-0", kube.Container(s.current.pod.Spec, "vault")
	s.current.pod.Spec.Volumes = append(s.current.pod.Spec.Volumes, claim("data", "data-vault-0"))
	s.current.shell = func(_ context.Context, script string, args ...string) (out string, _ error) {
		if s.files == nil {
			return "", errForbidden
		}
		if script == hasData {
			_, has := s.files[args[0]+"/vault.db"]
			return map[bool]string{true: "yes\n", false: "no\n"}[has], nil
		}
		for _, at := range args {
			out += s.files[at] + "\x00"
		}
		return out, nil
	}
	return s
}

func claim(name, claim string) corev1.Volume {
	return corev1.Volume{Name: name, PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: claim}}
}

func (s *scenario) edit(old, replacement string) {
	data := s.Contents[configObject].Data
	data["vault.hcl"] = []byte(strings.Replace(string(data["vault.hcl"]), old, replacement, 1))
}

func (s *scenario) setEnv(name, value string) {
	s.Spec.Containers[0].Env = append(s.Spec.Containers[0].Env, corev1.EnvVar{Name: name, Value: value})
}

func (s *scenario) useEmptyDir() {
	s.Spec.Volumes = append(s.Spec.Volumes, corev1.Volume{Name: "data", EmptyDir: &corev1.EmptyDirVolumeSource{}})
	s.current.pod.Spec.Volumes = s.Spec.Volumes
}

// loadDirectly makes both pods load the mounted directory, which does not show the running configuration.
func (s *scenario) loadDirectly() {
	s.Spec.Containers[0].Command, s.Spec.Containers[0].Args = nil, []string{"server"}
	s.current.vault.Command, s.current.vault.Args = nil, []string{"server"}
}

// addFile adds a file to the ConfigMap.
func (s *scenario) addFile(key, text string) { s.Contents[configObject].Data[key] = []byte(text) }

// loadLast adds a file with a --config flag of its own to the next start.
func (s *scenario) loadLast(text string) {
	s.addFile("extra.hcl", text)
	s.Spec.Containers[0].Args = []string{strings.TrimSpace(s.Spec.Containers[0].Args[0]) + " -config=/vault/config/extra.hcl"}
}

// expect compares the report, in order, with parts of its defects and gaps.
func (s *scenario) expect(t *testing.T, want ...string) {
	t.Helper()
	s.current.readConfig(t.Context())
	r := s.check(t.Context(), s.current, s.now)
	var got []string
	for _, d := range r.Defects {
		got = append(got, d.Where+": "+d.What)
	}
	for _, g := range r.Gaps {
		kind := "gap"
		if g.Transient {
			kind = "transient"
		} else if g.Ambiguous {
			kind = "ambiguous"
		}
		got = append(got, fmt.Sprintf("%s %s: %s", kind, g.Topic, g.Why))
	}
	all := strings.Join(got, "\n")
	if len(got) != len(want) || strings.Contains(all, "s3cr3t") || strings.Contains(all, "BEGIN") {
		t.Fatalf("got:\n%s\nwant %q and no credentials", all, want)
	}
	for i := range want {
		if !strings.Contains(got[i], want[i]) {
			t.Errorf("got %q, want %q", got[i], want[i])
		}
	}
}

func TestCheck(t *testing.T) {
	const unknownKey = "gap seal: cannot read the values"
	otherKey := newPair(t).Key
	for name, c := range map[string]struct {
		edit func(*scenario)
		want []string
	}{
		"unchanged":                 {func(*scenario) {}, nil},
		"unchanged, mounted":        {(*scenario).loadDirectly, []string{unknownKey}},
		"a harmless change":         {func(s *scenario) { s.edit("storage", "ui = true\nstorage") }, nil},
		"a file that is not loaded": {func(s *scenario) { s.Contents[configObject].Data["old.hcl"] = []byte(`seal "awskms" {}`) }, nil},
		"a wrong key and another storage": {func(s *scenario) {
			s.Contents[tlsObject].Data["tls.key"] = otherKey
			s.edit(`"raft"`, `"file"`)
			s.Contents[configObject].Data["old.hcl"] = []byte(chartConfig)
		}, []string{"Secret vault/tls, key tls.key: the private key does not match", `ConfigMap vault/config, key vault.hcl: configures storage "file", but the pods run on storage "raft"`}},

		"a missing Secret":    {func(s *scenario) { s.Contents[tlsObject] = podspec.Content{Err: errNotFound} }, []string{"Secret vault/tls: does not exist"}},
		"a missing ConfigMap": {func(s *scenario) { s.Contents[configObject] = podspec.Content{Err: errNotFound} }, []string{"ConfigMap vault/config: does not exist", "gap TLS", "gap storage", "gap seal"}},
		"a missing key":       {func(s *scenario) { delete(s.Contents[sealObject].Data, "token") }, []string{`Secret vault/seal: has no key "token"`}},
		"a variable in the name of the unsealer's Secret": {func(s *scenario) {
			s.Spec.Containers = append(s.Spec.Containers, corev1.Container{Name: "unsealer", Args: []string{"--k8s-secret-name", "$(KEYS)"}})
			s.Contents[podspec.Object{Kind: podspec.Secret, Namespace: "vault", Name: "$(KEYS)"}] = podspec.Content{Err: errNotFound}
		}, []string{"gap required objects"}},
		"an optional key": {func(s *scenario) {
			delete(s.Contents[sealObject].Data, "token")
			s.Spec.Containers[0].Env[0].ValueFrom.SecretKeyRef.Optional = new(true)
		}, nil},
		"a missing configuration file": {func(s *scenario) {
			s.loadDirectly()
			s.Spec.Containers[0].Args = []string{"server", "-config", "/vault/config/extra.hcl"}
		}, []string{"does not provide the file /vault/config/extra.hcl", unknownKey}},
		"a missing CA":           {func(s *scenario) { delete(s.Contents[tlsObject].Data, "ca.crt") }, []string{"/vault/tls/ca.crt, which leader_ca_cert_file requires"}},
		"an invalid key":         {func(s *scenario) { s.Contents[tlsObject].Data["tls.key"] = []byte("s3cr3t") }, []string{"not a valid PEM private key"}},
		"an expired certificate": {func(s *scenario) { s.now = s.now.Add(2 * time.Hour) }, []string{"key tls.crt: the certificate expired on"}},
		"a future certificate":   {func(s *scenario) { s.now = s.now.Add(-48 * time.Hour) }, []string{"not valid until"}},
		"TLS is disabled": {func(s *scenario) {
			s.edit("tls_cert_file", "tls_disable = 1\ntls_cert_file")
			delete(s.Contents[tlsObject].Data, "tls.key")
		}, nil},
		"no permission for the Secret": {func(s *scenario) { s.Contents[tlsObject] = podspec.Content{Err: errForbidden} }, []string{"gap required objects", "gap TLS: cannot read Secret vault/tls"}},
		"a timeout for the Secret":     {func(s *scenario) { s.Contents[tlsObject] = podspec.Content{Err: context.DeadlineExceeded} }, []string{"transient required objects", "transient TLS"}},
		"certificates from a CSI driver": {func(s *scenario) {
			s.Spec.Volumes[1].VolumeSource = corev1.VolumeSource{CSI: &corev1.CSIVolumeSource{}}
		}, []string{"gap TLS", "gap TLS", "gap TLS"}},

		"another path":             {func(s *scenario) { s.edit("/vault/data", "/vault/data/new") }, []string{"is /vault/data/new on PVC data-vault-0, but pod vault-0 runs with /vault/data on"}},
		"another path by variable": {func(s *scenario) { s.setEnv("VAULT_RAFT_PATH", "/tmp") }, []string{"variable VAULT_RAFT_PATH: the storage path is /tmp on the container's file system"}},
		"another path, mounted":    {func(s *scenario) { s.loadDirectly(); s.edit("/vault/data", "/vault/data/new") }, []string{"has no Vault data there", unknownKey}},
		"another path, without exec": {func(s *scenario) {
			s.files, s.current.raftPath = nil, "/vault/data"
			s.edit("/vault/data", "/vault/data/new")
		}, []string{"runs with /vault/data", unknownKey}},
		"no exec and no token": {func(s *scenario) { s.files = nil; s.edit("/vault/data", "/vault/data/new") }, []string{"gap storage", unknownKey}},
		"another PVC":          {func(s *scenario) { s.Spec.Volumes = append(s.Spec.Volumes, claim("data", "new")) }, []string{"on PVC new, but"}},
		"only the mount moved": {func(s *scenario) { s.Spec.Containers[0].VolumeMounts[2].MountPath = "/data" }, []string{"on the container's file system"}},
		"the mount and the path moved": {func(s *scenario) {
			s.loadDirectly()
			s.Spec.Containers[0].VolumeMounts[2].MountPath = "/data"
			s.edit("/vault/data", "/data/")
		}, []string{unknownKey}},
		"an emptyDir with peers":    {func(s *scenario) { s.useEmptyDir() }, nil},
		"one pod on an emptyDir":    {func(s *scenario) { s.useEmptyDir(); s.current.onlyCopy = true }, []string{"on an emptyDir, and vault-0 is the only pod"}},
		"one pod on a PVC":          {func(s *scenario) { s.current.onlyCopy = true }, nil},
		"a path with a placeholder": {func(s *scenario) { s.edit("/vault/data", "/vault/data/HOSTNAME") }, []string{"gap storage"}},
		"another table": {func(s *scenario) {
			s.current.status.StorageType, s.files["/tmp/copy.hcl"] = "postgresql", "storage \"postgresql\" {}\n"+transitSeal
			s.edit(`storage "raft" {`, "storage \"postgresql\" {\ntable = \"new\"")
		}, []string{`table of storage "postgresql" is "new", but the pods run with "vault_kv_store"`}},

		"two storage stanzas in a file": {func(s *scenario) { s.edit("storage", "storage \"consul\" {}\nstorage") }, []string{"key vault.hcl: has more than one storage stanza"}},
		"two storage stanzas in JSON": {func(s *scenario) {
			s.loadLast(`{"storage": [{"consul": {"path": "a"}}, {"raft": {"path": "/vault/data"}}]}`)
		}, []string{"key extra.hcl: has more than one storage stanza"}},
		"two ha_storage stanzas":                           {func(s *scenario) { s.edit("storage", "ha_storage \"consul\" {}\nha_storage \"etcd\" {}\nstorage") }, []string{"more than one ha_storage stanza", "combines storage"}},
		"an ignored backend stanza":                        {func(s *scenario) { s.edit(transitSeal, transitSeal+`backend "consul" {}`) }, nil},
		"the running storage in an ignored backend stanza": {func(s *scenario) { s.edit("storage", "storage \"consul\" {}\nbackend") }, []string{`configures storage "consul"`}},
		"a later flag with another storage":                {func(s *scenario) { s.loadLast(`storage "consul" {}`) }, []string{`key extra.hcl: configures storage "consul"`}},
		"a later flag with another path":                   {func(s *scenario) { s.loadLast(`storage "raft" { path = "/vault/data/new" }`) }, []string{"key extra.hcl: the storage path is /vault/data/new"}},
		"a later flag that the pods run with": {func(s *scenario) {
			s.edit("/vault/data", "/unused")
			s.files["/tmp/copy.hcl"] = strings.Replace(chartConfig, "/vault/data", "/unused", 1)
			s.loadLast(`storage "raft" { path = "/vault/data" }`)
			s.current.vault.Args = s.Vault().Args
		}, nil},
		"another storage in the directory":        {func(s *scenario) { s.loadDirectly(); s.addFile("a.hcl", `storage "consul" {}`) }, []string{"ambiguous storage: several files", unknownKey}},
		"another storage in VAULT_LOCAL_CONFIG":   {func(s *scenario) { s.loadDirectly(); s.setEnv("VAULT_LOCAL_CONFIG", `storage "consul" {}`) }, []string{"ambiguous storage: several files", unknownKey}},
		"the same storage twice in the directory": {func(s *scenario) { s.loadDirectly(); s.addFile("a.hcl", `storage "raft" { path = "/vault/data" }`) }, []string{unknownKey}},
		"only other storages in the directory": {func(s *scenario) {
			s.loadDirectly()
			s.edit(`"raft"`, `"file"`)
			s.addFile("a.hcl", `storage "consul" {}`)
		}, []string{`configures storage "consul"`, `configures storage "file"`, unknownKey}},

		"no seal":          {func(s *scenario) { s.edit(transitSeal, "") }, []string{"has no auto-unseal"}},
		"a disabled seal":  {func(s *scenario) { s.edit("key_name", "disabled = \"true\"\nkey_name") }, []string{"has no auto-unseal"}},
		"another seal":     {func(s *scenario) { s.edit(`"transit"`, `"awskms"`) }, []string{`configures seal "awskms", but the pods run with seal "transit"`}},
		"a new seal":       {func(s *scenario) { s.current.status.Type, s.current.status.RecoverySeal = shamir, false }, []string{`the pods run with seal "shamir"`}},
		"another seal key": {func(s *scenario) { s.edit(`"unseal"`, `"other"`) }, []string{`key_name of seal "transit" is "other", but the pods run with "unseal"`}},
		"the seal moved to variables": {func(s *scenario) {
			s.edit(transitSeal, "")
			s.setEnv("VAULT_SEAL_TYPE", "transit")
			s.setEnv("VAULT_TRANSIT_SEAL_KEY_NAME", "unseal")
		}, nil},
		"an old version hides the seal type": {func(s *scenario) { s.current.status.Type = shamir }, []string{"gap seal"}},
		"the seal may be in a forbidden Secret": {func(s *scenario) {
			s.edit(transitSeal, "")
			s.Spec.Containers[0].Args[0] += " -config=/vault/tls/seal.hcl"
			s.Contents[tlsObject] = podspec.Content{Err: errForbidden}
		}, []string{"gap required objects", "gap TLS", "gap seal"}},
		"the seal may be in forbidden variables": {func(s *scenario) {
			s.edit(transitSeal, "")
			s.Spec.Containers[0].EnvFrom = []corev1.EnvFromSource{{SecretRef: &corev1.SecretEnvSource{Name: "seal"}}}
			s.Contents[sealObject] = podspec.Content{Err: errForbidden}
		}, []string{"gap required objects", "gap TLS", "gap storage", "gap seal"}},
		"the seal may be in an injected file": {func(s *scenario) {
			s.edit(transitSeal, "")
			s.Spec.Containers[0].Args[0] += " -config=/vault/secrets/seal.hcl"
		}, []string{"gap TLS", "gap seal"}},
		"the seal may be copied from a forbidden Secret": {func(s *scenario) {
			s.edit(transitSeal, "")
			s.Spec.Containers[0].Args[0] = "sed -i '$r /vault/tls/seal' /tmp/copy.hcl\n" + s.Spec.Containers[0].Args[0]
			s.Contents[tlsObject] = podspec.Content{Err: errForbidden}
		}, []string{"gap required objects", "gap TLS", "gap seal"}},
		"the seal may be appended": {func(s *scenario) {
			s.edit(transitSeal, "")
			s.Spec.Containers[0].Args[0] = "echo \"$MORE\" >>/tmp/copy.hcl\n" + s.Spec.Containers[0].Args[0]
		}, []string{"gap TLS", "gap seal"}},
		"no running pod": {func(s *scenario) { s.current.err = errors.New("none") }, []string{"gap storage", "gap seal"}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScenario(t, chartPod, chartConfig)
			c.edit(s)
			s.expect(t, c.want...)
		})
	}
}

// The operator of bank-vaults renders a JSON template on one line in an init container.
func TestCheckGeneratedConfiguration(t *testing.T) {
	const pod = `
initContainers:
- name: render
  command: [template, -template, "/tmp/vault.hcl:/vault/config/vault.json"]
  volumeMounts: [{name: raw, mountPath: /tmp}, {name: rendered, mountPath: /vault/config}]
containers:
- name: vault
  args: [server]
  env: [{name: DATA, value: /vault/data}]
  volumeMounts: [{name: rendered, mountPath: /vault/config}, {name: tls, mountPath: /vault/tls}, {name: data, mountPath: /vault/data}]
volumes:
- {name: raw, configMap: {name: config}}
- {name: rendered, emptyDir: {}}
- {name: tls, secret: {secretName: tls}}
`
	const config = `{"cache_size":1,"listener":[{"tcp":{"tls_cert_file":"/vault/tls/tls.crt","tls_key_file":"/vault/tls/tls.key"}}],` +
		`"seal":{"transit":{"key_name":"unseal"}},"storage":{"raft":{"path":"${ .Env.DATA }"}}}`
	s := newScenario(t, pod, config)
	s.files["/vault/config"] = strings.Replace(config, "${ .Env.DATA }", "/vault/data", 1)
	s.expect(t)
	s.edit(`"raft"`, `"file"`)
	s.edit(`"unseal"`, `"other"`)
	s.Contents[tlsObject].Data["tls.key"] = newPair(t).Key
	s.expect(t, "does not match", `configures storage "file"`, `is "other"`)
}
