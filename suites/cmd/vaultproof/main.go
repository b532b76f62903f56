// Command vaultproof tests whether Vault on Kubernetes is hardened and survives failures, and gives a verdict.
// It tests your own Vault, or a hardened one that it deploys to a local kind cluster.
package main

import (
	"os"

	_ "github.com/vaultproof/vaultproof/suites" // all checks
	"github.com/vaultproof/vaultproof/suites/internal/cli"
)

// run lets the tests call the program without importing the package that implements it.
var run = cli.Main

func main() { os.Exit(run(os.Args[1:], os.Stdout, os.Stderr)) }
