package supervisor

import (
	"errors"
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/vaultproof/vaultproof/bootstrap/internal/control"
	"github.com/vaultproof/vaultproof/bootstrap/internal/mounted"
	"github.com/vaultproof/vaultproof/pkg/base/issuer"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
)

// checkCertificate returns an error unless Vault could load the mounted certificate, and the mounted CA verifies it.
func (c container) checkCertificate() error {
	pair := issuer.Keypair{Cert: []byte(c.read(certificateFile)), Key: []byte(c.read(keyFile)), CA: []byte(c.read(caFile))}
	err := issuer.Verify(pair, nil, time.Now())
	if err != nil {
		return fmt.Errorf("%s, %s, %s: %w", certificateFile, keyFile, caFile, err)
	}
	return nil
}

// checkConfig finds a file that is missing, truncated or damaged. Only Vault could find an invalid value.
func (c container) checkConfig(file string, stanzas ...string) error {
	text, err := os.ReadFile(c.path(file))
	if err == nil {
		err = mounted.CheckHCL(string(text))
	}
	for _, stanza := range stanzas {
		if err == nil && !vaulthcl.Declares(string(text), stanza) && !vaulthcl.Declares(c.read(extraConfig), stanza) {
			err = fmt.Errorf("the file has no %s block", stanza)
		}
	}
	if err != nil {
		return fmt.Errorf("%s: %w", file, err)
	}
	return nil
}

// checkStart returns an error if Vault could not start again with the mounted files.
func (c container) checkStart() error {
	return errors.Join(c.checkCertificate(), c.checkConfig(mountedConfig, "listener", "storage"), c.checkConfig(extraConfig))
}

// publishStartError lets the sidecar report the result of checkStart.
func (c container) publishStartError() error {
	text := ""
	err := c.checkStart()
	if err != nil {
		text = err.Error()
	}
	if text == c.control.State().Process.StartError {
		return nil // an update would wait for the lock of a frozen sidecar
	}
	return c.control.Update(func(s *control.State) { s.Process.StartError = text })
}

// stopIfRestartable is for a Vault that still serves or votes.
func (c container) stopIfRestartable(signal unix.Signal) error {
	err := c.checkStart()
	if err != nil {
		return fmt.Errorf("Vault keeps running, because it could not start again: %w", err)
	}
	return c.signal(signal)
}
