package vaultenv_test

import (
	"os"
	"testing"

	"sigs.k8s.io/e2e-framework/pkg/env"

	"github.com/vaultproof/vaultproof/pkg/faulttest/vaultenv"
)

// Clients read and write during all tests of a package.
func Example() {
	testenv := env.NewWithKubeConfig("kubeconfig-of-the-test-cluster")

	_ = func(m *testing.M) { // TestMain
		testenv.Setup(vaultenv.FindVault("vault"), vaultenv.StartLoad("vault"))
		testenv.Finish(vaultenv.StopLoad("vault"), vaultenv.Undo("vault"))
		os.Exit(testenv.Run(m))
	}
}
