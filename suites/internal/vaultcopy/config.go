package vaultcopy

import (
	"fmt"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
)

// addSettings adds top-level settings to the file that configures the storage, which Vault is certain to read.
func addSettings(files map[string]string, settings vaulthcl.Block) error {
	storage, names := vaulthcl.Load(files).Storage, strings.Join(settings.Names(), ", ")
	if len(storage) == 0 {
		return fmt.Errorf("cannot add %s to the configuration of a copy: no readable file has a storage stanza", names)
	}
	file := storage[0].File.Name
	text, err := vaulthcl.With(files[file], settings)
	if err != nil {
		return fmt.Errorf("adding %s to the configuration of a copy: %w", names, err)
	}
	files[file] = text
	return nil
}

const (
	// revocationTimeout ends the revocation of an expired lease. In a copy it hangs, because the network drops its
	// packets, and it holds a lock that a step-down waits for: 90 seconds by default.
	revocationTimeout = "10s"
	// listenerTimeout leaves the upload of a snapshot to the rehearsal's own timeout. By default, Vault ends it after
	// 30 seconds.
	listenerTimeout = "12h"
)

var (
	limitRevocations = vaulthcl.Block{Attributes: vaulthcl.Attributes{"default_max_request_duration": revocationTimeout}}
	// listenerTimeouts includes max_request_duration, which would otherwise default to revocationTimeout.
	listenerTimeouts = vaulthcl.Attributes{"http_read_timeout": listenerTimeout, "max_request_duration": listenerTimeout}
)

// setTimeouts adapts Vault's timeouts to an isolated copy, in each file that has a listener.
func setTimeouts(files map[string]string) error {
	for name, text := range files {
		if len(vaulthcl.Load(map[string]string{name: text}).Listeners) == 0 {
			continue
		}
		text, err := vaulthcl.WithListenerSettings(text, listenerTimeouts)
		if err == nil {
			text, err = vaulthcl.With(text, limitRevocations)
		}
		if err != nil {
			return fmt.Errorf("setting the timeouts in the configuration of a copy: %w", err)
		}
		files[name] = text
	}
	return nil
}
