package rehearse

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
