package target

import (
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func TestSettings(t *testing.T) {
	for name, c := range map[string]struct {
		files      []string
		storage    string
		multiplier int
		wrong      string // part of why the multiplier is not known
		ports      []int
	}{
		"HCL":                {[]string{`storage "raft" { performance_multiplier = 1 }`}, "raft", 1, "", nil},
		"text":               {[]string{`storage "raft" { performance_multiplier = "3" }`}, "raft", 3, "", nil},
		"none":               {[]string{`storage "raft" {}`}, "raft", 5, "", nil},
		"zero":               {[]string{`storage "raft" { performance_multiplier = 0 }`}, "raft", 5, "", nil},
		"the legacy keyword": {[]string{`backend "raft" {}`}, "raft", 5, "", nil},
		"JSON":               {[]string{`{"storage": {"raft": {"performance_multiplier": "2"}}, "listener": {"tcp": {"address": "[::]:8443"}}}`}, "raft", 2, "", []int{8443}},
		"JSON, lists":        {[]string{`{"storage": [{"raft": {}}], "listener": [{"tcp": {"address": "127.0.0.1:8200"}}, {"tcp": {"address": "10.1.2.3:8300"}}]}`}, "raft", 5, "", []int{8300, 8200}},
		"raft for the lock":  {[]string{`storage "s3" {}` + "\n" + `ha_storage "raft" {}`}, "s3", 5, "", nil},
		"no number":          {[]string{`storage "raft" { performance_multiplier = "fast" }`}, "raft", 0, "not a non-negative integer", nil},
		"not there":          {[]string{`ui = true`}, "", 0, `has a storage "raft" stanza`, nil},
		"two that differ":    {[]string{`storage "raft" {}`, `storage "raft" { performance_multiplier = 1 }`}, "raft", 0, "disagree", nil},
		"two kinds":          {[]string{`storage "raft" {}`, `storage "consul" {}`}, "", 5, "", nil},
		"listeners": {[]string{`
listener "tcp" {}
listener "unix" { address = "/run/vault.sock" }
listener "tcp" { address = "POD_IP:8201" }
listener "tcp" { address = "0.0.0.0" }`}, "", 0, `has a storage "raft" stanza`, []int{8201, 8200}},
	} {
		var s settings
		for i, text := range c.files {
			if err := s.read("file"+string(rune('0'+i)), text); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		}
		n, _, err := s.multiplier()
		testutil.WantError(t, name, err, c.wrong)
		if got := kindOf(s.Storage); got != c.storage {
			t.Errorf("%s: storage %q, want %q", name, got, c.storage)
		}
		if n != c.multiplier {
			t.Errorf("%s: multiplier %d, want %d", name, n, c.multiplier)
		}
		var ports []int
		for _, p := range s.ports() {
			ports = append(ports, p.port)
		}
		if !slices.Equal(ports, c.ports) {
			t.Errorf("%s: ports %v, want %v", name, ports, c.ports)
		}
	}
}

func TestInvalidConfiguration(t *testing.T) {
	for name, text := range map[string]string{
		"broken": `storage "raft" {`, "deep": strings.Repeat("[", 2000), "long": strings.Repeat(" ", 1<<20+1),
		"an invalid boolean": "enable_response_header_hostname = \"maybe\"", "no block": `storage = "raft"`,
	} {
		var s settings
		if err := s.read("a.hcl", text); err == nil || !strings.HasPrefix(err.Error(), "a.hcl") || strings.Contains(err.Error(), "\n") {
			t.Errorf("%s: %v, want one line that names the file", name, err)
		}
	}
}

// Credentials in the same Secret as the configuration are ignored.
func TestConfigurationInASecret(t *testing.T) {
	target := bankVaults().find(t, File{})
	files, err := target.ConfigFiles(t.Context())
	if err != nil || len(files) != 1 || !strings.Contains(files["Secret raw/vault-config.json"], "performance_multiplier") {
		t.Errorf("files %v (%v), want only the configuration", files, err)
	}
}

// The official image writes the variable to a file.
func TestConfigurationInAVariable(t *testing.T) {
	s := helmRaft()
	s.config = nil
	s.edit = func(set *appsv1.StatefulSet) {
		vault := &set.Spec.Template.Spec.Containers[0]
		vault.Env = append(vault.Env, corev1.EnvVar{Name: "VAULT_LOCAL_CONFIG", Value: `{"storage": {"raft": {"path": "/vault/file"}}, "disable_mlock": true}`})
	}
	found := s.find(t, File{})
	files, err := found.ConfigFiles(t.Context())
	if err != nil || len(files) != 1 || storagePath(files, corev1.PodSpec{}) != "/vault/file" {
		t.Errorf("files %v (%v), want that of the variable, with its path", files, err)
	}
	for file, want := range map[string]string{
		"variable VAULT_LOCAL_CONFIG.hcl": "variable VAULT_LOCAL_CONFIG", "Secret raw/vault.json": "Secret raw/vault.json", "vault-config/vault.hcl": "ConfigMap vault-config/vault.hcl",
	} {
		if got := SourceOf(file); got != want {
			t.Errorf("%s is called %q, want %q", file, got, want)
		}
	}
}

func TestPorts(t *testing.T) {
	spec := corev1.PodSpec{Containers: []corev1.Container{
		{Name: "vault", Env: []corev1.EnvVar{{Name: "VAULT_ADDR", Value: "https://127.0.0.1:8300/"}}, Ports: []corev1.ContainerPort{{Name: "https", ContainerPort: 8400}, {Name: "https-internal", ContainerPort: 8201}}},
		{Name: "exporter", Ports: []corev1.ContainerPort{{Name: "http", ContainerPort: 9102}}},
	}}
	var s settings
	if err := s.read("a.hcl", `listener "tcp" { address = "[::]:8443" }`); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		explicit int
		want     []int
	}{"target file": {9000, []int{9000}}, "found": {0, []int{8443, 8300, 8400, 8200}}} {
		var got []int
		for _, p := range portsOf(c.explicit, s, spec, "vault") {
			got = append(got, p.port)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}

func FuzzSettings(f *testing.F) {
	f.Add(`storage "raft" { performance_multiplier = "1" }` + "\n" + `listener "tcp" { address = "[::]:8200" }`)
	f.Add(`{"listener": [{"tcp": {"address": "a:1"}}], "storage": {"raft": {}}, "disable_standby_reads": "true"}`)
	f.Add(`a = "\u"`)
	f.Fuzz(func(t *testing.T, text string) {
		var s settings
		if err := s.read("a.hcl", text); err != nil && strings.Contains(err.Error(), "\n") {
			t.Errorf("error %q, want one line", err)
		}
		_, _, _ = s.multiplier()
		for _, p := range s.ports() {
			if p.port < 1 || p.port > 65535 {
				t.Errorf("port %d in %q", p.port, text)
			}
		}
	})
}
