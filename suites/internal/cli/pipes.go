package cli

import (
	"fmt"

	"github.com/vaultproof/vaultproof/bootstrap/snapshot/snapshotfile"
	"github.com/vaultproof/vaultproof/pkg/vault/secretfile"
)

func isStdin(path string) bool { return path == snapshotfile.Stdin || path == "/dev/stdin" }

// checkStdin refuses another reader of standard input next to a backup, which would then appear to be empty.
func (c *Call) checkStdin(backup string) error {
	given := c.givenFlags()
	for _, flag := range []string{manifestsFlag, "base", "keys-file", "admin-token-file", "token-file", "config", "target"} {
		if isStdin(backup) && isStdin(given[flag]) {
			return fmt.Errorf("only one of the backup and --%s can be standard input: write the other to a file", flag)
		}
	}
	return nil
}

// checkKubeconfigFiles refuses a pipe. client-go reads a kubeconfig several times, and no signal would end its wait.
func (c *Call) checkKubeconfigFiles() error {
	for _, path := range c.selection().Files() {
		if secretfile.IsPipe(path) {
			return fmt.Errorf("the kubeconfig %s is a pipe, but is read several times: write it to a file", path)
		}
	}
	return nil
}
