package standalone

import (
	"crypto/tls"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/vaultproof/vaultproof/deploy"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
)

// mounting gives a source the objects that its configuration, and more files that are named in the same way, come from.
func mounting(f *source, more map[string]string) *source {
	f.podNamespace, f.objects = "vault", map[podspec.Object]podspec.Content{}
	for _, files := range []map[string]string{f.config, more} {
		for file, text := range files {
			o := podspec.Object{Kind: podspec.ConfigMap, Namespace: "vault"}
			if rest, is := strings.CutPrefix(file, "Secret "); is {
				o.Kind, file = podspec.Secret, rest
			}
			o.Name, file, _ = strings.Cut(file, "/")
			if f.objects[o].Data == nil {
				f.objects[o] = podspec.Content{Data: map[string][]byte{}}
			}
			f.objects[o].Data[file] = []byte(text)
		}
	}
	return f
}

func podFrom(t *testing.T, text string) (spec corev1.PodSpec) {
	t.Helper()
	if err := yaml.UnmarshalStrict([]byte(text), &spec); err != nil {
		t.Fatal(err)
	}
	return spec
}

// buildTestPod builds a test pod, which must not contain the word s3cr3t or refer to an object of the original.
func buildTestPod(t *testing.T, f *source) *Pod {
	t.Helper()
	made, err := build(f, "vault:2")
	if err != nil {
		t.Fatal(err)
	}
	made.UseFiles("own")
	all, err := json.Marshal(made)
	if err != nil || strings.Contains(string(all), "s3cr3t") {
		t.Errorf("the test pod has a secret (%v): %s", err, all)
	}
	if got := nextstart.Required(made.Spec, "vault"); len(got) != 1 || got[0].Name != "own" || len(target.Unclaimed(made.Spec)) > 0 {
		t.Errorf("the test pod requires %v, and lacks the volumes %v", got, target.Unclaimed(made.Spec))
	}
	return made
}

// fileIn returns the content and the mode of a file in a container of a test pod.
func fileIn(p *Pod, c corev1.Container, name string) (string, *int32) {
	mount, inVolume := podspec.MountOf(c, name)
	for _, v := range p.Spec.Volumes {
		if mount == nil || v.Name != mount.Name || v.ConfigMap == nil {
			continue
		}
		for _, item := range v.ConfigMap.Items {
			if item.Path == inVolume {
				return p.Files[item.Key], item.Mode
			}
		}
	}
	return "", nil
}

func wantKeyPair(t *testing.T, p *Pod, cert, key string) {
	t.Helper()
	cert, _ = fileIn(p, p.Spec.Containers[0], cert)
	key, _ = fileIn(p, p.Spec.Containers[0], key)
	if _, err := tls.X509KeyPair([]byte(cert), []byte(key)); err != nil {
		t.Errorf("the test pod's certificate: %v", err)
	}
}

func wantReplaced(t *testing.T, p *Pod, want ...string) {
	t.Helper()
	out := strings.Join(p.Replaced, "\n")
	for _, one := range want {
		if !strings.Contains(out, one) {
			t.Errorf("%q is missing from:\n%s", one, out)
		}
	}
}

func TestTestPodKeepsWhatIsolationAllows(t *testing.T) {
	f := mounting(&source{container: "vault", pod: podFrom(t, `
hostNetwork: true
hostPID: true
affinity:
  nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: []}}
  podAntiAffinity: {}
initContainers: [{name: chown, volumeMounts: [{name: data, mountPath: /data}]}]
containers:
- name: unsealer
- name: vault
  command: [/scripts/start.sh]
  envFrom: [{configMapRef: {name: env}}, {secretRef: {name: credentials}}]
  env:
  - {name: VAULT_CLUSTER_ADDR, value: "https://$(HOSTNAME).internal:8201"}
  - {name: LEVEL, valueFrom: {configMapKeyRef: {name: env, key: PRICE}}}
  volumeMounts:
  - {name: scripts, mountPath: /scripts}
  - {name: config, mountPath: /vault/config}
  - {name: tls, mountPath: /vault/tls}
  - {name: data, mountPath: /vault/data}
volumes:
- {name: scripts, configMap: {name: scripts, defaultMode: 493}}
- {name: config, configMap: {name: config}}
- {name: tls, secret: {secretName: tls}}
`), config: map[string]string{"config/old.hcl": `storage "consul" {}`, "config/vault.hcl": `
listener "tcp" {
  tls_cert_file = "/vault/tls/both.pem"
  tls_key_file = "/vault/tls/both.pem"
  tls_client_ca_file = "/vault/config/clients.pem"
}
storage "file" { path = "/vault/data/store" }
seal "transit" { token = "s3cr3t" }
`}}, map[string]string{
		"scripts/start.sh": "#!/bin/sh\nexec vault server -config /vault/config/vault.hcl", "config/clients.pem": "the clients' CA",
		"env/PRICE": "$(5)", "Secret credentials/PASSWORD": "s3cr3t", "Secret tls/both.pem": "s3cr3t", "Secret tls/token": "s3cr3t",
	})
	made := buildTestPod(t, f)
	spec, vault := made.Spec, made.Spec.Containers[0]
	if spec.HostNetwork || spec.HostPID || spec.Affinity.NodeAffinity == nil || spec.Affinity.PodAntiAffinity != nil || len(spec.Containers)+len(spec.InitContainers) != 1 {
		t.Errorf("the test pod is %+v", spec)
	}
	if want := []corev1.EnvVar{variable("PRICE", "$$(5)"), f.pod.Containers[1].Env[0], variable("LEVEL", "$$(5)")}; !slices.Equal(vault.Env, want) {
		t.Errorf("got the variables %v, want %v", vault.Env, want)
	}
	if script, mode := fileIn(made, vault, "/scripts/start.sh"); !strings.HasPrefix(script, "#!") || mode == nil || *mode != 0o755 {
		t.Errorf("the start script is %q, with mode %v", script, mode)
	}
	for name, want := range map[string]string{"clients.pem": "the clients' CA", "vault.hcl": `storage "file"`} {
		if got, _ := fileIn(made, vault, "/vault/config/"+name); !strings.Contains(got, want) {
			t.Errorf("%s is %q, want %q", name, got, want)
		}
	}
	if mount, _ := podspec.MountOf(vault, "/vault/data/store"); mount.MountPath != "/vault/data/store" {
		t.Errorf("the data directory does not exist: %+v", mount)
	}
	wantKeyPair(t, made, "/vault/tls/both.pem", "/vault/tls/both.pem")
	wantReplaced(t, made, "hostNetwork", "init container chown: not started", "container unsealer: not started", "removed the variables PASSWORD",
		"key vault.hcl: removed seal", "key old.hcl: omitted", "TLS files /vault/tls/both.pem: replaced", "volume data: replaced", "Secret vault/tls")
}

// generatedPod gets its configuration as with bank-vaults, and its certificate from a volume that a sidecar fills.
const (
	generatedPod = `
initContainers:
- name: render
  image: renderer
  command: [template, -template, "/tmp/vault.json:/vault/config/vault.json"]
  env: [{name: AWS_SECRET_ACCESS_KEY, value: s3cr3t}]
  volumeMounts: [{name: raw, mountPath: /tmp}, {name: rendered, mountPath: /vault/config}, {name: tls, mountPath: /vault/tls}]
containers:
- name: vault
  args: [server]
  volumeMounts: [{name: rendered, mountPath: /vault/config}, {name: tls, mountPath: /vault/tls}]
- {name: unsealer, volumeMounts: [{name: keys, mountPath: /keys}]}
volumes:
- {name: raw, configMap: {name: raw}}
- {name: rendered, emptyDir: {}}
- {name: tls, secret: {secretName: tls}}
- {name: keys, secret: {secretName: keys}}
`
	generatedConfig = `{"cache_size":1,"listener":{"tcp":{"tls_cert_file":"/vault/config/tls.crt","tls_key_file":"/vault/tls/tls.key"}},` +
		`"storage":{"consul":{"token":"s3cr3t"}}}`
)

func TestTestPodRunsTheInitContainerThatGeneratesTheConfiguration(t *testing.T) {
	f := mounting(&source{container: "vault", pod: podFrom(t, generatedPod), config: map[string]string{"raw/vault.json": generatedConfig}}, nil)
	made := buildTestPod(t, f)
	if len(made.Spec.InitContainers) != 1 || made.Spec.InitContainers[0].Image != "renderer" || made.Spec.Volumes[1].EmptyDir == nil {
		t.Fatalf("the test pod is %+v", made.Spec)
	}
	if template, _ := fileIn(made, made.Spec.InitContainers[0], "/tmp/vault.json"); !strings.Contains(template, "inmem") {
		t.Errorf("the template is %q", template)
	}
	wantKeyPair(t, made, "/vault/config/tls.crt", "/vault/tls/tls.key")
	wantReplaced(t, made, `replaced storage "consul"`, "container render: removed the variables AWS_SECRET_ACCESS_KEY")

	// In both cases the test pod could open the storage of the original.
	f.config["raw/vault.json"] = "storage \"consul\" {\n{{ end }}"
	if _, err := build(mounting(f, nil), "vault:2"); !errors.Is(err, ErrConfigUnavailable) {
		t.Errorf("a template that is not HCL: %v", err)
	}
	f.config["raw/vault.json"], f.pod.InitContainers[0].Args = generatedConfig, []string{`echo 'storage "consul" {}' >>/vault/config/more.hcl`}
	if _, err := build(mounting(f, nil), "vault:2"); !errors.Is(err, ErrConfigUnavailable) {
		t.Errorf("a script that adds a storage: %v", err)
	}
}

func TestTestPodOfTheHardenedStack(t *testing.T) {
	config, err := deploy.FS.ReadFile("vault/base/vault.hcl")
	text, failed := deploy.FS.ReadFile("vault/base/statefulset.yaml")
	var set appsv1.StatefulSet
	if err := errors.Join(err, failed, yaml.Unmarshal(text, &set)); err != nil {
		t.Fatal(err)
	}
	f := mounting(&source{container: "vault", pod: set.Spec.Template.Spec, config: map[string]string{"vault-config/vault.hcl": string(config)}},
		map[string]string{"Secret vault-server-tls/tls.key": "s3cr3t"})
	if next := f.nextStart(); next.Config().Incomplete != nil || next.DataPath() != "/vault/data" {
		t.Errorf("the configuration is incomplete (%v), or the data is in %q", next.Config().Incomplete, next.DataPath())
	}
	made := buildTestPod(t, f)
	wantKeyPair(t, made, "/vault/tls/tls.crt", "/vault/tls/tls.key")
	if ca, _ := fileIn(made, made.Spec.Containers[0], "/vault/tls/ca.crt"); ca != string(made.CA) || !made.SameConfig {
		t.Errorf("the CA is %q, and SameConfig is %t", ca, made.SameConfig)
	}
	if len(made.Spec.InitContainers) != 1 {
		t.Errorf("the init containers are %v, want the one that copies the supervisor", made.Spec.InitContainers)
	}
	wantReplaced(t, made, "removed retry_join, service_registration", "container bootstrap: not started", "container vault: the kubelet's /etc/hosts")
}
