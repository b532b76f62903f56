package tls

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func TestRefusesPlaintext(t *testing.T) {
	for name, c := range map[string]struct {
		raw  string
		want string
	}{
		"Go's TLS listener":  {"HTTP/1.0 400 Bad Request\r\n\r\nClient sent an HTTP request to an HTTPS server.\n", ""},
		"closed":             {"", ""},
		"TLS alert":          {"\x15\x03\x01\x00\x02\x02\x16", ""},
		"Vault":              {"HTTP/1.1 200 OK\r\nContent-Type: application/json\r\n\r\n{\"initialized\":true,\"sealed\":false}", "served sys/health in plaintext (status 200) on port 8443"},
		"a sealed Vault":     {"HTTP/1.1 503 Service Unavailable\r\n\r\n{\"initialized\":true,\"sealed\":true}", "status 503"},
		"Vault that refuses": {"HTTP/1.1 400 Bad Request\r\n\r\n{\"errors\":[\"missing client token\"]}", "in plaintext"},
		"Vault by header":    {"HTTP/1.1 400 Bad Request\r\nX-Vault-Hostname: vault-0\r\n\r\n", "in plaintext"},
		"in chunks":          {"HTTP/1.1 400 Bad Request\r\nTransfer-Encoding: chunked\r\n\r\nd\r\n{\"errors\":[]}\r\n0\r\n\r\n", "in plaintext"},
		"a proxy":            {"HTTP/1.1 301 Moved\r\nLocation: https://x\r\n\r\n", "port 8443 of pod vault-0 responded to plain HTTP with status 301"},
	} {
		err := mismatch(t, parseResponse([]byte(c.raw)), rejectPlaintext("vault-0", 8443))
		testutil.WantError(t, name, err, c.want)
	}
}

func TestOnlyTLSListeners(t *testing.T) {
	config := func(text string) []any {
		var data struct{ Listeners []any }
		if err := json.Unmarshal([]byte(text), &data); err != nil {
			t.Fatal(err)
		}
		return data.Listeners
	}
	good := `{"config":{"address":"[::]:8200","tls_cert_file":"/c"},"type":"tcp"}`
	if err := mismatch(t, config(`{"listeners":[`+good+`]}`), allUseTLS()); err != nil {
		t.Error(err)
	}
	for name, text := range map[string]string{
		"loopback in clear":     `{"listeners":[` + good + `,{"config":{"address":"127.0.0.1:8300","tls_disable":true},"type":"tcp"}]}`,
		"disabled by a string":  `{"listeners":[{"config":{"tls_disable":"1"},"type":"tcp"}]}`,
		"disabled by a number":  `{"listeners":[{"config":{"tls_disable":1},"type":"tcp"}]}`,
		"a value that is weird": `{"listeners":[{"config":{"tls_disable":"maybe"},"type":"tcp"}]}`,
		"no listener":           `{"listeners":[]}`,
		"no listeners at all":   `{}`,
		"a listener unreadable": `{"listeners":[{"type":"tcp"}]}`,
	} {
		if err := mismatch(t, config(text), allUseTLS()); err == nil {
			t.Errorf("%s: passes", name)
		}
	}
	if err := mismatch(t, config(`{"listeners":[{"config":{"tls_disable":"false"},"type":"tcp"}]}`), allUseTLS()); err != nil {
		t.Errorf("tls_disable=false: %v", err)
	}
}

func TestNoPlainListenerIn(t *testing.T) {
	good := "listener \"tcp\" {\n  address = \"[::]:8200\"\n  # tls_disable = true\n  tls_disable = false\n}"
	if err := noPlainListenerIn(map[string]string{"vault-config/vault.hcl": good}); err != nil {
		t.Error(err)
	}
	if !mentionsListener(map[string]string{"a": good}) || mentionsListener(map[string]string{"a": "# listener\nui = true"}) {
		t.Error("mentionsListener misclassifies a file")
	}
	for _, text := range []string{
		"listener \"tcp\" {\n  tls_disable = 1\n}",
		"listener \"tcp\" { tls_disable = \"true\" }",
		`{"listener":{"tcp":{"address":"127.0.0.1:8200","tls_disable":true}}}`,
	} {
		err := noPlainListenerIn(map[string]string{"vault-config/vault.hcl": text})
		if err == nil || !strings.Contains(err.Error(), "vault-config/vault.hcl sets tls_disable") {
			t.Errorf("%q: %v", text, err)
		}
	}
}
