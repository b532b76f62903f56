package runner

import "os"

// childTokenTTL is the TTL, in seconds, of the child token that the provider creates for each command. A command
// takes seconds, and the token then expires on its own.
const childTokenTTL = "600"

// inheritedEnv lists the environment variables that the tool may need to reach a registry and to find local files.
// No others are passed, in particular not the user's VAULT_TOKEN, or TF_LOG, which makes the provider log tokens.
var inheritedEnv = []string{
	"PATH", "TMPDIR", "SSL_CERT_FILE", "SSL_CERT_DIR",
	"HTTP_PROXY", "HTTPS_PROXY", "NO_PROXY", "http_proxy", "https_proxy", "no_proxy",
}

// environment returns the complete environment of a command.
func (w *Workspace) environment(address, token string) map[string]string {
	env := map[string]string{
		// The provider would take a token from the user's home.
		"HOME":               w.path(homeDir),
		"TF_CLI_CONFIG_FILE": w.path(settingsFile),
		// Send no telemetry to HashiCorp.
		"CHECKPOINT_DISABLE": "1",
		// Terraform and the provider run for a second and mostly decode schemas. Fewer garbage
		// collections save an eighth of their CPU time.
		"GOGC":        "400",
		"VAULT_ADDR":  address,
		"VAULT_TOKEN": token,
		// Set explicitly, because a user's configuration file could override the default.
		"VAULT_SKIP_VERIFY":       "false",
		"TERRAFORM_VAULT_MAX_TTL": childTokenTTL,
	}
	for _, name := range inheritedEnv {
		if value, set := os.LookupEnv(name); set {
			env[name] = value
		}
	}
	if len(w.config.Vault.CA) > 0 {
		env["VAULT_CACERT"] = w.path(authorityFile)
	}
	if w.config.Vault.ServerName != "" {
		env["VAULT_TLS_SERVER_NAME"] = w.config.Vault.ServerName
	}
	return env
}
