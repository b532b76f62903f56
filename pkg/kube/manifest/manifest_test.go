package manifest

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
)

const server = `apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: vault
spec:
  replicas: 3
  template:
    spec:
      containers:
        - name: vault
          image: hashicorp/vault:1.21.4
          args:
            - |
              cp a b
              vault server
`

const serverJSON = `{
	"apiVersion": "apps/v1", "kind": "StatefulSet",
	"metadata": {"name": "vault", "annotations": {"note": "\ud83d\ude00 \/"}},
	"spec": {"replicas": 3, "template": {"spec": {"containers": [{"name": "vault",
		"image": "hashicorp/vault:1.21.4"}]}}}
}`

func utf16LE(text string) string {
	encoded := []byte{0xff, 0xfe}
	for _, unit := range utf16.Encode([]rune(text)) {
		encoded = append(encoded, byte(unit), byte(unit>>8))
	}
	return string(encoded)
}

func TestForms(t *testing.T) {
	item := "- " + strings.ReplaceAll(server, "\n", "\n  ")
	for name, c := range map[string]struct {
		text      string
		imageLine int
	}{
		"YAML":            {server, 11},
		"several":         {"---\n# empty\n---\n{apiVersion: v1, kind: Service, metadata: {name: a}}\n---\n" + server, 16},
		"CRLF and BOM":    {"\ufeff" + strings.ReplaceAll(server, "\n", "\r\n"), 11},
		"UTF-16":          {utf16LE(server), 11},
		"List":            {"apiVersion: v1\nkind: List\nitems:\n" + item, 14},
		"typed list":      {"apiVersion: apps/v1\nkind: StatefulSetList\nitems:\n- " + strings.SplitN(item, "\n  ", 3)[2], 12},
		"OCI chart":       {"Pulled: example.com/vault:1\nDigest: sha256:0\n---\n" + server, 14},
		"JSON":            {serverJSON, 5},
		"stream of JSON":  {`{"apiVersion": "v1", "kind": "Service", "metadata": {"name": "a"}}` + "\n" + serverJSON, 6},
		"array of JSON":   {"[\n" + serverJSON + "]", 6},
		"repeated key":    {strings.Replace(server, "  replicas", "  replicas: 1\n  replicas", 1), 12},
		"merge key":       {strings.Replace(server, "  replicas: 3", "  <<: {replicas: 3}", 1), 11},
		"removed kind":    {server + "---\n{apiVersion: policy/v1beta1, kind: PodSecurityPolicy, metadata: {name: a}}", 11},
		"template string": {server + "---\n{apiVersion: a.io/v1, kind: Rule, metadata: {name: a}, text: '{{ $labels.pod }}'}", 11},
	} {
		set, err := Read(strings.NewReader(c.text), "-")
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		vault, err := set.Vault()
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		replicas := vault.DeepCopy().Object["spec"].(map[string]any)["replicas"]
		if line := vault.FieldLine("spec", "template", "spec", "containers", "vault", "image"); line != c.imageLine || vault.File != Stdin || replicas != int64(3) {
			t.Errorf("%s: %v replicas, image at %s:%d, want line %d", name, replicas, vault.File, line, c.imageLine)
		}
	}
}

func TestPositions(t *testing.T) {
	set, err := Parse("a.yaml", []byte("---\n# Source: vault/templates/server.yaml\n# A comment\n"+server))
	if err != nil {
		t.Fatal(err)
	}
	o := set.Objects[0]
	script := o.TextLine(2, "spec", "template", "spec", "containers", "0", "args", "0")
	if o.Line != 4 || o.Template != "vault/templates/server.yaml" || o.FieldLine("spec", "absent", "x") != 8 || script != 18 {
		t.Errorf("line %d of template %q, absent field at %d, script at %d", o.Line, o.Template, o.FieldLine("spec", "absent", "x"), script)
	}
}

func TestBadInput(t *testing.T) {
	const secret = "apiVersion: v1\nkind: Secret\nmetadata: {name: a}\nstringData:\n  password: "
	bomb := secret + "&a0 [x, x, x, x, x, x, x, x, x]\n"
	for i := range 12 {
		bomb += fmt.Sprintf("  k%d: &a%d [%s]\n", i, i+1, strings.Repeat(fmt.Sprintf("*a%d, ", i), 9))
	}
	for _, c := range []struct{ text, want string }{
		{"", "a.yaml is empty"},
		{"---\n# Source: x\n", "a.yaml is empty"},
		{"apiVersion: v1\nkind: List\nitems: []", "a.yaml is empty"},
		{"{{- if .Values.server.enabled }}\n" + server + "{{- end }}", "a.yaml:1: this is a template"},
		{strings.Replace(server, "name: vault", "name: {{ .Release.Name }}", 1), "a.yaml:4: this is a template"},
		{"server:\n  ha: {enabled: true}", "if it is a values file"},
		{"apiVersion: v2\nname: vault\nversion: 0.1.0", "Helm chart that has not been rendered"},
		{"\x1f\x8b\x08", "compressed archive"},
		{"Error: chart not found", "error message instead of manifests"},
		{"hello", "no Kubernetes object"},
		{"apiVersion: kustomize.config.k8s.io/v1beta1\nkind: Kustomization", "kubectl kustomize"},
		{"{apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease, metadata: {name: vault}}", "HelmRelease vault at a.yaml:1 only refers to a chart"},
		{"{apiVersion: argoproj.io/v1alpha1, kind: Application, metadata: {name: vault}}", "Application vault at a.yaml:1 only refers"},
		{"{apiVersion: vault.banzaicloud.com/v1alpha1, kind: Vault, metadata: {name: vault}}", "an operator creates it"},
		{secret + "x", "no Vault server"},
		{strings.Replace(server, "vault server", "vault agent", 1), "no Vault server"},
		{server + "---\n" + server, "one environment at a time"},
		{server + "---\n" + strings.Replace(server, "name: vault", "name: other", 1), "StatefulSet other at a.yaml:17"},
		{strings.Replace(server, "StatefulSet", "Statefulset", 1), "a.yaml:2: apps/v1 has no kind Statefulset: change it to StatefulSet"},
		{strings.Replace(server, "StatefulSet", "StatefullSet", 1), "change it to StatefulSet"},
		{strings.Replace(server, "apps/v1", "app/v1", 1), "change apiVersion to apps/v1"},
		{strings.Replace(server, "kind:", "Kind:", 1), "has no kind"},
		{strings.Replace(server, "  name: vault\n", "", 1), "no metadata.name"},
		{strings.Replace(server, "  name: vault", "\tname: vault", 1), "a.yaml:4: invalid YAML: the line is indented with a tab"},
		{strings.Replace(server, "kind: ", "kind:\u00a0", 1), "a.yaml:2: invalid YAML: the line contains a no-break space"},
		{"```yaml\n" + server + "```", "a.yaml:1: invalid YAML: the line is a Markdown code fence"},
		{secret + "*hunter2", "unknown anchor"},
		{secret + "!!int hunter2", "does not match its tag"},
		{secret + "\"hunter2", "invalid YAML"},
		{secret + "&a [*a]", "nested more than"},
		{bomb, "aliases expand"},
		{strings.Repeat("- a\n", maxEntries), "too large"},
		{strings.Repeat(" ", MaxSize+1), "the limit is 32 MiB"},
	} {
		set, err := Parse("a.yaml", []byte(c.text))
		if err == nil {
			_, err = set.Vault()
		}
		if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "\n") || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%.60q: got %v, want one line with %q and no value", c.text, err, c.want)
		}
	}
	if _, err := Read(nil, "/dev/zero"); !errors.Is(err, bounded.ErrTooLarge) {
		t.Errorf("endless input: %v", err)
	}
}

func TestServers(t *testing.T) {
	for container, want := range map[string]bool{
		`{name: openbao, image: "quay.io/openbao/openbao:2.5.0", args: ["bao server"]}`:                     true,
		`{name: main, image: "registry:5000/mirror/vault:1.21.4", args: [server]}`:                          true,
		`{name: main, image: "hashicorp/vault@sha256:0"}`:                                                   true,
		`{name: sidecar-injector, image: "hashicorp/vault-k8s:1.7.0", args: [agent-inject]}`:                false,
		`{name: vault, image: "hashicorp/vault:1.21.4", args: [agent, -config=/etc/agent.hcl]}`:             false,
		`{name: unsealer, image: "hashicorp/vault:1.21.4", command: [sh, /unseal.sh]}`:                      false,
		`{name: vaultwarden, image: "vaultwarden/server:1.0"}`:                                              false,
		`{name: unsealer, image: busybox, command: [sh, -c, "echo waiting for the vault server to start"]}`: false,
	} {
		set, err := Parse("a.yaml", []byte("{apiVersion: apps/v1, kind: Deployment, metadata: {name: a}, spec: {template: {spec: {containers: ["+container+"]}}}}"))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := set.Vault(); (err == nil) != want {
			t.Errorf("%s: %v", container, err)
		}
	}
}

func TestSelectVault(t *testing.T) {
	in := func(namespace string) string {
		return strings.Replace(server, "metadata:", "metadata:\n  namespace: "+namespace, 1)
	}
	set, err := Parse("a.yaml", []byte(in("prod")+"---\n"+in("test")))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := set.Vault(); !errors.Is(err, ErrSeveralVaults) {
		t.Errorf("without a selection: %v", err)
	}
	if vault, err := set.SelectVault("test", ""); err != nil || vault.GetNamespace() != "test" {
		t.Errorf("by namespace: %v", err)
	}
	if _, err := set.SelectVault("test", "other"); !errors.Is(err, ErrNoVault) || !strings.Contains(err.Error(), "prod/vault") {
		t.Errorf("by an unknown name: %v", err)
	}
	set.Objects[1].SetNamespace("prod")
	set.Objects[1].SetName("transit")
	if _, err := set.SelectVault("prod", ""); !errors.Is(err, ErrSeveralVaults) || strings.Contains(err.Error(), "--namespace") {
		t.Errorf("in one namespace: %v", err)
	}
}

func TestDirectories(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"base/vault.yml": server, "base/kustomization.yaml": "resources: [vault.yml]", "base/values.yaml": "server: {}", "base/empty.yaml": "",
		"README.md": "# Vault", ".git/copy.yaml": server, "chart/Chart.yaml": "name: vault", "chart/templates/a.yaml": "{{ end }}",
		"overlay/kustomization.yaml": "patches: []", "overlay/patch.yaml": server, "docs/a.txt": "",
	} {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	file := filepath.Join(dir, "base", "vault.yml")
	set, err := Read(nil, dir, file)
	if err != nil || len(set.Objects) != 1 || set.Objects[0].File != file || len(set.Skipped) != 3 {
		t.Fatalf("got %+v, %v", set, err)
	}
	for name, want := range map[string]string{"chart": "helm template", "overlay": "kubectl kustomize", "docs": "contains no .yaml", "absent": "does not exist"} {
		if _, err := Read(nil, filepath.Join(dir, name)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", name, err, want)
		}
	}
}

func FuzzParse(f *testing.F) {
	for _, seed := range []string{server, serverJSON, "[[", "a: &a {<<: *a}", "kind: List\napiVersion: v1\nitems: &a [*a]"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		set, err := Parse("a.yaml", data)
		if err != nil {
			return
		}
		for _, o := range set.Objects {
			if o.DeepCopy().GetKind() == "" || o.Line < 1 {
				t.Errorf("%s has no kind or no line", o)
			}
		}
		_, _ = set.Vault()
	})
}
