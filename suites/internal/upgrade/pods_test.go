package upgrade

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
)

// mounting gives facts the objects that its configuration, and more files that are named in the same way, come from.
func mounting(f *facts, more map[string]string) *facts {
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
