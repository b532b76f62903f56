// Command supervisor runs next to Vault in its container. Package supervisor describes it.
package main

import (
	"os"

	"github.com/vaultproof/vaultproof/bootstrap/internal/supervisor"
)

func main() { os.Exit(supervisor.Main(os.Args[1:])) }
