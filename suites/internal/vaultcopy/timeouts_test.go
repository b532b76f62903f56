package vaultcopy

import (
	"slices"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
)

func TestTheTimeoutsOfACopy(t *testing.T) {
	const certificate = "-----BEGIN CERTIFICATE-----"
	for name, config := range map[string]string{
		"HCL": `default_max_request_duration = "5m"
listener "tcp" {
  http_read_timeout = "30s"
  telemetry {}
}
listener "tcp" { address = "127.0.0.1:8100" }`,
		"JSON": `{"listener": [{"tcp": {"address": "[::]:8200", "max_request_duration": 5}}, {"tcp": {"address": "127.0.0.1:8100"}}]}`,
	} {
		files := map[string]string{"config": config, "certificate": certificate}
		must(t, setTimeouts(files))
		for key, want := range map[string][]string{
			"default_max_request_duration": {revocationTimeout},
			"http_read_timeout":            {listenerTimeout, listenerTimeout},
			"max_request_duration":         {listenerTimeout, listenerTimeout},
		} {
			if got := vaulthcl.Settings(files["config"], key); !slices.Equal(got, want) {
				t.Errorf("%s: %s is %v, want %v in\n%s", name, key, got, want, files["config"])
			}
		}
		if files["certificate"] != certificate {
			t.Errorf("%s: the certificate changed to %s", name, files["certificate"])
		}
	}
}
