//go:build failpoints

package failpoint

import (
	"context"
	"log"
	"os"
	"syscall"

	"github.com/vaultproof/vaultproof/bootstrap/internal/control"
)

// In a test build, "bootstrap vault-container CONTROL_DIR VAULT ARGUMENT..." stands in for the supervisor of a Vault with
// auto-unseal: it waits for the sidecar, and then becomes Vault. It runs in init, because only the main thread keeps the
// signal that ends it with its parent.
func init() {
	if len(os.Args) < 4 || os.Args[1] != "vault-container" {
		return
	}
	dir, vault := control.Dir(os.Args[2]), os.Args[3:]
	err := dir.Update(func(s *control.State) { s.Process = control.Process{PID: os.Getpid(), AwaitsStart: true} })
	if err != nil {
		log.Fatal(err)
	}
	dir.Await(context.Background(), func(s control.State) bool { return !s.Process.AwaitsStart })
	log.Fatal(syscall.Exec(vault[0], vault, os.Environ()))
}
