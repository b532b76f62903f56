package target

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func writeFile(t *testing.T, text string) string {
	return testutil.WriteFile(t, filepath.Join(t.TempDir(), "target.yaml"), text)
}

func TestTargetFile(t *testing.T) {
	f, err := LoadFile(writeFile(t, `
namespace: secrets
statefulSet: keeper
services:
  active: keeper-active
  clients: [keeper, keeper-active]
tls:
  serverName: vault.example.org
  caSecret: keeper-tls
ingress:
  - host: vault.example.org
    address: 203.0.113.5
custody:
  configMap: vault/vault-custody
  prefix: keeper
outside: probe.example.org:443
`))
	if err != nil {
		t.Fatal(err)
	}
	if got := f.Namespace; got != "secrets" {
		t.Errorf("Namespace = %q, want secrets", got)
	}
	if got := f.StatefulSet; got != "keeper" {
		t.Errorf("StatefulSet = %q, want keeper", got)
	}
	if want := []string{"keeper", "keeper-active"}; !slices.Equal(f.Services.Clients, want) {
		t.Errorf("Services.Clients = %v, want %v", f.Services.Clients, want)
	}
	if got := f.TLS.CASecret; got != "keeper-tls" {
		t.Errorf("TLS.CASecret = %q, want keeper-tls", got)
	}
	if got := f.Ingress[0].Address; got != "203.0.113.5" {
		t.Errorf("Ingress[0].Address = %q, want 203.0.113.5", got)
	}
	if got := f.Custody.Prefix; got != "keeper" {
		t.Errorf("Custody.Prefix = %q, want keeper", got)
	}
	if got := f.Outside; got != "probe.example.org:443" {
		t.Errorf("Outside = %q, want probe.example.org:443", got)
	}
	if f.TLS.Plaintext != nil {
		t.Errorf("TLS.Plaintext = %v, want nil", f.TLS.Plaintext)
	}
	if f, err := LoadFile(writeFile(t, "# nothing but this\n")); err != nil || f.Namespace != "" {
		t.Errorf("an empty file: %+v, %v", f, err)
	}
}

func TestPathsAreRelativeToTheTargetFile(t *testing.T) {
	path := writeFile(t, "tokenFile: token\n")
	if err := os.WriteFile(filepath.Join(filepath.Dir(path), "token"), []byte("hvs.x\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	f, err := LoadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if content, err := f.read("tokenFile", f.TokenFile); err != nil || string(content) != "hvs.x\n" {
		t.Errorf("token of %d bytes, %v", len(content), err)
	}
	if _, err := f.read("tls.caFile", "absent"); err == nil || !strings.Contains(err.Error(), "tls.caFile") {
		t.Errorf("a file that is not there: %v", err)
	}
}

func TestBadTargetFilesAreOneClearSentence(t *testing.T) {
	for want, text := range map[string]string{
		`line 2: unknown field "servises" in the file: valid fields are namespace, statefulSet, container`: "namespace: a\nservises:\n  active: b\n",
		`line 3: unknown field "aktive" in services: valid fields are active,`:                             "services:\n  # which\n  aktive: b\n",
		"line 1: namespace must be a string":                                                               "namespace: [a]\n",
		"line 2: services.clients must be a list":                                                          "services:\n  clients: vault, web\n",
		"line 2: tls.plaintext must be true or false":                                                      "tls:\n  plaintext: perhaps\n",
		"line 1: tls must be a mapping":                                                                    "tls: none please\n",
		"line 1: the file must be a mapping":                                                               "- namespace: a\n",
		"line 2: namespace is already set on line 1":                                                       "namespace: a\nnamespace: b\n",
		"line 3: namespace is already set on line 1":                                                       "namespace: a\nport: 1\nNamespace: b\n",
		"line 2: unsealer is already set on line 1":                                                        "unsealer: operator\nUnsealer: none\n",
		"line 3: namespace is in a second YAML document":                                                   "tokenFile: t\n---\nnamespace: staging\n",
		`line 2: invalid statefulSet "keeper."`:                                                            "namespace: vault\nstatefulSet: keeper.\n",
		`line 3: unknown field "sharesFlie"`:                                                               "namespace: a\n---\nsharesFlie: keys\n",
		"line 1: namespace has no value":                                                                   "namespace:\n",
		"line 1: invalid YAML":                                                                             "namespace: [a\n",
		"line 2: invalid port 70000":                                                                       "namespace: a\nport: 70000\n",
		"line 1: port must be an integer":                                                                  "port: https\n",
		`invalid activeLabel "vault-active=true": use only the label key`:                                  "activeLabel: vault-active=true\n",
		"invalid performanceMultiplier 50: use the value in the storage":                                   "performanceMultiplier: 50\n",
		`invalid storage "raft, on disks": use the type of the storage stanza`:                             "storage: raft, on disks\n",
		"keep one of caFile, caConfigMap and caSecret":                                                     "tls: {caFile: a, caSecret: b}\n",
		"tls.plaintext is true, but tls also specifies a CA":                                               "tls: {plaintext: true, caSecret: b}\n",
		"tls.caKey requires tls.caConfigMap or tls.caSecret":                                               "tls: {caKey: ca.crt}\n",
		"custody requires project":                                                                         "custody: {prefix: vault}\n",
		"line 3: ingress[1] requires both host and address":                                                "ingress:\n- {host: a, address: b}\n- {host: c}\n",
		`line 1: outside is "example.org", which is not HOST:PORT: use an external host`:                   "outside: example.org\n",
	} {
		path := writeFile(t, text)
		_, err := LoadFile(path)
		if err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), path) {
			t.Errorf("%q: %v, want the file and %q", text, err, want)
		}
	}
	if _, err := LoadFile(filepath.Join(t.TempDir(), "none.yaml")); err == nil || !strings.Contains(err.Error(), "cannot read the target file") {
		t.Errorf("no file: %v", err)
	}
}

func TestOutside(t *testing.T) {
	for place, want := range map[string]string{
		"":                        "",
		"probe.example.org:443":   "",
		"Probe.Example.org.:8443": "",
		"gateway:80":              "",
		"203.0.113.7:443":         "",
		"10.1.2.3:65535":          "", // outside the cluster, but not a public address
		"[2001:db8::7]:443":       "",
		"2001:db8::7:443":         "not HOST:PORT",
		"[2001:db8::7]":           "not HOST:PORT",
		"https://example.org:443": "not HOST:PORT",
		"example.org:https":       "port is not a number",
		"example.org:0":           "port is not a number",
		"example.org:65536":       "port is not a number",
		"example.org:":            "port is not a number",
		":443":                    "neither an IP address nor an external DNS name",
		"300.1.1.1:443":           "neither an IP address nor an external DNS name",
		"203.0.113:443":           "neither an IP address nor an external DNS name",
		"exa mple.org:443":        "neither an IP address nor an external DNS name",
		"example.org/path:443":    "neither an IP address nor an external DNS name",
		"localhost:443":           "neither an IP address nor an external DNS name",
		"127.0.0.1:443":           "not routed beyond the node",
		"[::1]:443":               "not routed beyond the node",
		"0.0.0.0:443":             "not routed beyond the node",
		"[::ffff:127.0.0.1]:443":  "not routed beyond the node",
		"169.254.1.1:443":         "not routed beyond the node",
		"[fe80::1%eth0]:443":      "not routed beyond the node",
		"224.0.0.1:443":           "not routed beyond the node",
	} {
		err := checkOutside(place)
		testutil.WantError(t, place, err, want)
		if err != nil && !strings.Contains(err.Error(), "such as probe.example.org:443") {
			t.Errorf("%q: the error has no example: %v", place, err)
		}
	}
}

// These values are read as text, and must not be mistaken for the name of a component.
func TestNoMeansNoComponent(t *testing.T) {
	for value, exists := range map[string]bool{"no": false, "false": false, "none": false, "our operator": true} {
		file, err := LoadFile(writeFile(t, "fence: "+value+"\nunsealer: "+value))
		if err != nil {
			t.Fatal(err)
		}
		traits, err := helmRaft().find(t, file).Traits(t.Context())
		if err != nil || traits.Fence != exists || (traits.Unsealer != "") != exists {
			t.Errorf("%s: fence %t, unsealer %q (%v)", value, traits.Fence, traits.Unsealer, err)
		}
	}
}

func TestFileAsPeopleTypeIt(t *testing.T) {
	f, warnings, err := fileFormat.Parse("target.yaml", []byte("storage: Raft\nbackup: {maxAge: 1 day}\n"))
	if err != nil || len(warnings) > 0 || f.Storage != "raft" || f.Backup.MaxAge.Or(0).Hours() != 24 {
		t.Errorf("got %+v, %q and %v", f, warnings, err)
	}
	_, warnings, err = fileFormat.Parse("target.yaml", []byte("# namespace: vault\n"))
	if err != nil || len(warnings) != 1 {
		t.Errorf("an empty file: got %q and %v, want one warning", warnings, err)
	}
}
