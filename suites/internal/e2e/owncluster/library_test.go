//go:build e2e

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// library runs the README's Go example with other options and another profile. It deploys, certifies and removes the
// stack, and must leave the cluster as it was.
func (p *place) library(t *testing.T) {
	text, err := os.ReadFile("../../../examples/certify/vault_test.go")
	if err != nil {
		t.Fatal(err)
	}
	p.zones(t, "north", "east", "south")
	options := fmt.Sprintf("Options{Kubeconfig: %q, Stack: %q, Artifacts: %q}",
		p.kubeconfig(), p.writeSettings(t), filepath.Join(p.dir, "artifacts"))
	profile := "quick"
	if p.flavor == autopilot { // it has no Chaos Mesh
		profile = "smoke"
	}
	test := strings.NewReplacer("Options{}", options, "quick", profile).Replace(string(text))
	p.certifies(t, profile, "go test -C "+p.externalModule(t, test)+" . -v -timeout 0 -ldflags=-s")
	p.expectRestored(t)
}
