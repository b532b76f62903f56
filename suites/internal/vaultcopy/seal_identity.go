package vaultcopy

import (
	"errors"
	"fmt"
	"path"
	"strings"

	"github.com/vaultproof/vaultproof/suites/internal/vaultcopy/cloudlogin"
)

// identityVariables select the cloud identity of Vault's pod. A copy cannot use them, so they are removed from it.
var identityVariables = map[string][]string{googleSeal: cloudlogin.GoogleVariables, awsSeal: cloudlogin.AWSVariables}

// useIdentity makes the copies use short-lived credentials of Vault's pod. static explains how to supply a key instead.
func (s *seal) useIdentity(from sealSource, static string) error {
	environment, err := from.variables(identityVariables[s.kind]...)
	if err != nil {
		return err
	}
	pod := cloudlogin.Pod{Variables: map[string]string{}, ReadFile: from.file, Exec: from.exec}
	for _, name := range identityVariables[s.kind] {
		value, overridden := from.overrides[name]
		if !overridden {
			value = environment[name]
		}
		pod.Variables[name] = strings.TrimSpace(value)
	}
	if s.kind == googleSeal {
		s.login, err = pod.Google()
	} else {
		s.login, err = pod.AWS(s.settings)
	}
	var unnamed *cloudlogin.UnnamedError
	switch {
	case errors.As(err, &unnamed):
		return fmt.Errorf("this Vault has no static cloud key, and vaultproof requests credentials only from a server that you name: "+
			"store %s (usually %s) %s. Alternatively, %s", unnamed.Variable, unnamed.Usual, provide, static)
	case errors.Is(err, cloudlogin.ErrUnsupported):
		return fmt.Errorf("%w, which a copy cannot do: %s", err, static)
	}
	return err
}

// prepareAWS selects the static keys or the role of an awskms seal.
func (s *seal) prepareAWS(from sealSource) error {
	const static = "create credentials that allow only kms:Encrypt, kms:Decrypt and kms:DescribeKey on the seal's key, " +
		"store them as AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and, if they are temporary, AWS_SESSION_TOKEN " + provide
	if err := s.require("AWS_REGION", "VAULT_AWSKMS_SEAL_KEY_ID"); err != nil {
		return err
	}
	// An incomplete key must not select the role, which may have more permissions than the user meant to give.
	_, supplied := from.overrides["AWS_ACCESS_KEY_ID"]
	hasKey := supplied || s.settings["access_key"] != "" || s.settings["secret_key"] != ""
	if hasKey && s.settings["role_arn"] != "" {
		return errors.New("this Vault has both AWS keys and role_arn, and a copy cannot assume a role: " + static)
	}
	if hasKey {
		return s.require("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY")
	}
	if err := s.useIdentity(from, static); err != nil {
		return err
	}
	for _, key := range awsIdentitySettings {
		delete(s.settings, key)
	}
	return nil
}

// copyTrust gives the copies the CAs with which Vault verifies a cloud's key service, if they are not its image's.
func (s *seal) copyTrust(from sealSource) error {
	const variable, file = "SSL_CERT_FILE", "trusted_cas"
	environment, err := from.variables(variable)
	if err != nil || environment[variable] == "" {
		return err
	}
	content, err := from.file(environment[variable])
	if err == nil { // Vault also starts without the file
		s.files[file], s.variables[variable] = content, path.Join(sealDir, file)
	}
	return nil
}
