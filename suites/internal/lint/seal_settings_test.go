package lint

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// withVariables adds pairs of a name and a value after the other variables, so that they take precedence.
func withVariables(pairs ...string) []string {
	var items string
	for pair := range slices.Chunk(pairs, 2) {
		items += fmt.Sprintf("            - {name: %s, value: %q}\n", pair[0], pair[1])
	}
	return []string{probe, items + probe}
}

const (
	googleSeal  = `seal "gcpckms" { region = "europe-west1" }`
	azureSeal   = `seal "azurekeyvault" { vault_name = "team", key_name = "unseal" }`
	transitSeal = `seal "transit" { address = "https://keys.example.com" }`
)

func sealWith(stanza string, variables ...string) []string {
	return append(withVariables(variables...), seal, stanza)
}

func TestSettingsOfSeals(t *testing.T) {
	const oci = `seal "ocikms" { key_id = "ocid1.key.oc1.a", crypto_endpoint = "https://a.example.com" }`
	runSeverityCases(t, "OPS-18", map[string]severityCase{
		"a comma in a variable":   {sealWith(googleSeal, "GOOGLE_REGION", "europe-west1,"), `error variable GOOGLE_REGION: "europe-west1,"`},
		"a zone":                  {sealWith(googleSeal, "GOOGLE_REGION", "europe-west1-b"), "warning usual form for region"},
		"a multi-region":          {edits: sealWith(googleSeal, "GOOGLE_REGION", "nam-eur-asia1")},
		"an overridden mistake":   {edits: sealWith(`seal "gcpckms" { region = "europe-west1," }`)},
		"a resource name":         {sealWith(googleSeal, "VAULT_GCPCKMS_SEAL_KEY_RING", "projects/a/keyRings/b"), "error key_ring"},
		"JSON instead of a path":  {sealWith(googleSeal, "GOOGLE_CREDENTIALS", `{"type": "service_account"}`), "error its value is not"},
		"another seal's variable": {edits: withVariables("GOOGLE_REGION", "a,")},

		"a mistake in the stanza": {sealWith(`seal "awskms" { region = "eu-west-1 " }`), "error region"},
		"a newline":               {withVariables("VAULT_AWSKMS_SEAL_KEY_ID", "alias/vault\n"), "error kms_key_id"},
		"an alias without prefix": {withVariables("VAULT_AWSKMS_SEAL_KEY_ID", "vault"), "warning kms_key_id"},
		"an ARN": {edits: withVariables("AWS_REGION", "us-gov-west-1", "VAULT_AWSKMS_SEAL_KEY_ID",
			"arn:aws-us-gov:kms:us-gov-west-1:111122223333:key/1234abcd-12ab-34cd-56ef-1234567890ab")},
		"half of an access key":  {withVariables("AWS_ACCESS_KEY_ID", "AKIA2345"), "warning nor AWS_SECRET_ACCESS_KEY"},
		"no credentials file":    {withVariables("AWS_SHARED_CREDENTIALS_FILE", "/aws/credentials"), "warning no volume provides"},
		"a token from a webhook": {edits: withVariables("AWS_WEB_IDENTITY_TOKEN_FILE", "/var/run/secrets/eks/token")},

		"a URL as the name":      {sealWith(azureSeal, "VAULT_AZUREKEYVAULT_VAULT_NAME", "https://a.vault.azure.net"), "error vault_name"},
		"an unknown cloud":       {sealWith(azureSeal, "AZURE_ENVIRONMENT", "public"), "error environment"},
		"a known cloud":          {edits: sealWith(azureSeal, "AZURE_ENVIRONMENT", "AzureChinaCloud")},
		"a secret of no client":  {sealWith(azureSeal, "AZURE_TENANT_ID", "a", "AZURE_CLIENT_SECRET", "b"), "warning nor AZURE_CLIENT_ID"},
		"an endpoint is missing": {sealWith(oci), "error no management_endpoint"},
		"Alibaba Cloud":          {sealWith(`seal "alicloudkms" { kms_key_id = "a" }`, "ALICLOUD_REGION", "'cn-hangzhou'"), "error region"},

		"no scheme":             {sealWith(`seal "transit" { address = "keys.example.com:8200" }`, "VAULT_TOKEN", "a"), "error address"},
		"no token":              {sealWith(transitSeal), "warning nor VAULT_TOKEN"},
		"a token from an agent": {edits: sealWith(`seal "transit" { address = "http://127.0.0.1:8100" }`)},
		"the stanza's address":  {edits: sealWith(transitSeal, "VAULT_TOKEN", "a", "VAULT_ADDR", "localhost:8200")},
	})
}

func TestPlaceholdersInASealAreNoFinding(t *testing.T) {
	for _, value := range []string{"${REGION}", "<path:a#b>", "{{ region }}", "__REGION__", "vault:secret/data/a#b", "ref+vault://a", "#{region}#"} {
		runSeverityCases(t, "OPS-18", map[string]severityCase{value: {edits: sealWith(googleSeal, "GOOGLE_REGION", value)}})
	}
}

func TestInvalidCredentialOfASealIsNotShown(t *testing.T) {
	result := run(t, edited(t, sealWith(transitSeal, "VAULT_TOKEN", "hunter2\n")...), Options{})
	wantMessage(t, result, Error, "OPS-18", "variable VAULT_TOKEN: its value is not a valid value for token")
	if strings.Contains(fmt.Sprintf("%+v", result.Findings), "hunter2") {
		t.Errorf("a finding has the token: %+v", result.Findings)
	}
}

func TestInvalidVariableOfASealHasItsLine(t *testing.T) {
	text := edited(t, seal, googleSeal, "value: global", "value: 'global,'")
	wantFinding(t, text, run(t, text, Options{}), "OPS-18", "GOOGLE_REGION")
}

func TestFilesOfSeals(t *testing.T) {
	runSeverityCases(t, "OPS-23", map[string]severityCase{
		"on no volume":      {sealWith(googleSeal, "GOOGLE_APPLICATION_CREDENTIALS", "/gcp/key.json"), "error /gcp/key.json, which is on no volume"},
		"not in the object": {sealWith(googleSeal, "GOOGLE_CREDENTIALS", "/vault/config/key.json"), "error does not provide the file"},
		"reported once":     {sealWith(`seal "gcpckms" { credentials = "/vault/config/key.json" }`), "error does not provide the file"},
		"in another Secret": {edits: sealWith(googleSeal, "GOOGLE_CREDENTIALS", "/vault/tls/key.json")},
		"a custom image":    {edits: append(sealWith(googleSeal, "GOOGLE_CREDENTIALS", "/gcp/key.json"), "hashicorp/vault:", "example.com/vault:")},
		"the CA of transit": {sealWith(transitSeal, "VAULT_CACERT", "/ca/ca.crt"), "error VAULT_CACERT is /ca/ca.crt"},
	})
}
