package target

import (
	"strings"
	"testing"
)

// For any content, the error of a target file is one line that names the file.
func FuzzTargetFile(f *testing.F) {
	f.Add("namespace: secrets\nservices: {active: keeper-active, clients: [keeper]}\ntls: {serverName: a.example.org, caSecret: b}\noutside: probe.example.org:443\n")
	f.Add("ingress: [{host: a, address: b}, {host: c}]\ncustody: {prefix: vault}\n")
	f.Add("namespace: a\nnamespace: b\n")
	f.Add("tls: {plaintext: \"yes\"}\nservises: 7\n")
	f.Add("a: &a [b]\nnamespace: *a\n? {}\n: - !!binary x\n")
	f.Add(strings.Repeat("[", 100))
	f.Fuzz(func(t *testing.T, text string) {
		if _, _, err := fileFormat.Parse("vault.yaml", []byte(text)); err != nil && (!strings.HasPrefix(err.Error(), "target file vault.yaml") || strings.Contains(err.Error(), "\n")) {
			t.Errorf("error %q, want one line that names the file", err)
		}
	})
}
