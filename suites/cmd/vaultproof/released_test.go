package main

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

// TestReleasedCertify covers the one released command that package command does not have. main exits,
// so it runs in a child process.
func TestReleasedCertify(t *testing.T) {
	const child = "RELEASED_CERTIFY_CHILD"
	if os.Getenv(child) != "" {
		os.Args = []string{"vaultproof", "certify", "-profile=smoke", "-h"}
		main()
	}
	program := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestReleasedCertify$")
	program.Env = append(os.Environ(), child+"=1")
	if out, err := program.CombinedOutput(); !strings.Contains(string(out), "vaultproof certify [flags]") {
		t.Errorf("vaultproof certify -h does not print its usage (%v):\n%s", err, out)
	}
}
