package suites

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/conformance"
)

// causeWithProblem matches the literal of a cause that has its own title. Its group is the ID.
var causeWithProblem = regexp.MustCompile(`Cause\{\s*ID:\s*"([^"]+)"[^{}]*\bProblem:`)

// causesOfUpgrades are reported by the comparison of two versions of manifests, which is not a registered check.
const causesOfUpgrades = `data-volume-lost client-address-removed backend-changed raft-quorum-lost raft-node-id-changed
	raft-address-removed client-protocol-changed certificate-changed
	key-location-changed snapshots-removed becomes-copy copy-no-longer-isolated`

func TestExplainKnowsEveryCauseWithATitle(t *testing.T) {
	known := map[string]bool{}
	for id := range strings.FieldsSeq(causesOfUpgrades) {
		known[id] = true
	}
	for _, check := range conformance.Checks() {
		for _, cause := range check.OtherProblems() {
			known[cause.ID] = true
			if cause.Problem == "" {
				t.Errorf("%s registers the cause %s, which has no Problem", check.ID, cause.ID)
			}
		}
	}
	found := 0
	for _, pattern := range []string{"*/*.go", "internal/inspect/nextstart/*.go", "internal/inspect/readiness/*.go"} {
		files, err := filepath.Glob(pattern)
		if err != nil {
			t.Fatal(err)
		}
		for _, file := range files {
			if strings.HasSuffix(file, "_test.go") {
				continue
			}
			source, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			for _, match := range causeWithProblem.FindAllStringSubmatch(string(source), -1) {
				found++
				if !known[match[1]] {
					t.Errorf("%s: register the cause %s with conformance.Explain for each check that reports it", file, match[1])
				}
			}
		}
	}
	if found == 0 {
		t.Error("found no cause in the sources")
	}
}
