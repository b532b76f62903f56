package vaulthcl

import (
	"fmt"
	"strings"
	"testing"
)

var equivalentConfigs = map[string]string{
	"HCL": `api_addr = "https://vault:8200"
enable_unauthenticated_access = ["rekey", "generate-root"]
listener "tcp" { tls_disable = 1 }
listener "tcp" { address = "[::]:8300", cluster_address = "[::]:9000" }
Storage "Raft" {
  path = "/data"
  retry_join { leader_api_addr = "https://a" }
  retry_join = [{ auto_join = "provider=k8s" }]
}
backend "file" {}
ha_backend "consul" {}
seal "transit" { disabled = true }
kms "awskms" {}
service_registration "kubernetes" {}`,
	"JSON on one line": `{"enable_unauthenticated_access": ["rekey", "generate-root"], "api_addr": "https://vault:8200", ` +
		`"listener": [{"tcp": {"tls_disable": "1"}}, {"tcp": {"address": "[::]:8300", "cluster_address": "[::]:9000"}}], ` +
		`"storage": {"raft": {"path": "/data", "retry_join": [{"leader_api_addr": "https://a"}, {"auto_join": "provider=k8s"}]}}, ` +
		`"backend": {"file": {}}, "ha_backend": [{"consul": {}}], "seal": {"transit": {"disabled": "true"}}, "kms": {"awskms": {}}, ` +
		`"service_registration": {"kubernetes": {}}}`,
}

func mustLoad(t *testing.T, texts ...string) (c Config) {
	t.Helper()
	for i, text := range texts {
		root, err := Parse(File{Name: fmt.Sprint("file", i), Order: i}, text)
		if err != nil {
			t.Fatalf("%v in:\n%s", err, text)
		}
		c.Add(root)
	}
	return c
}

func expect(t *testing.T, want string, values ...any) {
	t.Helper()
	if got := fmt.Sprintln(values...); got != want+"\n" {
		t.Errorf("got  %swant %s", got, want)
	}
}

func TestHCLAndJSONGiveTheSameModel(t *testing.T) {
	for name, text := range equivalentConfigs {
		t.Run(name, func(t *testing.T) {
			c := mustLoad(t, text)
			expect(t, mustLoad(t, equivalentConfigs["HCL"]).Files[0].HCL(), c.Files[0].HCL())
			expect(t, `[storage "raft"] [ha_backend "consul"] [service_registration "kubernetes"] []`, c.Storage, c.HAStorage, c.ServiceRegistration, c.Repeated)
			expect(t, `[kms "awskms"] [seal "transit" kms "awskms"]`, c.Seals, c.DeclaredSeals)
			for i, want := range []string{"127.0.0.1 8200 8201 true true", ":: 8300 9000 false false"} {
				l := TCPListeners(c.Listeners)[i]
				expect(t, want, l.Host, l.Port, l.ClusterPort, l.Loopback, l.Plaintext)
			}
			joins := RetryJoins(c.Storage...)
			expect(t, "https://a provider=k8s 1", joins[0].LeaderAddress, joins[1].AutoJoin, c.Files[0].Lines["api_addr"])
			expect(t, "true true false true", IsServerConfig(text), Declares(text, "service_registration"), Declares(text, "path"), c.Files[0].Contains("path"))
		})
	}
}

func TestLaterFileTakesPrecedence(t *testing.T) {
	c := mustLoad(t, `ui = true storage "file" {} storage "s3" {}`, `ui = false storage "raft" {}`, `log_level = "info"`)
	value, file := c.Setting("ui")
	storage, only := c.OnlyStorage()
	expect(t, `false file1 storage "raft" true [storage "s3"]`, value, file.Name, storage, only, c.Repeated)

	_, only = Load(map[string]string{"a": `storage "file" {}`, "b": `storage "raft" {}`, "c": "-----BEGIN"}).OnlyStorage()
	if only {
		t.Error("the storage of two files in one directory is not ambiguous")
	}
}

func TestEditsPreserveTheSyntax(t *testing.T) {
	settings := mustLoad(t, `api_addr = "a\"b" "4xx" = ["a", "b"] storage "raft" { retry_join { a = 1 } retry_join { a = 2 } }`).Files[0]
	for name, text := range equivalentConfigs {
		t.Run(name, func(t *testing.T) {
			edited, err := With(text, settings)
			if err == nil {
				edited, err = WithListenerSettings(edited, Attributes{"tls_disable": "false"})
			}
			if err != nil || IsJSON(edited) != IsJSON(text) || CheckSyntax(edited) != nil {
				t.Fatalf("error %v, result:\n%s", err, edited)
			}
			c := mustLoad(t, edited)
			expect(t, settings.Blocks[0].HCL(), c.Storage[0].HCL())
			expect(t, `a"b [a b] [false false] [kms "awskms"]`, c.Files[0].Attributes["api_addr"], c.Files[0].Lists["4xx"], Settings(edited, "tls_disable"), c.Seals)
		})
	}
}

func TestConfigurationInAScript(t *testing.T) {
	script := strings.Join([]string{"cat >vault.hcl <<END", `listener "tcp" { tls_disable = 1 }`, `storage \"raft\" {}`, `# seal "awskms" {}`, "END"}, "\n")
	stanzas := Outline(File{}, script)
	expect(t, `[listener "tcp" storage "raft"] true`, stanzas, stanzas[0].Enabled("tls_disable"))
	expect(t, "true false", Declares(script, "storage"), Declares(script, "seal"))
}
