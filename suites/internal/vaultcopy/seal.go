package vaultcopy

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
	"github.com/vaultproof/vaultproof/suites/internal/vaultcopy/cloudlogin"
)

// The seals whose key service a copy can reach without reaching anything else.
const (
	transitSeal = "transit"
	awsSeal     = "awskms"
	googleSeal  = "gcpckms"
	azureSeal   = "azurekeyvault"
)

// sealVariables maps the environment variables of each seal to its settings.
var sealVariables = map[string]map[string]string{
	transitSeal: {
		"VAULT_ADDR": "address", "VAULT_TOKEN": "token", "VAULT_NAMESPACE": "namespace",
		"VAULT_CACERT": "tls_ca_cert", "VAULT_CLIENT_CERT": "tls_client_cert", "VAULT_CLIENT_KEY": "tls_client_key",
		"VAULT_TLS_SERVER_NAME": "tls_server_name", "VAULT_SKIP_VERIFY": "tls_skip_verify",
		"VAULT_TRANSIT_SEAL_KEY_NAME": "key_name", "TRANSIT_WRAPPER_KEY_NAME": "key_name",
		"VAULT_TRANSIT_SEAL_MOUNT_PATH": "mount_path", "TRANSIT_WRAPPER_MOUNT_PATH": "mount_path",
		"VAULT_TRANSIT_SEAL_DISABLE_RENEWAL": "disable_renewal", "TRANSIT_WRAPPER_DISABLE_RENEWAL": "disable_renewal",
	},
	awsSeal: {
		"AWS_ACCESS_KEY_ID": "access_key", "AWS_SECRET_ACCESS_KEY": "secret_key", "AWS_SESSION_TOKEN": "session_token",
		"AWS_REGION": "region", "AWS_DEFAULT_REGION": "region", "AWS_KMS_ENDPOINT": "endpoint",
		"VAULT_AWSKMS_SEAL_KEY_ID": "kms_key_id", "AWSKMS_WRAPPER_KEY_ID": "kms_key_id",
	},
	googleSeal: {
		"GOOGLE_CREDENTIALS": "credentials", "GOOGLE_APPLICATION_CREDENTIALS": defaultCredentials,
		"GOOGLE_PROJECT": "project", "GOOGLE_REGION": "region",
		"VAULT_GCPCKMS_SEAL_KEY_RING": "key_ring", "GCPCKMS_WRAPPER_KEY_RING": "key_ring",
		"VAULT_GCPCKMS_SEAL_CRYPTO_KEY": "crypto_key", "GCPCKMS_WRAPPER_CRYPTO_KEY": "crypto_key",
	},
	azureSeal: {
		"AZURE_TENANT_ID": "tenant_id", "AZURE_CLIENT_ID": "client_id", "AZURE_CLIENT_SECRET": "client_secret",
		federatedTokenVariable: federatedToken, "AZURE_AUTHORITY_HOST": authorityHost,
		"AZURE_ENVIRONMENT": "environment", "AZURE_AD_RESOURCE": "resource",
		"VAULT_AZUREKEYVAULT_VAULT_NAME": "vault_name", "AZUREKEYVAULT_WRAPPER_VAULT_NAME": "vault_name",
		"VAULT_AZUREKEYVAULT_KEY_NAME": "key_name", "AZUREKEYVAULT_WRAPPER_KEY_NAME": "key_name",
	},
}

var (
	// credentialSettings reach a copy as variables from a Secret, and never through its ConfigMap.
	credentialSettings = []string{"token", "access_key", "secret_key", "session_token", "tenant_id", "client_id", "client_secret", authorityHost}
	// fileSettings name files that a copy needs.
	fileSettings = []string{"tls_ca_cert", "tls_client_cert", "tls_client_key"}
	// awsIdentitySettings select credentials that require STS or a shared file.
	awsIdentitySettings = []string{"role_arn", "role_session_name", "web_identity_token_file", "shared_creds_filename", "shared_creds_profile"}
)

// sealDir is where a copy mounts the files of its seal.
const sealDir = "/vaultproof/seal"

// seal is the auto-unseal configuration of a copy.
type seal struct {
	kind string
	// settings are the stanza, without credentials.
	settings map[string]string
	// variables are the credentials by variable name, and files the contents of sealDir by file name.
	variables, files map[string]string
	// hosts are the key service and its token source, if a copy reaches them through the proxy.
	hosts []string
	// renewToken reads the current federated token of the original. It is nil if the seal uses none.
	renewToken func() (string, error)
	// login obtains a short-lived credential through Vault's pod. It is nil if the seal has credentials of its own.
	login cloudlogin.Login
}

// sealSource is where the original gets its seal's configuration.
type sealSource struct {
	// config has the configuration files.
	config map[string]string
	// variables returns the environment variables with these names that are not empty.
	variables func(names ...string) (map[string]string, error)
	file      func(path string) (string, error)
	exec      cloudlogin.Exec
	// overrides are the contents of --seal-secret.
	overrides map[string]string
}

// supportedSeal refuses a seal whose key service and credentials a copy cannot be given.
func supportedSeal(kind string) error {
	if sealVariables[kind] != nil {
		return nil
	}
	return fmt.Errorf("cannot copy a Vault with seal %s: a copy supports only %s. Restore a snapshot manually instead, behind an egress proxy that allows only the host names of the key service and its login",
		kind, strings.Join(slices.Sorted(maps.Keys(sealVariables)), ", "))
}

// read resolves the seal that the original runs with.
func (from sealSource) read(kind string) (*seal, error) {
	settings, err := stanzaOf(from.config, kind)
	if err != nil {
		return nil, err
	}
	names := slices.Sorted(maps.Keys(sealVariables[kind]))
	environment, err := from.variables(names...)
	if err != nil {
		return nil, err
	}
	// As in Vault, variables take precedence, except over the address, token and TLS settings of a transit stanza.
	stanza := maps.Clone(settings)
	hasTLS := slices.ContainsFunc(slices.Collect(maps.Keys(stanza)), func(key string) bool { return strings.HasPrefix(key, "tls_") && key != "tls_ca_path" })
	for _, name := range names {
		key := sealVariables[kind][name]
		fixed := (key == "address" || key == "token") && stanza[key] != "" || strings.HasPrefix(key, "tls_") && hasTLS
		if environment[name] != "" && !fixed {
			settings[key] = environment[name]
		}
	}
	if from.overrides["AWS_ACCESS_KEY_ID"] != "" { // replaces the whole identity
		for _, key := range slices.Concat(credentialSettings, awsIdentitySettings) {
			delete(settings, key)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(from.overrides)) {
		if slices.Contains(identityVariables[kind], name) {
			continue
		}
		key := sealVariables[kind][name]
		if key == "" {
			known := slices.Concat(names, identityVariables[kind])
			return nil, fmt.Errorf("the Secret of --seal-secret has the key %s, which is not a variable of seal %s: use %s", name, kind, strings.Join(known, ", "))
		}
		settings[key] = strings.TrimSpace(from.overrides[name])
	}
	s := &seal{kind: kind, settings: settings, variables: map[string]string{}, files: map[string]string{}}
	switch kind {
	case googleSeal:
		err = s.prepareGoogle(from)
	case azureSeal:
		err = s.prepareAzure(from)
	case awsSeal:
		err = s.prepareAWS(from)
	default:
		err = s.checkTransit()
	}
	if err == nil && s.hosts != nil {
		err = s.copyTrust(from)
	}
	if err != nil {
		return nil, err
	}
	return s, s.separate(from)
}

// stanzaOf returns the settings of the enabled seal stanza; empty if the seal is configured only by variables.
func stanzaOf(config map[string]string, kind string) (map[string]string, error) {
	var parsed vaulthcl.Config
	for _, name := range slices.Sorted(maps.Keys(config)) {
		if !podspec.HasConfigExtension(name) || !strings.Contains(config[name], kind) {
			continue
		}
		root, err := vaulthcl.Parse(vaulthcl.File{Name: name}, config[name])
		if err != nil {
			return nil, fmt.Errorf("reading the seal stanza in %s: %w", name, err)
		}
		parsed.Add(root)
	}
	settings := map[string]string{}
	for _, seal := range parsed.Seals.OfType(kind) {
		maps.Copy(settings, seal.Attributes)
	}
	return settings, nil
}

// provide ends the errors for a setting that the user can supply.
const provide = "in a Secret in Vault's namespace, and pass its name to --seal-secret"

// checkTransit reports what to provide if a transit seal depends on something that a copy cannot have.
func (s *seal) checkTransit() error {
	switch {
	case s.settings["token"] == "":
		return errors.New("cannot find the token of the transit seal in Vault's configuration or environment: create a token that may only encrypt and decrypt with the seal's key, store it as VAULT_TOKEN " + provide)
	case s.settings["tls_ca_path"] != "":
		return errors.New("a copy does not support tls_ca_path in the transit seal: use tls_ca_cert")
	}
	return s.require("VAULT_ADDR", "VAULT_TRANSIT_SEAL_KEY_NAME", "VAULT_TRANSIT_SEAL_MOUNT_PATH")
}

// require returns an error unless the settings of these variables are known.
func (s *seal) require(variables ...string) error {
	for _, name := range variables {
		if key := sealVariables[s.kind][name]; s.settings[key] == "" {
			return fmt.Errorf("cannot find %s of seal %s in Vault's configuration or environment: store it as %s %s", key, s.kind, name, provide)
		}
	}
	return nil
}

// separate moves the credentials out of the stanza, and reads the files that it names.
func (s *seal) separate(from sealSource) error {
	for name, key := range sealVariables[s.kind] {
		value := s.settings[key]
		switch {
		case value == "":
		case slices.Contains(credentialSettings, key):
			s.variables[name] = value
			delete(s.settings, key)
		case slices.Contains(fileSettings, key):
			content, err := from.file(value)
			if err != nil {
				return fmt.Errorf("reading %s of the seal: %w", key, err)
			}
			s.files[key], s.settings[key] = content, path.Join(sealDir, key)
		}
	}
	return nil
}

// stanza is the seal as a setting for the configuration of a copy.
func (s *seal) stanza() vaulthcl.Block {
	return vaulthcl.Block{Blocks: vaulthcl.Blocks{{Name: "seal", Type: s.kind, Attributes: s.settings}}}
}

// address is the URL of the key service.
func (s *seal) address() string {
	if s.kind == transitSeal {
		return s.settings["address"]
	}
	address := cmp.Or(s.settings["endpoint"], "kms."+s.settings["region"]+".amazonaws.com")
	if !strings.Contains(address, "://") {
		address = "https://" + address
	}
	return address
}
