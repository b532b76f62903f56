package vaultcopy

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"
)

// Cloud KMS and Key Vault share their addresses with APIs in which a copy would delete live credentials, so a copy
// reaches them through a proxy that allows their host names. The names come only from the lists in this file: neither
// a configuration nor a credential can add the host of another API. A copy never reaches the cloud's metadata
// server.

// Keys of seal.settings for variables that have no setting in a stanza.
const (
	defaultCredentials = "application_default_credentials"
	federatedToken     = "federated_token"
	authorityHost      = "authority_host"
)

const federatedTokenVariable = "AZURE_FEDERATED_TOKEN_FILE"

const (
	googleKeyHost = "cloudkms.googleapis.com"
	// googleTokenHost is not the older accounts.google.com, at which the Google Cloud secrets engine revokes tokens.
	googleTokenHost = "oauth2.googleapis.com"
)

// prepareGoogle selects the credentials file or the Workload Identity of a gcpckms seal, and the hosts that it needs.
func (s *seal) prepareGoogle(from sealSource) error {
	const fix = "create a key for a service account that has only roles/cloudkms.cryptoKeyEncrypterDecrypter and roles/cloudkms.viewer on the seal's key, store its JSON as GOOGLE_CREDENTIALS " + provide
	if err := s.require("GOOGLE_PROJECT", "GOOGLE_REGION", "VAULT_GCPCKMS_SEAL_KEY_RING", "VAULT_GCPCKMS_SEAL_CRYPTO_KEY"); err != nil {
		return err
	}
	text := strings.TrimSpace(cmp.Or(from.overrides["GOOGLE_CREDENTIALS"], from.overrides["GOOGLE_APPLICATION_CREDENTIALS"]))
	_, supplied := from.overrides["GOOGLE_CREDENTIALS"]
	_, suppliedDefault := from.overrides["GOOGLE_APPLICATION_CREDENTIALS"]
	if !supplied && !suppliedDefault { // an empty key must not select the pod's identity
		file := cmp.Or(s.settings["credentials"], s.settings[defaultCredentials])
		if file == "" {
			s.hosts = []string{googleKeyHost}
			return s.useIdentity(from, fix)
		}
		if strings.HasPrefix(file, "{") { // Vault reads a path, which must not be confused with a secret
			return errors.New("this Vault has no Google credentials file, but JSON in place of its path: " + fix)
		}
		var err error
		if text, err = from.file(file); err != nil {
			return fmt.Errorf("reading the credentials file of the seal: %w", err)
		}
	}
	var credentials struct {
		Type     string `json:"type"`
		TokenURI string `json:"token_uri"`
		Universe string `json:"universe_domain"`
	}
	switch err := json.Unmarshal([]byte(text), &credentials); {
	case err != nil: // the error could quote the file
		return errors.New("the Google credentials of the seal are not a JSON object: " + fix)
	case credentials.Type != "service_account" && credentials.Type != "authorized_user":
		return errors.New("the Google credentials of the seal are neither a service account key nor a user's, so they depend on a token source that a copy cannot reach: " + fix)
	case !slices.Contains([]string{"", "https://" + googleTokenHost + "/token"}, credentials.TokenURI), !slices.Contains([]string{"", "googleapis.com"}, credentials.Universe):
		return errors.New("the Google credentials of the seal use another token source than " + googleTokenHost + ", at which a copy could revoke live tokens: " + fix)
	}
	delete(s.settings, defaultCredentials)
	s.files["credentials"], s.settings["credentials"] = text, path.Join(sealDir, "credentials")
	s.hosts = []string{googleKeyHost, googleTokenHost}
	return nil
}

var (
	// keyVaultDomains maps the names of Azure's clouds, in upper case, to the domain of their key vaults.
	keyVaultDomains = map[string]string{
		"": "vault.azure.net", "AZURECLOUD": "vault.azure.net", "AZUREPUBLICCLOUD": "vault.azure.net", "AZURECHINACLOUD": "vault.azure.cn",
		"AZUREUSGOVERNMENT": "vault.usgovcloudapi.net", "AZUREUSGOVERNMENTCLOUD": "vault.usgovcloudapi.net",
	}
	keyVaultHost = regexp.MustCompile(`^[a-z0-9-]+\.(vault|managedhsm)\.(azure\.net|azure\.cn|usgovcloudapi\.net)$`)
	// azureLoginHosts starts with the default, which Vault uses in every cloud unless AZURE_AUTHORITY_HOST is set.
	azureLoginHosts = []string{"login.microsoftonline.com", "login.microsoftonline.us", "login.chinacloudapi.cn", "login.partner.microsoftonline.cn"}
)

// prepareAzure selects the credentials of an azurekeyvault seal, and the hosts that it needs.
func (s *seal) prepareAzure(from sealSource) error {
	for _, key := range []string{"tenant_id", "client_id", "client_secret"} {
		value, err := from.dereference(s.settings[key])
		if err != nil {
			return fmt.Errorf("reading %s of the seal: %w", key, err)
		}
		s.settings[key] = value
		if value == "" {
			delete(s.settings, key)
		}
	}
	tokenFile := s.settings[federatedToken]
	delete(s.settings, federatedToken)
	if s.settings["client_secret"] == "" && tokenFile == "" {
		return errors.New("this Vault has neither a client secret nor Workload Identity, and a copy cannot reach the metadata service for a managed identity: create a service principal that may only get, wrap and unwrap with the seal's key, store AZURE_TENANT_ID, AZURE_CLIENT_ID and AZURE_CLIENT_SECRET " + provide)
	}
	if err := s.require("AZURE_TENANT_ID", "AZURE_CLIENT_ID", "VAULT_AZUREKEYVAULT_VAULT_NAME", "VAULT_AZUREKEYVAULT_KEY_NAME"); err != nil {
		return err
	}
	host := strings.ToLower(s.settings["vault_name"] + "." + cmp.Or(s.settings["resource"], keyVaultDomains[strings.ToUpper(s.settings["environment"])]))
	if !keyVaultHost.MatchString(host) {
		return fmt.Errorf("the key service %q is not a Key Vault or Managed HSM in a known Azure cloud: check vault_name, resource and environment of the seal", host)
	}
	login, err := url.Parse(cmp.Or(s.settings[authorityHost], "https://"+azureLoginHosts[0]))
	if err != nil || login.Scheme != "https" || !slices.Contains(azureLoginHosts, strings.ToLower(login.Host)) {
		return errors.New("AZURE_AUTHORITY_HOST of the seal is not an HTTPS URL of Microsoft Entra ID: a copy supports " + strings.Join(azureLoginHosts, ", "))
	}
	s.hosts = []string{host, strings.ToLower(login.Host)}
	if s.settings["client_secret"] == "" {
		s.variables[federatedTokenVariable] = path.Join(sealDir, federatedToken)
		s.renewToken = func() (string, error) { return from.file(tokenFile) }
	}
	return s.renew()
}

// renew updates the federated token, which may expire soon after it was read.
func (s *seal) renew() error {
	if s.renewToken == nil {
		return nil
	}
	token, err := s.renewToken()
	if err != nil {
		return fmt.Errorf("reading the Workload Identity token of the seal: %w", err)
	}
	s.files[federatedToken] = token
	return nil
}

var variableReference = regexp.MustCompile(`^env://([A-Za-z_]\w*)$`)

// dereference resolves the prefixes file://, env:// and string://, which Vault accepts in a seal's credentials.
func (from sealSource) dereference(value string) (string, error) {
	if file, ok := strings.CutPrefix(value, "file://"); ok {
		text, err := from.file(file)
		return strings.TrimSpace(text), err
	}
	if name := variableReference.FindStringSubmatch(value); name != nil {
		values, err := from.variables(name[1])
		return strings.TrimSpace(values[name[1]]), err
	}
	return strings.TrimPrefix(value, "string://"), nil
}
